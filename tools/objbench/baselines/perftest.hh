// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/perftest.hh -- baselines: runs UCX's ucx_perftest, and perftest's RDMA
// reads.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/child_process.hh"
#include "tools/objbench/baselines/perftest_output.hh"
#include "tools/objbench/harness/rdma_device.hh"
#include "tools/outcome.hh"

namespace objbench {

// A benchmark of two processes: one listens, and the other connects, measures and prints.
struct PairedProgram {
  std::string name;     // found in $PATH
  std::string package;  // that has it, for who has not
  std::vector<std::string> listener_arguments;
  std::vector<std::string> connector_arguments;
  std::vector<std::string> environment = {};  // NAME=value
};

Outcome<ChildProcess> start_listener(const PairedProgram& program);
// What the connecting process printed, once it has exited with status 0.
Outcome<std::string> run_connector(const PairedProgram& program);

// A program's path in $PATH, or which package to install.
Outcome<std::string> find_program(const std::string& name, const std::string& package);

// A TCP port that is free now.
Outcome<uint16_t> free_port();

// What `command`, of a shell, prints first; empty if it fails.
std::string first_words_of(const std::string& command);

struct PerftestSpec {
  std::string test;         // as -t takes it, e.g. "ucp_get"
  uint64_t size_bytes = 8;  // of a message
  uint32_t outstanding = 1;
  uint64_t iterations = 1000;
  std::string transports = "tcp";  // UCX_TLS
};

// Fails, with the package to install, where the program is not there.
Outcome<PerftestResult> run_perftest(const PerftestSpec& spec);

// p50 of a round trip of small active messages, in us.
Outcome<double> message_round_trip_us(const std::string& transports);

// "ucx_perftest of UCX 1.13.1".
std::string perftest_version();

struct IbReadSpec {
  RdmaDevice device;
  uint64_t size_bytes = 4096;  // of a read
  uint32_t depth = 1;          // reads posted at once
  uint64_t iterations = 1000;
};

enum class IbTest : uint8_t { kBandwidth, kLatency };

// The two processes of a test whose listener is at this host and TCP port.
PairedProgram ib_program(IbTest test, const IbReadSpec& spec, const std::string& host,
                         uint16_t port);

// Both fail, with the package to install, where the program is not there. Nothing: it ran a few
// times, and never printed a number.
Outcome<std::optional<IbBandwidth>> run_ib_read_bw(const IbReadSpec& spec);
// Median us of a read; one at a time, whatever the depth.
Outcome<std::optional<double>> run_ib_read_lat(const IbReadSpec& spec);

// "ib_read_bw of perftest 6.06".
std::string ib_perftest_version(const std::string& program);

}  // namespace objbench
