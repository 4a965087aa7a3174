// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/read_asker.hh -- the reader's side: orders in batches, each completed exactly once.
//
// A link to a node:    connect(), or a post after retry_at        the right node is up
//                Down -----------------------------------> Dialling --------------> Up
//                 ^   '--------- down: all that is outstanding completes ---------' |
//                 '-----------------------------------------------------------------'
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/containers/flat_map.hh"
#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"
#include "fabric/read_transport.hh"
#include "fabric/ucx/read_wire.hh"
#include "fabric/ucx/ucx_fabric.hh"

namespace obj::ucx {

struct PendingRead {
  enum class State : uint8_t { kUnsent, kSent, kReceiving };  // kReceiving: UCX has the destination

  ReadCookie cookie = 0;
  std::byte* destination = nullptr;
  uint32_t size_bytes = 0;  // 0: a check
  State state = State::kUnsent;

  bool is_check() const { return size_bytes == 0; }
};

// The numbers that it gives out are input when they come back: of another use of the same place
// they are not found.
// Limits: kPendingMax at a time.
class PendingReads {
 public:
  static constexpr uint32_t kIndexBits = 20;
  static constexpr uint32_t kPendingMax = 1u << kIndexBits;

  bool is_full() const { return count_ == kPendingMax; }
  bool empty() const { return count_ == 0; }

  // REQUIRES: !is_full().
  uint32_t add(const PendingRead& read) {
    uint32_t index = static_cast<uint32_t>(places_.size());
    if (free_.empty()) {
      OBJ_CHECK(!is_full());
      places_.emplace_back();
    } else {
      index = free_.back();
      free_.pop_back();
    }
    Place& place = places_[index];
    place.read = read;
    place.is_used = true;
    count_++;
    return place.turn << kIndexBits | index;
  }

  // Null: no such read. Valid until the next add().
  PendingRead* find(uint32_t number) {
    const uint32_t index = number & (kPendingMax - 1);
    if (index >= places_.size()) return nullptr;
    Place& place = places_[index];
    return place.is_used && place.turn == number >> kIndexBits ? &place.read : nullptr;
  }

  // REQUIRES: find(number).
  PendingRead remove(uint32_t number) {
    OBJ_CHECK(find(number) != nullptr);
    const uint32_t index = number & (kPendingMax - 1);
    Place& place = places_[index];
    place.is_used = false;
    place.turn = (place.turn + 1) & (UINT32_MAX >> kIndexBits);
    free_.push_back(index);
    count_--;
    return place.read;
  }

  // visit(number, read) for each.
  template <class Visit>
  void for_each(Visit visit) const {
    uint32_t left = count_;
    for (uint32_t index = 0; left > 0; index++) {
      if (!places_[index].is_used) continue;
      visit(places_[index].turn << kIndexBits | index, places_[index].read);
      left--;
    }
  }

  // All of them, with their numbers; none is left.
  std::vector<std::pair<uint32_t, PendingRead>> take_all() {
    std::vector<std::pair<uint32_t, PendingRead>> all;
    all.reserve(count_);
    for_each([&all](uint32_t number, const PendingRead& read) { all.emplace_back(number, read); });
    for (const auto& [number, read] : all) remove(number);
    return all;
  }

 private:
  struct Place {
    PendingRead read;
    uint32_t turn = 0;
    bool is_used = false;
  };

  std::vector<Place> places_;
  std::vector<uint32_t> free_;
  uint32_t count_ = 0;
};

struct AskerLimits {
  uint32_t redial_least_ms = 50;
  uint32_t redial_most_ms = 2000;
  uint32_t hurry_ms = 1000;  // until a hurried read costs the connection
};

// Lifetime: `fabric` and `completions` outlive it.
class ReadAsker final : public ReadTransport {
 public:
  ReadAsker(UcxFabric& fabric, ReadCompletions& completions, const AskerLimits& limits,
            uint64_t seed)
      : fabric_(fabric), completions_(completions), limits_(limits), jitter_(seed) {}

  // ReadTransport.
  void connect(SourceNode node, const std::string& address) override;
  void forget(SourceNode node) override;
  void post_read(const ReadOrder& order) override;
  void post_check(const CheckOrder& order) override;
  void hurry(ReadCookie cookie) override;

  // Events of connections that we dialled.
  void on_peer_up(PeerId peer);
  void on_answers(PeerId peer, std::span<const std::byte> message);
  void on_peer_down(PeerId peer, const Error& why);
  std::span<std::byte> on_bulk_offered(PeerId peer, uint32_t number, size_t size_bytes);
  void on_bulk_received(PeerId peer, uint32_t number, const Result<void>& result);
  void on_bulk_advanced(PeerId peer) {
    if (const Link* const link = link_of(peer)) completions_.on_bytes_arriving(link->node, true);
  }

  // Sends what was posted, tells what completed meanwhile. Returns how much.
  uint32_t work() { return has_backlog_ ? work_off() : 0; }
  bool has_work() const { return has_backlog_ && can_work_off(); }
  bool is_idle() const { return !has_backlog_; }
  // We dialled it, and it is not down.
  bool knows(PeerId peer) const { return links_by_peer_.contains(peer); }
  bool awaits(PeerId peer) {
    const Link* const link = link_of(peer);
    return link != nullptr && !link->pending.empty();
  }
  // Since the last work(). Unlike has_work() it does not look at each node.
  bool has_fresh_posts() const { return has_fresh_posts_; }
  // Redials, and what was hurried in vain.
  void step(uint64_t now_ns) {
    if (has_timers_) run_timers(now_ns);
  }
  uint64_t next_step_ns() const { return has_timers_ ? next_timer_ns() : kForeverNs; }

 private:
  struct Hurried {
    uint32_t number;
    uint64_t until_ns;  // 0: from the next step on
  };
  struct Link {
    enum class State : uint8_t { kDown, kDialling, kUp };

    SourceNode node;
    std::string address;
    State state = State::kDown;
    PeerId peer = 0;  // unless down
    PendingReads pending{};
    std::vector<OrderRecord> unsent{};  // some may be complete already
    uint32_t asked = 0;                 // sent and not answered
    std::vector<Hurried> hurried{};
    Backoff backoff;
    uint64_t retry_at_ns = 0;
    bool is_forgotten = false;
  };
  struct Place {
    Link* link;
    uint32_t number;
  };
  // A completion of a post that could not be accepted, told later.
  struct Early {
    ReadCookie cookie;
    bool is_check;
    Error why;
  };

  void post(const ReadOrder& order, const PendingRead& read);
  void refuse(ReadCookie cookie, bool is_check, const Error& why);
  void index_cookies();
  PendingRead take(Link& link, uint32_t number);
  uint32_t work_off();
  bool can_work_off() const;
  void run_timers(uint64_t now_ns);
  uint64_t next_timer_ns() const;
  void dial(Link& link);
  void go_down(Link& link, const Error& why);
  void break_off(Link& link, const Error& why);
  Link* link_of(PeerId peer);
  Link* link_to(SourceNode node);
  bool accept(Link& link, const Answer& answer);
  void complete(Link& link, uint32_t number, const Answer& answer);
  void arrive(ReadCookie cookie);
  void fail(const PendingRead& read, const Error& why);
  uint32_t flush(Link& link);
  bool may_flush(const Link& link) const;
  void check_hurried(Link& link, uint64_t now_ns);
  void drop_forgotten();

  UcxFabric& fabric_;
  ReadCompletions& completions_;
  AskerLimits limits_;
  Jitter jitter_;

  std::map<SourceNode, Link> links_;
  std::unordered_map<PeerId, Link*> links_by_peer_;
  Link* recent_ = nullptr;  // of the last post: they come in runs for one node
  // Empty, or of all that is in some link's pending. Only hurry() needs it, and so fills it.
  FlatMap<ReadCookie, Place> places_;
  // Their connection is down, but UCX still has their destination.
  std::map<std::pair<PeerId, uint32_t>, PendingRead> orphans_;
  // What is left of reads of records that exceed kRecordReadBytesMax. A cancel empties it.
  std::unordered_map<ReadCookie, std::optional<ReadOrder>> rests_;
  bool has_fresh_posts_ = false;
  bool has_backlog_ = false;     // false: nothing is unsent, early or forgotten
  bool has_timers_ = false;      // false: no link waits for a redial or for what was hurried
  std::vector<Answer> answers_;  // scratch of on_answers()
  std::vector<Early> early_;
  ReadMessageWriter orders_{ReadMessageType::kOrders};
};

}  // namespace obj::ucx
