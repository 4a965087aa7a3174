// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/trial.cc -- leads all members through the transfers of a second cluster.
#include <fmt/format.h>

#include <chrono>
#include <fstream>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <sstream>
#include <utility>

#include "base/clock.hh"
#include "tools/objbench/accept/steps.hh"
#include "tools/objbench/accept/transfers.hh"
#include "tools/objbench/accept/trial_node.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {
namespace {

// Of all programs of the host. The file has a line of names, and then one of their values.
Outcome<double> tcp_packets_sent() {
  std::ifstream file("/proc/net/snmp");
  for (std::string line; std::getline(file, line);) {
    if (!line.starts_with("Tcp:")) continue;
    std::istringstream names(line);
    for (std::string name, value; names >> name && file >> value;) {
      if (name == "OutSegs") return std::stod(value);
    }
  }
  return std::unexpected("/proc/net/snmp does not count TCP packets");
}

// The members go in step, by notes in the job's own store, and all end at the first failure of any.
class Trial {
 public:
  Trial(Ring& ring, nlohmann::json& result) : ring_(ring), result_(result) {}
  Trial(const Trial&) = delete;
  Trial& operator=(const Trial&) = delete;
  ~Trial() {
    if (node_) node_->daemon.kill();  // it has nothing to save, and may hang
  }

  Outcome<void> run() {
    TrialNode::Plan plan{Transfers::arena_bytes(ring_), ""};
    const bool is_first = ring_.rank() == 0;
    OBJ_DO(agree("start", is_first ? start(plan) : Outcome<void>()));
    OBJ_TRY(const nlohmann::json directories, ring_.gather(plan.directory));
    plan.directory = directories.front();
    OBJ_DO(agree("start", is_first ? Outcome<void>() : start(plan)));
    for (size_t i = 0; i < Transfers::kNames.size(); i++) OBJ_DO(transfer(i));
    // One member measures, so that the directory is idle.
    const bool is_last = ring_.rank() == ring_.members().back().rank;
    return agree("lookups", is_last ? watched([&] { return time_lookups(); }) : Outcome<void>());
  }

 private:
  // A call fails before its step is given up, since its error says more.
  [[nodiscard]] int32_t timeout_ms() const { return ring_.timeout_ms() / 4; }

  // Some calls have no timeout, and only the end of a daemon that hangs ends them.
  Outcome<void> watched(const std::function<Outcome<void>()>& step) const {
    auto done = std::async(std::launch::async, step);
    const std::chrono::milliseconds limit(ring_.timeout_ms());
    if (done.wait_for(limit) == std::future_status::ready) return done.get();
    node_->daemon.kill();
    return std::unexpected(fmt::format("no end within {} s", ring_.timeout_ms() / 1000));
  }

  Outcome<void> agree(const char* step, const Outcome<void>& own) {
    nlohmann::json note;
    if (!own) {
      note = fmt::format("on rank {}: {}: {}", ring_.rank(), step,
                         (node_ ? node_->daemon.explain(own) : own).error());
    }
    OBJ_TRY(const nlohmann::json notes, ring_.gather(note));
    std::string failures;
    for (const nlohmann::json& each : notes) {
      if (each.is_string()) failures += (failures.empty() ? "" : "; ") + each.get<std::string>();
    }
    if (failures.empty()) return {};
    if (node_) result_["log"] = log_beside(node_->daemon.socket());
    result_["failure"] = failures;
    return std::unexpected(failures);
  }

  Outcome<void> start(TrialNode::Plan& plan) {
    OBJ_TRY(TrialNode node, TrialNode::start(ring_, plan));
    node_ = std::make_unique<TrialNode>(std::move(node));
    return watched([&]() -> Outcome<void> {
      OBJ_TRY(const nlohmann::json status, node_->client.status());
      plan.directory = status.value("/cluster/directory"_json_pointer, "");
      return {};
    });
  }

  Outcome<void> transfer(size_t index) {
    const Transfers transfers(ring_, node_->client, timeout_ms());
    const auto kind = static_cast<Transfers::Kind>(index);
    const char* const name = Transfers::kNames.at(index);
    OBJ_DO(agree(name, watched([&] { return transfers.write(kind); })));
    const auto read = [&]() -> Outcome<void> {
      OBJ_DO(transfers.read(kind));
      return count_bytes(name);
    };
    return agree(name, watched(read));
  }

  Outcome<void> count_bytes(const char* name) {
    OBJ_TRY(const nlohmann::json status, node_->client.status());
    result_["transport"] = status.at("cluster").at("transport");
    for (const auto& [transport, traffic] : status.at("cluster").at("traffic").items()) {
      const auto bytes = traffic.at("received_bytes").get<uint64_t>();
      result_["received_bytes"][name][transport] =
          bytes - std::exchange(counted_[transport], bytes);
    }
    return {};
  }

  // Each lookup is one message to the directory and one answer.
  Outcome<void> time_lookups() {
    constexpr uint32_t kLookups = 300;
    std::vector<double> times_us;
    OBJ_TRY(const double packets_before, tcp_packets_sent());
    for (const obj_id& id : random_ids(kLookups)) {
      obj_presence found{};
      const uint64_t start_ns = obj::monotonic_ns();
      OBJ_DO(
          succeeded(obj_lookup(node_->client.get(), &id, 1, timeout_ms(), &found), "obj_lookup"));
      times_us.push_back(static_cast<double>(obj::monotonic_ns() - start_ns) / 1000);
    }
    OBJ_TRY(const double packets, tcp_packets_sent());
    result_["lookup"] = {{"p50_us", median(times_us)},
                         {"tcp_packets", (packets - packets_before) / kLookups}};
    return {};
  }

  Ring& ring_;
  nlohmann::json& result_;
  std::unique_ptr<TrialNode> node_;
  std::map<std::string, uint64_t> counted_;  // the bytes of each transport in the steps so far
};

}  // namespace

Outcome<nlohmann::json> run_trial(Ring& ring) {
  auto result = nlohmann::json::object();
  const auto done = Trial(ring, result).run();
  if (!done && !result.contains("failure")) return std::unexpected(done.error());
  return result;
}

}  // namespace objbench
