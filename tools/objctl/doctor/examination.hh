// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/examination.hh -- what is right and wrong with a machine, and what mends it.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/objctl/doctor/machine_facts.hh"

namespace objctl {

enum class Verdict : uint8_t { kOk, kWarning, kProblem };

// A path to another node, and what was measured on it.
struct PathFigures {
  std::string transport;
  std::string port;
  std::optional<uint64_t> latency_ns{};
  std::optional<uint64_t> bytes_per_s{};
};

struct Finding {
  const char* check;  // a word
  Verdict verdict;
  std::string says;  // what is so, and what follows from it
  std::string mend;  // a line to type or to write; empty if nothing needs it
  std::optional<PathFigures> path{};
};

// In the order in which a node comes up: one finding for each check, of storage one for each
// trouble, of RDMA as many as there are ports, devices and ways to other nodes.
std::vector<Finding> examine(const MachineFacts& facts);

bool has_problem(const std::vector<Finding>& findings);

// "ok", "warning", "PROBLEM".
const char* verdict_text(Verdict verdict);

// The findings as a page for people, and as JSON, one object a line: check, verdict ("ok",
// "warning", "problem"), says, mend (null where there is nothing to mend); of a path also
// transport, port, latency_ns, bytes_per_s.
std::string examination_page(const std::vector<Finding>& findings);
std::string examination_json(const std::vector<Finding>& findings);

// The single checks, for tests.
Finding check_daemon(const MachineFacts& facts);
Finding check_memory(const MachineFacts& facts);
Finding check_huge_pages(const MachineFacts& facts);
std::vector<Finding> check_buffer_pages(const MachineFacts& facts);  // empty without small ones
std::vector<Finding> check_numa(const MachineFacts& facts);  // empty unless an objd reports it
Finding check_locked_memory(const MachineFacts& facts);
Finding check_shared_memory(const MachineFacts& facts);
Finding check_io_uring(const MachineFacts& facts);
std::vector<Finding> check_storage(const MachineFacts& facts);
std::vector<Finding> check_rdma(const MachineFacts& facts);
Finding check_transports(const MachineFacts& facts);
Finding check_listen(const MachineFacts& facts);
// Empty unless an objd runs that other machines can reach.
std::vector<Finding> check_secret(const MachineFacts& facts);
Finding check_directory(const MachineFacts& facts);
// One finding for each trouble. Empty unless an objd of a cluster runs.
std::vector<Finding> check_cluster(const MachineFacts& facts);

}  // namespace objctl
