// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/steps.hh -- the steps of `objbench accept`. Each returns its part of the
// report.
#pragma once

#include <cstdint>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tools/objbench/accept/ring.hh"
#include "tools/outcome.hh"

namespace objbench {

// Gets, range reads and direct reads, whose bytes are all compared. The latency is that of `rounds`
// gets.
Outcome<nlohmann::json> measure_rates(Ring& ring, uint32_t rounds);

// ib_read_bw and ib_read_lat on each working rail of `path`, a result of obj_test_peer(). Where
// perftest is missing or fails, the rail's entry says so, which is no failure.
Outcome<nlohmann::json> measure_perftest(Ring& ring, const nlohmann::json& path, uint32_t rounds);

// In each round a member reads an object of its source, which meanwhile deletes it and writes the
// next one. A read must bring the right bytes or find no object. Returns the counts of the report.
Outcome<nlohmann::json> test_reuse(Ring& ring, uint32_t rounds);

// Each kind of transfer, in a second cluster whose daemons have storage. If that
// fails on any member, the result of each has "failure". An error means that the ring is broken.
Outcome<nlohmann::json> run_trial(Ring& ring);

// A rail describes its port as in "rxe0:1 RoCEv2 IPv4 10.0.0.1".
[[nodiscard]] inline std::string port_name(const std::string& description) {
  return description.substr(0, description.find(' '));
}

// The first and last lines of a daemon's log, which objrun and objbench keep beside its socket.
[[nodiscard]] std::vector<std::string> log_beside(const std::filesystem::path& socket);

// The findings of `objctl doctor` with these arguments.
Outcome<nlohmann::json> doctor_findings(const std::vector<std::string>& arguments);

// The machine, its cards, and the libraries and log of the daemon whose `status` this is.
[[nodiscard]] nlohmann::json host_facts(const nlohmann::json& status);

}  // namespace objbench
