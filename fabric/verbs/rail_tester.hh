// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/rail_tester.hh -- reads from a node over each rail in turn, for `objctl doctor`.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "fabric/verbs/reader.hh"

namespace obj {

// How reads from one node fare over one of this node's ports.
struct RailTest {
  std::string port{};       // "mlx5_0:1 RoCEv2 IPv4 10.1.0.1"
  std::string peer_port{};  // the GID that answered; empty if none did
  bool is_up = false;
  bool is_optional = false;  // it failed, but is a spare, a further port, or not usable
  std::string failure{};     // the cause, and the settings to look at
  uint64_t latency_ns = 0;   // of a 64-byte read, including a turn of the reactor
  uint64_t bytes_per_s = 0;  // of one lane
};

using RailTestsDone = std::function<void(std::vector<RailTest>)>;

}  // namespace obj

namespace obj::verbs {

// Uses the lanes that real reads use. Waits up to 5 s for them, and up to 3 s for a read.
//
// Threads:  the reactor thread.
// Lifetime: `reader` and `rails` outlive it. Destruction drops the tests under way.
class RailTester {
 public:
  RailTester(Reader& reader, const Rails& rails) : reader_(reader), rails_(rails) {}

  // Calls `done` once, from a later step(), with a result for each rail.
  void start(SourceNode node, const std::string& address, RailTestsDone done);
  // After each turn of the reactor: `now_ns` is also when its reads completed.
  void step(uint64_t now_ns);
  uint64_t next_step_ns() const;

 private:
  // Reads that were posted together. Their completions may outlive the test.
  struct Batch {
    uint64_t posted_ns = 0;
    uint32_t pending = 0;
    uint64_t bytes = 0;
    bool has_failed = false;
  };
  struct Run {
    SourceNode node;
    RailTestsDone done;
    uint64_t deadline_ns = 0;  // of what it waits for; 0: not begun
    bool is_connecting = true;
    std::vector<RailTest> results{};
    // Of the rail under test, which is the next one in `results`.
    RailTest result{};
    std::shared_ptr<Batch> batch{};
    uint32_t batches = 0;
    uint64_t bulk_bytes = 0;
    uint64_t bulk_ns = 0;
  };

  // These return true when the run, or its current rail, is finished.
  bool advance(Run& run, uint64_t now_ns);
  bool advance_rail(Run& run, Link* link, uint64_t now_ns);
  void post_batch(Run& run, Lane& lane, uint64_t now_ns);
  std::string why_down(const Link* link, uint8_t rail) const;

  Reader& reader_;
  const Rails& rails_;
  std::list<Run> runs_;
};

}  // namespace obj::verbs
