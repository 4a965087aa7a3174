// SPDX-License-Identifier: Apache-2.0
// fabric/shm/same_host_reads.hh -- reads of daemons on this host: copies from their memory.
//
// A neighbour:
//                 connect()          here             granted
//          Idle -------------> Asking ----> Claiming ---------> Mapped
//                               ^  | failed    | failed           | it hung up: its life is over
//                        retry  |  v           |                  v
//                               Waiting <------'     .---------> Far: UCX for the rest of its life
//                                  '-- too often, or elsewhere --'
//
// See docs/internals/same_host.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.hh"
#include "base/loop/backoff.hh"
#include "base/loop/event_source.hh"
#include "base/loop/jitter.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/os/unique_fd.hh"
#include "fabric/lease_notices.hh"
#include "fabric/message_transport.hh"
#include "fabric/node_book.hh"
#include "fabric/read_transport.hh"
#include "fabric/shm/memory_server.hh"
#include "fabric/shm/neighbour_copies.hh"
#include "fabric/shm/neighbour_memory.hh"
#include "fabric/shm/same_host_wire.hh"

namespace obj {

// What the status shows of the other daemons on this host.
struct SameHostCounts {
  size_t neighbours = 0;    // whose memory we read
  size_t readers = 0;       // who read ours
  uint64_t read_bytes = 0;  // that we copied, of reads that were good
};

struct SameHostOptions {
  bool is_on = true;  // off: neither reads so, nor lets others
  uint64_t seed = 1;  // of the retries' jitter
};

// Truly one-sided: the owner may be stopped, and its objects are read all the same. A read is
// looked at before and after, so it proves ReadProof::kSameGeneration.
//
// Threads:  the reactor thread.
// Lifetime: all parts outlive it, but `messages`, which its destructor does not use.
// Reactor:  add it.
class SameHostReads final : public ReadTransport, public EventSource, public MessageHandler {
 public:
  struct Parts {
    MessageTransport& messages;  // of Service::kSameHost, which calls us
    std::function<std::optional<SourceNode>(PeerId)> identity;  // who the peer proved to be
    ReadCompletions& completions;
    ReadSource& source;  // is told what neighbours read here
    OwnMemory memory;
    Reactor& reactor;
    TimerQueue& timers;
    Workers& workers;
  };
  SameHostReads(const Parts& parts, const SameHostOptions& options);
  ~SameHostReads() override;

  // Lets neighbours in. When it fails they, and we, do without.
  Result<void> start();

  // ReadTransport.
  void connect(SourceNode node, const std::string& address) override;
  void forget(SourceNode node) override;
  void post_read(const ReadOrder& order) override;
  void post_check(const CheckOrder& order) override { copies_.post(order); }
  void hurry(ReadCookie cookie) override { copies_.cancel(cookie); }

  // Reads of this node can be posted now. It becomes true some time after connect(), or never, and
  // false again when the node is lost. Other posts complete with kDisconnected.
  bool reaches(SourceNode node) const { return memory_of(node) != nullptr; }

  // It is still open whether this node will be reached.
  bool is_connecting(SourceNode node) const {
    const auto found = neighbours_.find(node);
    return found != neighbours_.end() && (found->second.state_ == Neighbour::State::kAsking ||
                                          found->second.state_ == Neighbour::State::kClaiming);
  }

  // EventSource. Its sockets are watched one by one.
  int fd() const override { return -1; }
  uint32_t progress(uint32_t events_max) override {
    return copies_.is_idle() ? 0 : copies_.run(events_max);
  }
  [[nodiscard]] bool arm() override { return copies_.is_idle(); }

  SameHostCounts counts() const { return {neighbours(), readers(), copies_.read_bytes()}; }
  const PayloadCounts& payload() const { return copies_.payload(); }
  size_t neighbours() const;                            // whose memory we read
  size_t readers() const { return server_.readers(); }  // who read ours

  // MessageHandler.
  void on_peer_up(PeerId peer, bool is_ours) override;
  void on_message(PeerId peer, std::span<const std::byte> message) override;
  void on_peer_down(PeerId peer, const Error& why) override;

 private:
  static constexpr uint64_t kExchangeNs = 3'000'000'000;
  static constexpr uint32_t kTriesMax = 8;
  static constexpr uint64_t kRetryLeastNs = 1'000'000'000;
  static constexpr uint64_t kRetryMostNs = 60'000'000'000;

  class Neighbour final : public FdHandler {
   public:
    enum class State : uint8_t { kIdle, kWaiting, kAsking, kClaiming, kMapped, kFar };

    Neighbour(SameHostReads& reads, SourceNode node, const std::string& address)
        : reads_(reads), node_(node), address_(address) {}
    void on_ready() override { reads_.on_socket(*this); }

    SameHostReads& reads_;
    const SourceNode node_;
    std::string address_;
    State state_ = State::kIdle;
    PeerId peer_ = 0;      // Asking, Claiming
    UniqueFd socket_{-1};  // Claiming, Mapped; watched
    // Waiting: of the retry. Asking, Claiming: of giving up. 0: the timer will set it.
    uint64_t next_ns_ = 0;
    LeaseNotices leases_;  // Mapped
    Backoff backoff_{kRetryLeastNs, kRetryMostNs};
    std::shared_ptr<const NeighbourMemory> memory_;  // Mapped
  };

  // The exchange.
  void ask(Neighbour& neighbour);
  void on_ask(PeerId peer, std::span<const std::byte> message);
  void on_answer(Neighbour& neighbour, std::span<const std::byte> message);
  void claim(Neighbour& neighbour, const same_host::Answer& answer);
  void on_socket(Neighbour& neighbour);
  Result<std::shared_ptr<const NeighbourMemory>> receive_grant(const Neighbour& neighbour);
  void retry_later(Neighbour& neighbour, const Error& why);
  void give_up(Neighbour& neighbour, const Error& why);
  void hang_up(Neighbour& neighbour);
  void let_go(Neighbour& neighbour);
  void close_socket(Neighbour& neighbour);
  Neighbour* neighbour_of(PeerId peer);
  void on_due(uint64_t now_ns);
  const std::shared_ptr<const NeighbourMemory>& memory_of(SourceNode node) const;

  // Fixed after start().
  Parts parts_;
  SameHostOptions options_;
  HostMark host_;
  bool is_open_ = false;

  MemoryServer server_;
  Jitter jitter_;
  std::map<SourceNode, Neighbour> neighbours_;
  Timer timer_;
  NeighbourCopies copies_;
};

}  // namespace obj
