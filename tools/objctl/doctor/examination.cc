// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/doctor/examination.hh"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iterator>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {
namespace {

constexpr int kForGroupOnly = 1;  // of kernel.io_uring_disabled
constexpr const char* kWithoutIoUring = "threads write and read storage, which costs more CPU";

const char* word_of(Verdict verdict) {
  switch (verdict) {
    case Verdict::kOk: return "ok";
    case Verdict::kWarning: return "warning";
    case Verdict::kProblem: return "problem";
  }
  return "";
}

std::string mend_of(const SocketRefusal& refusal) {
  if (!refusal.group.empty()) {
    return fmt::format("usermod --append --groups {} {}   # then log in anew", refusal.group,
                       refusal.user);
  }
  if (refusal.is_folder) return "chmod 755 " + refusal.path + "   # as its owner";
  return "socket_mode = 0660   # in objd.conf: admits the socket's group; then restart objd";
}

}  // namespace

const char* verdict_text(Verdict verdict) {
  return verdict == Verdict::kProblem ? "PROBLEM" : word_of(verdict);
}

Finding check_daemon(const MachineFacts& facts) {
  if (facts.daemon_absent.empty()) return {"objd", Verdict::kOk, "objd answers", ""};
  if (facts.refusal) {
    return {"objd", Verdict::kProblem, facts.daemon_absent, mend_of(*facts.refusal)};
  }
  if (facts.is_daemon_there) {
    return {"objd", Verdict::kProblem, facts.daemon_absent,
            "journalctl -u objd   # or its log_file: what it is at"};
  }
  const std::string where = facts.socket.empty() ? "" : " --socket " + facts.socket;
  return {"objd", Verdict::kProblem, facts.daemon_absent, "objd" + where};
}

Finding check_io_uring(const MachineFacts& facts) {
  if (facts.io_uring_errno == 0) return {"io_uring", Verdict::kOk, "io_uring works", ""};
  if (facts.io_uring_disabled >= kForGroupOnly) {
    return {
        "io_uring", Verdict::kWarning,
        fmt::format("kernel.io_uring_disabled is {}: {}", facts.io_uring_disabled, kWithoutIoUring),
        "sysctl -w kernel.io_uring_disabled=0"};
  }
  const bool is_filtered = facts.io_uring_errno == EPERM || facts.io_uring_errno == EACCES;
  return {"io_uring", Verdict::kWarning,
          fmt::format("io_uring cannot be used ({}): {}", std::strerror(facts.io_uring_errno),
                      kWithoutIoUring),
          is_filtered ? "--security-opt seccomp=unconfined   # or a profile that has io_uring"
                      : "apt-get install linux-image-amd64   # a kernel that has io_uring"};
}

std::vector<Finding> examine(const MachineFacts& facts) {
  std::vector<Finding> findings = {check_daemon(facts),        check_memory(facts),
                                   check_huge_pages(facts),    check_locked_memory(facts),
                                   check_shared_memory(facts), check_io_uring(facts)};
  std::ranges::move(check_buffer_pages(facts), std::back_inserter(findings));
  std::ranges::move(check_numa(facts), std::back_inserter(findings));
  std::ranges::move(check_storage(facts), std::back_inserter(findings));
  std::ranges::move(check_rdma(facts), std::back_inserter(findings));
  for (const auto check : {check_transports, check_listen, check_directory}) {
    findings.push_back(check(facts));
  }
  std::ranges::move(check_secret(facts), std::back_inserter(findings));
  std::ranges::move(check_cluster(facts), std::back_inserter(findings));
  return findings;
}

bool has_problem(const std::vector<Finding>& findings) {
  return std::ranges::any_of(
      findings, [](const Finding& finding) { return finding.verdict == Verdict::kProblem; });
}

std::string examination_page(const std::vector<Finding>& findings) {
  std::string page;
  for (const Finding& finding : findings) {
    page += fmt::format("{:<8} {:<11} {}\n", verdict_text(finding.verdict), finding.check,
                        finding.says);
    if (!finding.mend.empty()) page += fmt::format("{:<21}mend: {}\n", "", finding.mend);
  }
  return page;
}

std::string examination_json(const std::vector<Finding>& findings) {
  std::string lines;
  for (const Finding& finding : findings) {
    Json line{{"check", finding.check},
              {"verdict", word_of(finding.verdict)},
              {"says", finding.says},
              {"mend", finding.mend.empty() ? Json() : Json(finding.mend)}};
    if (const auto& path = finding.path) {
      line["transport"] = path->transport;
      line["port"] = path->port;
      line["latency_ns"] = path->latency_ns ? Json(*path->latency_ns) : Json();
      line["bytes_per_s"] = path->bytes_per_s ? Json(*path->bytes_per_s) : Json();
    }
    lines += json_line(line);
  }
  return lines;
}

}  // namespace objctl
