// SPDX-License-Identifier: Apache-2.0
// client/direct/connections.hh -- the direct connections of one session: it asks objd for them,
// lends each to one call at a time, and drops those that objd has revoked.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "base/clock.hh"
#include "base/loop/adaptive_spin.hh"
#include "base/os/unique_fd.hh"
#include "client/connect/status_channel.hh"
#include "client/fork_guard.hh"
#include "client/session/hello.hh"
#include "fabric/direct/channel.hh"
#include "store/shared/table_view.hh"

namespace obj::client {

// Lifetime: the constructor's arguments must outlive it.
// Threads:  any. A forked child may call only leave_in_child().
class DirectConnections {
  struct Connection;

 public:
  // Of all clients of a process. With 64 ranks on each of 1,000 nodes, a holder could otherwise be
  // asked for 64,000.
  static constexpr uint32_t kCountMax = 64;
  // objd has answered a moment ago. If it is busy now, a later call asks again.
  static constexpr uint64_t kAskNs = 20'000'000;

  // A connection that one call owns. Unless keep() is called, it counts as failed and is closed.
  class Loan {
   public:
    Loan() = default;
    Loan(DirectConnections& owner, Connection& connection)
        : owner_(&owner), connection_(&connection) {}
    Loan(Loan&& other) noexcept
        : owner_(other.owner_), connection_(std::exchange(other.connection_, nullptr)) {}
    Loan& operator=(Loan&&) = delete;
    ~Loan() { close(); }

    explicit operator bool() const { return connection_ != nullptr; }
    [[nodiscard]] direct::Channel& channel() const { return *connection_->channel; }
    [[nodiscard]] const session::DirectGrant& grant() const { return connection_->grant; }
    [[nodiscard]] AdaptiveSpin& spin() const { return connection_->spin; }
    void close() {
      if (connection_ != nullptr) owner_->close(*std::exchange(connection_, nullptr), kPauseNs);
    }
    // Gives it back for later calls.
    void keep() {
      std::exchange(connection_, nullptr)->is_taken.store(false, std::memory_order_release);
    }

   private:
    DirectConnections* owner_ = nullptr;
    Connection* connection_ = nullptr;
  };

  DirectConnections(const TableView& table, StatusChannel& daemon, ForkEpoch epoch,
                    uint64_t spin_ns)
      : table_(table), daemon_(daemon), epoch_(epoch), spin_ns_(spin_ns) {}
  ~DirectConnections() { close_idle(); }
  DirectConnections(const DirectConnections&) = delete;
  DirectConnections& operator=(const DirectConnections&) = delete;

  // kOff also if objd is gone, or has no lease.
  [[nodiscard]] DirectMode mode() const {
    return table_.may_be_read() ? table_.header().direct_mode.load(std::memory_order_acquire)
                                : DirectMode::kOff;
  }
  [[nodiscard]] bool empty() const { return count_.load(std::memory_order_relaxed) == 0; }

  // False if it has no connection, or objd has last granted one for TCP.
  [[nodiscard]] bool may_use_cards() const {
    return !empty() && !was_granted_tcp_.load(std::memory_order_relaxed);
  }
  // A connection to that node that is ready, and that objd has not revoked. It may be empty.
  // The set-up of a queue pair goes on only while the clock allows it.
  Loan borrow(uint32_t node, direct::CallClock& clock);
  // objd has just read from that node. At the second such call within a second, or if `is_heavy`,
  // this asks for a connection, and does not wait for it. It also takes the step of a set-up for
  // which the call's timeout was too short.
  void on_read_by_daemon(uint32_t node, bool is_heavy, uint64_t now_ns);

  // Closes the idle connections that are revoked or have lost their device, so that the device can
  // go. It looks ten times a second at most, and only in a client that has used one.
  void keep_house(uint64_t now_ns) {
    if (now_ns >= sweep_ns_.load(std::memory_order_relaxed)) sweep(now_ns);
  }
  void keep_house() {
    if (!empty()) keep_house(monotonic_ns());
  }

  // The buffer that begins there is no longer registered.
  void forget_buffer(const void* buffer);
  // Closes all connections that no call has.
  void close_idle();
  void leave_in_child();

 private:
  // After a refusal or a failure, and the time for which a connection cannot be displaced.
  static constexpr uint64_t kPauseNs = 1'000'000'000;

  // Whoever sets `is_taken` (acquire) owns the other fields.
  struct alignas(64) Connection {
    std::atomic<bool> is_taken = false;
    std::atomic<uint64_t> used_ns = 0;
    UniqueFd request{-1};  // until the grant has come
    UniqueFd socket{-1};   // of the grant, until the channel has it
    session::DirectGrant grant{};
    std::unique_ptr<direct::Channel> channel;
    bool is_ready = false;
    AdaptiveSpin spin{0};
  };
  // By a node's number, modulo their count.
  struct Demand {
    std::atomic<uint64_t> read_ns = 0;
    std::atomic<uint64_t> paused_until_ns = 0;
    std::atomic<uint32_t> failed_set_ups = 0;  // of queue pairs, in a row
  };

  static bool take(Connection& connection) {
    return !connection.is_taken.exchange(true, std::memory_order_acquire);
  }
  std::atomic<uint32_t>& node_of(const Connection& connection) {
    return nodes_[static_cast<size_t>(&connection - connections_.data())];
  }
  [[nodiscard]] bool is_revoked(const Connection& connection, uint32_t node) const;
  void sweep(uint64_t now_ns);
  // These two return false if they have closed the connection or given it back.
  bool set_up(Connection& connection, direct::CallClock& clock);
  bool take_grant(Connection& connection);
  direct::Channel::State set_up_queue_pair(Connection& connection, direct::CallClock& clock);
  uint64_t pause_after_failure(const Connection& connection);
  direct::Cards* cards();
  Connection* find_place(uint64_t now_ns);
  bool change_process_count(int change) const;
  void close(Connection& connection, uint64_t pause_ns);
  Demand& demand_of(uint32_t node) { return demands_[node % demands_.size()]; }

  const TableView& table_;
  StatusChannel& daemon_;
  const ForkEpoch epoch_;
  const uint64_t spin_ns_;
  std::mutex mutex_;
  bool has_looked_for_cards_ = false;     // guarded by mutex_
  std::unique_ptr<direct::Cards> cards_;  // likewise, and then constant
  std::atomic<uint32_t> count_ = 0;
  std::atomic<uint32_t> put_off_node_ = 0;  // the last whose set-up a call's timeout has prevented
  std::atomic<bool> was_granted_tcp_ = false;
  std::atomic<uint64_t> sweep_ns_ = kForeverNs;  // until a card has been opened
  // Of each connection; 0: its place is free. Apart, so that a search reads no line that the calls
  // of other threads write.
  std::array<std::atomic<uint32_t>, kCountMax> nodes_{};
  std::array<Demand, 251> demands_;
  std::array<Connection, kCountMax> connections_;
};

}  // namespace obj::client
