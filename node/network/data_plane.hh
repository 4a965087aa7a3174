// SPDX-License-Identifier: Apache-2.0
// node/network/data_plane.hh -- what this node reads from others over: RDMA verbs, UCX, or each
// where it works.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/log.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"
#include "fabric/destination_registry.hh"
#include "fabric/read_router.hh"
#include "fabric/read_source.hh"
#include "fabric/read_transport.hh"
#include "fabric/ucx/ucx_fabric.hh"
#include "fabric/verbs/rail_tester.hh"
#include "node/base/config.hh"
#include "store/object_table.hh"

namespace obj {

class DirectPlane;
class UcxReads;
class VerbsReads;
class Workers;

// A node that cannot use verbs reads over UCX, which is logged at the returned level, or it does
// not start, and the sentence says why. `why`: the cause and the fix. `has_devices`: the node has
// RDMA devices, or was told to use one. REQUIRES: `transport` is not kUcx.
inline std::expected<log::Level, std::string> without_verbs(Transport transport, bool has_devices,
                                                            const std::string& why) {
  if (transport == Transport::kVerbs) {
    return std::unexpected("transport = verbs: " + why +
                           "; with transport = auto reads go over UCX where verbs cannot be used");
  }
  // A machine without any device is what most developers have: nothing was lost there.
  return has_devices ? log::Level::kWarn : log::Level::kInfo;
}

// The parts that it works on.
struct DataPlaneParts {
  UcxFabric& fabric;
  ReadSource& source;
  ReadCompletions& completions;
  ReadRouter& router;  // gets the routes of this class
  std::span<std::byte> arena;
  const ObjectTable& table;
  Reactor& reactor;
  uint64_t poll_ns;  // of the reactor, and so of the serving threads
  TimerQueue& timers;
  Workers& workers;
  bool is_successor = false;  // the clients of a restart wait for create()
};

// What reads of one node go over, for people.
struct ReadPath {
  SourceNode node;
  std::string transport;  // "verbs", "ucx", "connecting" or "none"
  std::string text;       // over which ports; why not over verbs
};

// Threads:  the reactor thread.
// Lifetime: all parts and the reactor outlive it; but the fabric is destroyed first, as it calls
//           this.
class DataPlane {
 public:
  // Registers the memory with RDMA devices where the transport is to use them. Transport::kVerbs
  // without a usable port is a failure; Transport::kAuto then reads over UCX, and says so in the
  // log. A successor with Transport::kAuto registers in the background, and reads over UCX
  // meanwhile. On failure: a sentence with cause and mend.
  static std::expected<std::unique_ptr<DataPlane>, std::string> create(const ClusterConfig& config,
                                                                       const DataPlaneParts& parts,
                                                                       uint64_t seed);
  ~DataPlane();

  // The RDMA devices that create() would read over, for placing the arena before it exists.
  static std::vector<std::string> rdma_devices(const ClusterConfig& config);

  // After the fabric.
  Result<void> add_to(Reactor& reactor);
  UcxReads& ucx_reads();
  DirectPlane& direct();
  VerbsReads* verbs();  // null: not used
  // Whether a read of that node would go over TCP now, were it not on this host.
  bool reads_over_tcp(SourceNode node) const;
  // Once. Null without verbs. `workers` must outlive this.
  DestinationRegistry* open_destinations(Workers& workers);
  // As VerbsReads::close_ports() and reopen_ports(). A node without verbs has none to close.
  [[nodiscard]] bool close_cards();
  void reopen_cards();
  // Sends what was posted. Reads that cannot be sent complete.
  void flush();
  // In each iteration: verbs stamps its reads with this time, and checks its deadlines by it.
  void set_time(uint64_t now_ns);

  // "verbs over rxe0:1 RoCEv2 IPv4 10.99.0.1", "ucx".
  std::string text() const;
  // The interface of `listen`, if that is a tunnel and objects may travel by RDMA. Else empty.
  const std::string& bypassed_tunnel() const;
  PayloadCounts payload() const;  // over TCP
  // Of the nodes that were read from. Empty over UCX alone.
  std::vector<ReadPath> paths() const;
  // From verbs to UCX, with Transport::kAuto.
  verbs::Downgrades downgrades() const;
  // As VerbsReads::test_rails(). A node without verbs calls `done` at once, with no result.
  void test_rails(const SourceNode& node, const std::string& address, RailTestsDone done);

 private:
  class Impl;
  explicit DataPlane(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace obj
