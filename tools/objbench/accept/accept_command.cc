// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/accept_command.cc -- `objbench accept`: a test of the hosts of one objrun.
#include <fmt/format.h>
#include <sys/utsname.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <vector>

#include "base/clock.hh"
#include "base/parse.hh"
#include "tools/objbench/accept/ring.hh"
#include "tools/objbench/accept/steps.hh"
#include "tools/objbench/commands.hh"
#include "tools/objbench/harness/command_output.hh"

namespace objbench {
namespace {

constexpr const char* kHowToStart =
    "start it on two or more hosts, as in `mpirun --host a,b objrun objbench accept`";
constexpr uint64_t kAcceptObjectBytesMin = 2 << 20;
// The first notes may travel before the queue pairs are connected.
constexpr double kVerbsShareMin = 0.99;

std::optional<uint32_t> number_in_variable(const char* name) {
  const char* const text = std::getenv(name);
  const auto number = obj::parse_count(text != nullptr ? text : "");
  if (!number || *number > UINT32_MAX) return std::nullopt;
  return static_cast<uint32_t>(*number);
}

// The URLs of settings and log lines may have been given as scheme://user:password@host.
std::string without_passwords(std::string text) {
  for (size_t at = text.find("://"); at != std::string::npos; at = text.find("://", at)) {
    at += 3;
    const size_t last = text.find_last_of('@', text.find_first_of("\" ", at));
    if (last != std::string::npos && last > at) text.replace(at, last - at, "...");
  }
  return text;
}

std::string figure_text(const nlohmann::json& json, const char* pointer, double unit) {
  const auto value = json.value(nlohmann::json::json_pointer(pointer), nlohmann::json());
  return value.is_number() ? fmt::format("{:.2f}", value.get<double>() / unit) : "-";
}

void print_summary(const nlohmann::json& part) {
  if (!part.contains("perftest")) return;
  print(fmt::format("rank {} reads rank {}: {} reads of {} verified under reuse, the rest gone\n",
                    json_text(part["rank"]), json_text(part["source_rank"]),
                    json_text(part["reuse"]["verified"]), json_text(part["reuse"]["rounds"])));
  constexpr const char* kRow = "  {:<28} {:>8} GB/s {:>10} us\n";
  print(fmt::format(kRow, "objd", figure_text(part, "/rates/large_get/bytes_per_second", 1e9),
                    figure_text(part, "/rates/small_get/p50_us", 1)));
  for (const nlohmann::json& rate : part["rates"]["direct_reads"]) {
    print(fmt::format("  {:<28} {:>8} M/s  {:>10} us, {}% direct\n",
                      "reads of 4 KiB, threads: " + json_text(rate["threads"]),
                      figure_text(rate, "/reads_per_second", 1e6), figure_text(rate, "/p50_us", 1),
                      figure_text(rate, "/direct_share", 0.01)));
  }
  for (const auto& [way, pointer] :
       {std::pair("messages over TCP", "/path/latency_ns"),
        std::pair("messages by RDMA", "/path/message_lane/latency_ns")}) {
    print(fmt::format("  {:<28} {:>24} us\n", way, figure_text(part, pointer, 1e3)));
  }
  for (const nlohmann::json& rail : part["path"]["rails"]) {
    print(fmt::format(kRow, "rail " + port_name(rail.value("port", "")),
                      figure_text(rail, "/bytes_per_s", 1e9),
                      figure_text(rail, "/latency_ns", 1e3)));
  }
  for (const nlohmann::json& rail : part["perftest"]) {
    print(fmt::format(kRow, "perftest on " + rail.value("port", ""),
                      figure_text(rail, "/bytes_per_second", 1e9),
                      figure_text(rail, "/p50_us", 1)));
  }
  const auto kinds = part.value("/transfers/received_bytes"_json_pointer, nlohmann::json::object());
  for (const auto& [kind, bytes] : kinds.items()) {
    print(fmt::format("  {:<28} {:>8} MB by RDMA, {} over TCP, {} by shared memory\n", kind,
                      figure_text(bytes, "/verbs", 1e6), figure_text(bytes, "/ucx", 1e6),
                      figure_text(bytes, "/shm", 1e6)));
  }
}

// One rank's run. Its part of the report grows with each step.
class Acceptance {
 public:
  Acceptance(const AcceptOptions& options, Ring& ring) : options_(options), ring_(ring) {}

  int run() {
    if (const auto saved = save(); !saved) {
      ring_.stop("on rank 0: " + saved.error());
      return fail(kUsageError, saved.error());
    }
    if (const auto met = meet(); !met) return end_alone(met.error());
    if (!ring_.is_member()) return 0;
    if (ring_.members().size() < 2) {
      return refuse(fmt::format("all ranks are on one host; {}", kHowToStart));
    }
    if (ring_.object_bytes(kAcceptObjectBytesMin) < kAcceptObjectBytesMin) {
      return refuse("an arena is too small; give objrun --memory 16M or more");
    }
    if (const auto done = run_steps(); !done) ring_.stop(add_failure(done.error()));
    describe();
    return ring_.rank() == 0 ? collect() : hand_in();
  }

 private:
  Outcome<void> meet() {
    OBJ_TRY(const nlohmann::json status, ring_.client().status());
    return ring_.meet(status);
  }

  [[nodiscard]] int refuse(const std::string& reason) {
    failures_.push_back(reason);
    static_cast<void>(save("failed"));
    return fail(kUsageError, reason);
  }

  // No note gets through, so rank 0 reports what it can find out by itself.
  int end_alone(const std::string& reason) {
    ring_.stop(add_failure(reason));
    if (ring_.rank() != 0) return kFailed;
    const auto nodes = ring_.client().status(OBJ_STATUS_NODES).value_or(nlohmann::json::object());
    describe();
    static_cast<void>(examine("doctor", {}));
    const std::string own = part_.value("/status/cluster/address"_json_pointer, "");
    for (const nlohmann::json& node : nodes.value("nodes", nlohmann::json::array())) {
      if (node.value("address", own) == own) continue;
      static_cast<void>(examine("doctor_peer", {"--peer", node.value("address", "")}));
      break;
    }
    return conclude();
  }

  Outcome<void> run_steps() {
    const RingMember& source = ring_.source();
    part_["source_rank"] = source.rank;
    OBJ_DO(examine("doctor", {}));
    OBJ_DO(examine("doctor_peer", {"--peer", source.address}));
    OBJ_DO(ring_.exchange());
    OBJ_DO(keep("path", ring_.client().test_peer(source.address)));
    OBJ_DO(keep("reuse", test_reuse(ring_, options_.rounds)));
    OBJ_DO(keep("rates", measure_rates(ring_, options_.rounds)));
    OBJ_DO(keep("perftest", measure_perftest(ring_, part_["path"], options_.rounds)));
    OBJ_DO(check_transport());
    OBJ_DO(keep("transfers", run_trial(ring_)));
    check_transfers(part_["transfers"]);
    return {};
  }

  void check_transfers(const nlohmann::json& trial) {
    const auto kinds = trial.value("received_bytes", nlohmann::json::object());
    for (const auto& [kind, bytes] : kinds.items()) {
      const double others = bytes.value("ucx", 0.0) + bytes.value("shm", 0.0);
      if (others == 0 || options_.allows_tcp) continue;
      add_failure(fmt::format("{}: {:.0f} bytes did not come by RDMA; the transport is {}", kind,
                              others, trial.value("transport", "")));
    }
    if (trial.contains("failure")) add_failure(trial.value("failure", ""));
  }

  Outcome<void> keep(const char* step, const Outcome<nlohmann::json>& result) {
    OBJ_TRY(part_[step], result);
    // A launcher kills all ranks when one dies.
    if (ring_.rank() == 0) describe();
    return save();
  }

  Outcome<void> examine(const char* step, const std::vector<std::string>& arguments) {
    OBJ_DO(keep(step, doctor_findings(arguments)));
    for (const nlohmann::json& finding : part_[step]) {
      if (finding["verdict"] != "problem") continue;
      add_failure(fmt::format("{}: {}; fix: {}", finding.value("check", ""),
                              finding.value("says", ""), json_text(finding["mend"])));
    }
    return {};
  }

  Outcome<void> check_transport() {
    OBJ_TRY(const nlohmann::json status, ring_.client().status());
    const nlohmann::json& cluster = status.at("cluster");
    double all_bytes = 0;
    for (const nlohmann::json& each : cluster.at("traffic")) {
      all_bytes += each.value("received_bytes", 0.0);
    }
    const double share =
        cluster.value("/traffic/verbs/received_bytes"_json_pointer, 0.0) / std::max(all_bytes, 1.0);
    part_["verbs_share"] = share;
    if (options_.allows_tcp || share >= kVerbsShareMin) return {};
    add_failure(
        fmt::format("{:.0f}% of the bytes did not come by RDMA; the transport is {}. Give "
                    "--allow-tcp to accept "
                    "that",
                    100 * (1 - share), cluster.value("transport", "")));
    return {};
  }

  void describe() {
    utsname system{};
    ::uname(&system);
    part_["host"] = std::string(system.nodename);
    if (const auto status = ring_.client().status()) part_["status"] = *status;
    part_.update(host_facts(part_.value("status", nlohmann::json::object())));
  }

  // Prints it at once, since it may never reach rank 0. Returns it with its rank.
  std::string add_failure(const std::string& reason) {
    // What another rank has found comes through stop(), and has its rank already.
    const bool is_own = !reason.starts_with("on rank ");
    std::string text = is_own ? fmt::format("on rank {}: {}", ring_.rank(), reason) : reason;
    fail(kFailed, text);
    failures_.push_back(text);
    return text;
  }

  // A rank that failed before rank 0 has written the report would make the launcher kill that one.
  int hand_in() {
    const auto posted = ring_.post("part", {{"part", part_}, {"failures", failures_}});
    if (!posted) return fail(kFailed, posted.error());
    const auto status = ring_.await("status", 0, 2 * ring_.timeout_ms());
    if (!status) return fail(kFailed, status.error());
    return *status == 0 ? 0 : kFailed;
  }

  int collect() {
    const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), ring_.timeout_ms());
    for (const RingMember& member : ring_.members()) {
      if (member.rank == 0) continue;
      // The ranks after a dead one still get a moment.
      const uint64_t left_ms =
          (deadline_ns - std::min(deadline_ns, obj::monotonic_ns())) / 1'000'000;
      const auto note = ring_.await("part", member.rank, static_cast<int32_t>(left_ms) + 500);
      if (!note) {
        add_failure(note.error());
        continue;
      }
      other_parts_.push_back(note->at("part"));
      for (const nlohmann::json& failure : note->at("failures")) {
        const auto text = failure.get<std::string>();
        if (std::ranges::count(failures_, text) == 0) failures_.push_back(text);
      }
    }
    const int status = conclude();
    static_cast<void>(ring_.post("status", status));
    return status;
  }

  int conclude() {
    const char* const verdict = failures_.empty() ? "passed" : "failed";
    if (const auto saved = save(verdict); !saved) return fail(kFailed, saved.error());
    print_summary(part_);
    for (const nlohmann::json& part : other_parts_) print_summary(part);
    for (const std::string& failure : failures_) print(fmt::format("FAILED {}\n", failure));
    print(fmt::format("The test {}. The report is {}.\n", verdict, options_.report));
    return failures_.empty() ? 0 : kFailed;
  }

  Outcome<void> save(const char* verdict = "unfinished") const {
    if (ring_.rank() != 0) return {};
    auto hosts = nlohmann::json::array({part_});
    for (const nlohmann::json& part : other_parts_) hosts.push_back(part);
    nlohmann::json report{{"version", obj_version()},
                          {"verdict", verdict},
                          {"failures", failures_},
                          {"hosts", hosts}};
    std::ofstream file(options_.report);
    file << without_passwords(json_text(report, 1)) << '\n';
    file.close();
    if (file) return {};
    return system_failure("choose another --report: cannot write " + options_.report);
  }

  const AcceptOptions& options_;
  Ring& ring_;
  nlohmann::json part_{{"rank", ring_.rank()}};
  std::vector<nlohmann::json> other_parts_;
  std::vector<std::string> failures_;
};

}  // namespace

int run_accept(const AcceptOptions& options) {
  const auto rank = number_in_variable("OBJRUN_RANK");
  const auto ranks = number_in_variable("OBJRUN_RANKS");
  if (!rank || !ranks || *rank >= *ranks) {
    return fail(kUsageError, fmt::format("accept runs under objrun; {}", kHowToStart));
  }
  if (*ranks == 1) return fail(kUsageError, fmt::format("the job has one rank; {}", kHowToStart));
  const auto client = Client::open("");
  if (!client) return fail(kFailed, client.error());
  Ring ring(*client, *rank, *ranks, options.timeout_s * 1000);
  return Acceptance(options, ring).run();
}

}  // namespace objbench
