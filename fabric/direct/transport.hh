// SPDX-License-Identifier: Apache-2.0
// fabric/direct/transport.hh -- the daemon's own large reads over direct connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "fabric/direct/connector.hh"
#include "fabric/read_transport.hh"

namespace obj::direct {

struct TransportParts {
  Connector& connector;
  Reactor& reactor;
  TimerQueue& timers;
  Workers& workers;
  ReadCompletions& completions;
  // Takes a read that has missed or has lost its connection. The holder's core then answers it.
  std::function<void(const ReadOrder&)> pass_on;
  // Bytes have come from this holder, which therefore lives.
  std::function<void(SourceNode)> on_traffic;
};

// A read here can only succeed; all others are passed on. It carries no checks and no records.
// A large part is sent without a pin, and completes with ReadProof::kAccepted.
//
// The core receives from a holder while little is under way, and workers do so otherwise.
//
// Lifetime: the parts must outlive it. Its destructor waits for the jobs, and calls nobody.
// Threads:  the reactor thread.
class Transport final : public ReadTransport {
 public:
  // To one holder. A connection moves 2 to 4 GB/s, so four fill 100 Gbit/s.
  static constexpr uint32_t kConnectionsMax = 4;
  // A cancelled read that has not ended by then costs the connections to its holder.
  static constexpr uint64_t kCancelNs = 200'000'000;

  explicit Transport(TransportParts parts);
  ~Transport() override;

  // Connects to this holder, and again after a failure when there is something to read.
  void add_holder(SourceNode node, const ucx::SocketAddress& address);
  // The holder is dead or silent. Its reads fail with kDisconnected.
  void remove_holder(SourceNode node);
  // Whether its reads can be posted now.
  bool reaches(SourceNode node);
  // Reads of it are under way.
  [[nodiscard]] bool awaits(SourceNode node) const {
    const auto holder = holders_.find(node);
    return holder != holders_.end() && holder->second.bytes > 0;
  }
  // Sends what was posted, as its timer would.
  void flush() {
    if (!sendable_.empty()) send_all();
  }
  [[nodiscard]] const PayloadCounts& payload() const { return payload_; }

  // ReadTransport. REQUIRES of post_read(): reaches().
  void connect(SourceNode /*node*/, const std::string& /*address*/) override {}
  void forget(SourceNode /*node*/) override {}
  void post_read(const ReadOrder& order) override;
  void post_check(const CheckOrder& order) override;
  void hurry(ReadCookie cookie) override;

 private:
  struct Flight;
  struct Connection;
  struct Holder {
    ucx::SocketAddress address;
    std::vector<std::shared_ptr<Connection>> connections{};
    bool is_dialling = false;
    uint64_t dial_at_ns = 0;
    std::deque<ReadOrder> unsent{};
    uint64_t bytes = 0;  // unsent and in flight
    // It stays so until all reads have ended, so that the end of a pull does not go to the core.
    bool is_heavy = false;
  };
  struct Open {
    SourceNode node;
    bool is_cancelled = false;
  };
  struct Cancel {
    ReadCookie cookie;
    uint64_t until_ns;
  };

  void dial(SourceNode node, Holder& holder);
  void on_dialled(SourceNode node, Result<UniqueFd> socket);
  void drop(const std::shared_ptr<Connection>& connection);
  void drop_all(SourceNode node);
  void drop_stalled(uint64_t now_ns);

  void run_timer(uint64_t now_ns);
  void send_all();
  void send(SourceNode node, Holder& holder);
  bool send_flight(Holder& holder, Connection& connection);

  void on_readable(const std::shared_ptr<Connection>& connection);
  void hand_over(const std::shared_ptr<Connection>& connection);
  void after_turn(const std::shared_ptr<Connection>& connection);
  void end(const ReadOrder& order, std::optional<ReadProof> proof);

  const TransportParts parts_;
  Timer timer_;
  Timer stall_timer_;
  std::map<SourceNode, Holder> holders_;
  std::vector<SourceNode> sendable_;  // may name a holder twice
  std::unordered_map<ReadCookie, Open> open_;
  std::deque<Cancel> cancels_;  // the earliest first
  PayloadCounts payload_;
  uint32_t further_connections_ = 0;  // beyond the first to each holder
  uint32_t jobs_ = 0;
  std::unique_ptr<JobQueue> queue_;  // null without workers; last, since it waits for the jobs
};

}  // namespace obj::direct
