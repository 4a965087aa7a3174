// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/ucx_reads.hh -- reads of other nodes' objects over UCX, and the answers to theirs.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <utility>

#include "base/loop/event_source.hh"
#include "base/loop/timer_queue.hh"
#include "fabric/read_source.hh"
#include "fabric/read_transport.hh"
#include "fabric/ucx/bulk.hh"
#include "fabric/ucx/read_answerer.hh"
#include "fabric/ucx/read_asker.hh"
#include "fabric/ucx/read_probe.hh"
#include "fabric/ucx/ucx_fabric.hh"

namespace obj {

struct UcxReadsOptions {
  ucx::AskerLimits asker{};
  ucx::AnswererLimits answerer{};
  uint64_t seed = 1;  // of the redials' jitter
};

// Nodes tell each other their ports for direct connections over the connections of reads.
struct DirectPorts {
  uint16_t own = 0;  // 0: this node takes none
  // A holder has named its port. `peer`: its connection, or 0 for an answer to find_direct_port().
  std::function<void(SourceNode holder, PeerId peer, const ucx::SocketAddress&)> on_port{};
  std::function<void(PeerId)> on_peer_down{};
  std::function<bool(SourceNode)> awaits{};  // reads from that holder are under way
  ucx::MeasureDirect measure{};
};

// The data plane for machines without RDMA: the owner's process answers. A read that completed was
// sent while the owner held the copy, so it proves ReadProof::kSameGeneration.
//
// What is posted between two progress() goes in one message to each node.
//
// Threads:  the fabric's.
// Lifetime: all parts outlive it. Destroyed after the fabric's last
//           progress(): what is in flight is neither completed nor let go of then, so a node first
//           hurries its reads, waits, and stops.
// Reactor:  add it after the fabric.
class UcxReads final : public EventSource, MessageHandler, ucx::BulkHandler {
 public:
  UcxReads(UcxFabric& fabric, ReadSource& source, ReadCompletions& completions, TimerQueue& timers,
           const UcxReadsOptions& options = {});

  ReadTransport& transport() { return asker_; }
  // Before the first connection.
  void set_direct_ports(DirectPorts ports) { direct_ = std::move(ports); }
  // Connects to that address only for DirectPorts::on_port, which may never follow.
  void find_direct_port(const std::string& address) {
    static_cast<void>(fabric_.transport(Service::kReads).dial(address));
  }

  // Tests the path to the node at this address. Calls `done` once, from a timer.
  using ProbeDone = std::function<void(const ucx::ProbeResult&)>;
  void probe(const ucx::SocketAddress& address, ProbeDone done);

  // Sends what was posted, as the next progress() would. Reads that cannot be sent complete.
  void flush() {
    if (!asker_.has_fresh_posts()) return;
    asker_.work();
    timer_.fire_by(asker_.next_step_ns());
  }
  // Of reads above 8 KiB, in both directions.
  PayloadCounts payload() const { return {.core_bytes = framed_bytes_ + answerer_.framed_bytes()}; }
  // Copies of this node that UCX is sending now.
  uint64_t holds() const { return answerer_.holds(); }

  // EventSource. Its doorbells are the fabric's.
  int fd() const override { return -1; }
  uint32_t progress(uint32_t events_max) override;
  [[nodiscard]] bool arm() override;

 private:
  struct RunningProbe {
    ucx::ReadProbe probe;
    ProbeDone done;  // empty once it was called
  };

  // MessageHandler and ucx::BulkHandler: what we dialled is a probe's or the asker's.
  void on_peer_up(PeerId peer, bool is_ours) override;
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId peer, const Error& why) override;
  bool has_work(PeerId peer) override;
  std::span<std::byte> on_bulk_offered(PeerId peer, uint32_t number, size_t size_bytes) override;
  void on_bulk_received(PeerId peer, uint32_t number, bool is_filled) override;
  void on_bulk_sent(PeerId peer, uint64_t token) override { answerer_.on_bulk_sent(peer, token); }
  void on_bulk_advanced(PeerId peer) override {
    asker_.on_bulk_advanced(peer);
    answerer_.on_bulk_advanced(peer);
  }

  void on_offer(PeerId peer, const ucx::StreamOffer& offer);
  ucx::ReadProbe* probe_of(PeerId peer);
  uint32_t work();
  void on_due(uint64_t now_ns);
  void step_probes(uint64_t now_ns);

  UcxFabric& fabric_;
  DirectPorts direct_;
  ucx::ReadAsker asker_;
  ucx::ProbeSource source_;
  ucx::ReadAnswerer answerer_;
  std::list<RunningProbe> probes_;
  Timer timer_;  // of the asker and the answerer
  Timer probe_timer_;
  uint64_t framed_bytes_ = 0;  // received in bulk frames
};

}  // namespace obj
