// SPDX-License-Identifier: Apache-2.0
// node/network/direct_plane.hh -- this node's direct connections: those that it serves, and those
// over which the daemon reads. See docs/internals/direct.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "fabric/direct/connector.hh"
#include "fabric/direct/server.hh"
#include "fabric/direct/transport.hh"
#include "fabric/ucx/ucx_reads.hh"
#include "node/base/config.hh"
#include "node/network/data_plane.hh"
#include "store/readers.hh"

namespace obj {

namespace verbs {
class ClientQueues;
}  // namespace verbs

// To the store it is the reader behind the serving threads.
//
// Lifetime: as DataPlane, which owns it.  Threads: the reactor thread.
class DirectPlane final : public Readers {
 public:
  DirectPlane(const ClusterConfig& config, const DataPlaneParts& parts, UcxReads& ucx);

  // Opens the port. If it cannot, that is logged, and others read through UCX.
  // `queues` is null on a node without verbs.
  void listen(verbs::ClientQueues* queues);
  // The route for the daemon's large reads.
  ReadRoute route();
  void flush() { transport_.flush(); }

  // Connects to that holder for a client. `address` is that of its daemon.
  void dial(SourceNode holder, const std::string& address, direct::Role role,
            direct::Connector::Dialled done);

  [[nodiscard]] PayloadCounts payload() const {
    return transport_.payload() + PayloadCounts{.worker_bytes = sent_bytes()};
  }
  [[nodiscard]] uint64_t sent_bytes() const { return server_.sent_bytes(); }
  [[nodiscard]] size_t served_connections() const;

  // Readers.
  void collect_pins(std::vector<HeldPin>& pins) override;
  void collect_touches(std::vector<uint32_t>& slots) override { server_.collect_touches(slots); }
  void want_releases(bool /*wanted*/) override {}

 private:
  // A port does not change in the life of a daemon.
  struct Port {
    uint64_t incarnation = 0;
    ucx::SocketAddress address{};
  };
  struct WaitingDial {
    SourceNode holder;
    direct::Role role;
    uint64_t until_ns;
    direct::Connector::Dialled done;
  };

  void on_port(SourceNode holder, PeerId peer, const ucx::SocketAddress& address);
  void on_peer_down(PeerId peer);
  void run_waiting(uint64_t now_ns);
  void measure(SourceNode holder, const ucx::SocketAddress& address,
               std::function<void(const Result<uint64_t>&)> done);

  const DirectReadsMode mode_;
  UcxFabric& fabric_;
  UcxReads& ucx_;
  const verbs::ClientQueues* queues_ = nullptr;
  direct::Server server_;
  direct::Connector connector_;
  direct::Transport transport_;
  std::map<uint32_t, Port> ports_;      // by node
  std::map<SourceNode, PeerId> peers_;  // the connections for reads of the transport's holders
  std::vector<WaitingDial> waiting_;    // for a port
  Timer timer_;
  std::vector<uint64_t> words_;  // scratch
  const std::unique_ptr<JobQueue> probes_;
};

}  // namespace obj
