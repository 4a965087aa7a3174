// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/ib_perftest.hh -- yardstick: perftest's RDMA reads between two processes
// here.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/objbench/baselines/ib_perftest_output.hh"
#include "tools/objbench/baselines/perftest.hh"
#include "tools/outcome.hh"
#include "tools/objbench/harness/rdma_device.hh"

namespace objbench {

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
