// SPDX-License-Identifier: Apache-2.0
// node/network/peer_tests.hh -- tests every path to another node, for obj_test_peer().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/result.hh"
#include "fabric/lanes/message_lanes.hh"
#include "fabric/read_router.hh"
#include "fabric/shm/same_host_reads.hh"
#include "fabric/ucx/read_probe.hh"
#include "fabric/verbs/rail_tester.hh"
#include "node/network/data_plane.hh"

namespace obj {

struct PeerTestResult {
  ucx::ProbeResult tcp;
  std::vector<RailTest> rails;   // empty: this node does not use verbs, or TCP failed
  std::optional<LaneTest> lane;  // empty: this node has no message lanes, or TCP failed
  bool is_same_host = false;     // reads copy from the peer's memory
};

// A test probes the TCP path, then a message lane, each RDMA rail and the same-host path. The peer
// need not be a member of the cluster. Afterwards only those connections remain that pulls have
// asked for.
//
// Threads:  the reactor thread.
// Lifetime: everything passed to the constructor outlives it.
// Limits:   kRunningMax tests at once; each ends within 21 s, plus 3 s for each rail.
class PeerTests {
 public:
  using Done = std::function<void(const PeerTestResult&)>;
  static constexpr size_t kRunningMax = 16;

  PeerTests(SourceNode self, DataPlane& data_plane, MessageLanes& lanes, SameHostReads& same_host,
            const ReadRouter& routes, TimerQueue& timers)
      : self_(self),
        data_plane_(data_plane),
        lanes_(lanes),
        same_host_(same_host),
        routes_(routes),
        timer_(timers, [this](uint64_t now_ns) { on_due(now_ns); }) {}

  // Calls `done` once, from a timer. kInvalid: `address` is no numeric HOST:PORT. kLimit.
  Result<void> start(const std::string& address, Done done);

 private:
  // Shared with the callbacks of the transports.
  struct Test {
    std::string address;
    Done done;
    PeerTestResult result{};
    bool is_probed = false;
    std::optional<SourceNode> connected{};  // the node whose other paths are under test
    bool has_rails = false;
  };

  void on_due(uint64_t now_ns);
  bool advance(const std::shared_ptr<Test>& test);
  void disconnect(SourceNode node);

  SourceNode self_;
  DataPlane& data_plane_;
  MessageLanes& lanes_;
  SameHostReads& same_host_;
  const ReadRouter& routes_;
  std::vector<std::shared_ptr<Test>> running_;
  Timer timer_;
};

}  // namespace obj
