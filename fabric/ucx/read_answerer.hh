// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/read_answerer.hh -- the owner's side: holds what others read while it is sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <unordered_map>

#include "base/check.hh"
#include "base/clock.hh"
#include "fabric/read_source.hh"
#include "fabric/ucx/read_wire.hh"
#include "fabric/ucx/ucx_fabric.hh"

namespace obj::ucx {

// The orders of one reader that wait for their turn. Pure.
// In order, and each to be found by its number: a reader may call off thousands at once. By a tree,
// since the numbers are the reader's choice.
class OrderQueue {
 public:
  size_t size() const { return orders_.size(); }
  bool empty() const { return orders_.empty(); }

  // False: one of that number waits already.
  bool push(const OrderRecord& order) {
    const auto [place, is_new] = places_.try_emplace(order.number);
    if (is_new) place->second = orders_.insert(orders_.end(), order);
    return is_new;
  }
  // REQUIRES: not empty.
  OrderRecord pop() {
    OBJ_CHECK(!empty());
    const OrderRecord first = orders_.front();
    remove(first.number);
    return first;
  }
  // False: none of that number waits.
  bool remove(uint32_t number) {
    const auto place = places_.find(number);
    if (place == places_.end()) return false;
    orders_.erase(place->second);
    places_.erase(place);
    return true;
  }

 private:
  std::list<OrderRecord> orders_;
  std::map<uint32_t, std::list<OrderRecord>::iterator> places_;
};

struct AnswererLimits {
  uint32_t orders_max = 65'536;        // of one peer, not begun; one that asks for more is dropped
  uint32_t bulk_max = 64;              // of one peer, being sent
  uint64_t bulk_bytes_max = 64 << 20;  // of one peer, being sent; one read may exceed it alone
  // One that takes nothing of what is being sent for so long, up to twice, is dropped: it keeps the
  // copies in memory. Readers give a source as long (PullOptions::pull_timeout_ms).
  uint32_t stall_ms = 10'000;
};

// A slow reader costs itself: its orders wait, and what waits is not held.
//
// Lifetime: `fabric` and `source` outlive it; on_bulk_sent() of all that is being sent lets go of
// the holds.
class ReadAnswerer {
 public:
  ReadAnswerer(UcxFabric& fabric, ReadSource& source, const AnswererLimits& limits)
      : fabric_(fabric), source_(source), limits_(limits) {}

  bool knows(PeerId peer) const { return readers_.contains(peer); }
  void on_peer_up(PeerId peer) { readers_[peer]; }
  // What UCX still sends is let go of later, one by one.
  void on_peer_down(PeerId peer);
  void on_orders(PeerId peer, std::span<const std::byte> message);
  void on_bulk_sent(PeerId peer, uint64_t token);
  void on_bulk_advanced(PeerId peer) {
    if (knows(peer)) readers_.at(peer).takes_nothing = false;
  }

  // Answers some of what waits. Returns how many.
  uint32_t work() { return has_backlog_ ? work_off() : 0; }
  bool is_idle() const { return !has_backlog_; }
  // Something could be answered at once.
  bool has_work() const { return has_backlog_ && can_work_off(); }

  // Drops readers that take nothing.
  void step(uint64_t now_ns) {
    if (now_ns >= next_look_ns_) drop_stalled(now_ns);
  }
  uint64_t next_step_ns() const {
    return sending_.empty() && record_orders_ == 0 ? kForeverNs : next_look_ns_;
  }

  uint64_t holds() const { return sending_.size(); }
  uint64_t framed_bytes() const { return framed_bytes_; }  // sent in bulk frames

 private:
  // An order for a record, from its request until its answer is begun.
  struct RecordOrder {
    OrderRecord order;
    RecordSource::Ticket ticket = 0;
    std::optional<Result<RecordReply>> reply{};
  };
  struct Reader {
    OrderQueue orders;
    std::map<uint32_t, RecordOrder> records;  // by number
    std::deque<uint32_t> replied;             // of those; some may have been cancelled
    uint32_t bulk_count = 0;
    uint64_t bulk_bytes = 0;
    bool takes_nothing = false;  // of what was being sent at the last look
  };
  struct Sending {
    PeerId peer;
    uint32_t slot;
    uint64_t generation;
    uint32_t size_bytes;
    std::optional<RecordSource::Ticket> ticket;  // of a record
  };
  static constexpr uint32_t kOrdersPerTurn = 256;

  uint32_t work_off();
  bool can_work_off() const;
  void drop_stalled(uint64_t now_ns);
  bool may_begin(PeerId peer, const Reader& reader) const;
  uint32_t serve(PeerId peer, Reader& reader);
  void answer(PeerId peer, Reader& reader, const OrderRecord& order);
  void answer_read(PeerId peer, Reader& reader, const OrderRecord& order);
  static RemoteCopy copy_of(const OrderRecord& order);
  void answer_check(PeerId peer, const OrderRecord& order);
  void answer_hurry(PeerId peer, Reader& reader, const OrderRecord& order);
  void ask_record(PeerId peer, Reader& reader, const OrderRecord& order);
  void answer_record(PeerId peer, Reader& reader);
  void end_record(Reader& reader, uint32_t number);
  void send_bulk(PeerId peer, Reader& reader, const OrderRecord& order,
                 std::span<const std::byte> data,
                 std::optional<RecordSource::Ticket> ticket = std::nullopt);
  void let_go(const Sending& sent);
  // Makes room in the message that is being written.
  void flush_unless_room(PeerId peer, size_t content_bytes);
  void flush(PeerId peer);

  UcxFabric& fabric_;
  ReadSource& source_;
  AnswererLimits limits_;
  std::map<PeerId, Reader> readers_;
  std::unordered_map<uint64_t, Sending> sending_;  // by token
  uint64_t last_token_ = 0;
  uint64_t framed_bytes_ = 0;
  size_t record_orders_ = 0;  // of all readers
  bool has_backlog_ = false;  // false: no reader has orders or replies that wait
  uint64_t next_look_ns_ = 0;
  ReadMessageWriter answers_{ReadMessageType::kAnswers};
};

}  // namespace obj::ucx
