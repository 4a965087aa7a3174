// SPDX-License-Identifier: Apache-2.0
// tools/objbench/figures/resident_reader.hh -- how long gets of objects in memory take while others
// work.
#pragma once

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tools/objbench/harness/client.hh"
#include "tools/objbench/harness/latency_histogram.hh"
#include "tools/outcome.hh"

namespace objbench {

// A thread with a client of its own that gets and releases one object every 100 us, of a few that
// are pinned. It begins at once.
class ResidentReader {
 public:
  static Outcome<ResidentReader> start(const std::string& socket);

  ResidentReader(ResidentReader&&) = default;

  // Of each get with its release. An error: one of the objects was not there.
  Outcome<LatencyHistogram> stop();

 private:
  struct Findings {
    LatencyHistogram latencies;
    Outcome<void> trouble;
  };
  ResidentReader(Client client, std::vector<obj_id> ids);

  std::unique_ptr<Findings> findings_;  // the thread's until it has ended
  std::jthread thread_;
};

}  // namespace objbench
