// SPDX-License-Identifier: Apache-2.0
// node/replicas/pool_giver.hh -- decides which objects a full node offers to other
// nodes, and whether allocations wait or drop objects. Pure. See docs/internals/replicas.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/object_id.hh"
#include "directory/replication_messages.hh"
#include "node/base/node_parts.hh"
#include "node/get/call_admission.hh"
#include "node/replicas/guest_overflow.hh"
#include "node/replicas/pool_host.hh"

namespace obj {

class Replication;

// Counted since the start.
struct GiverCounters {
  Holding given;
  uint64_t declined = 0;  // offers that no node took
  uint64_t stalls = 0;    // times that it stopped waiting for other nodes
};

// An offer stays open until the leader orders the release or declines it.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class PoolGiver {  // NOLINT(clang-analyzer-optin.performance.Padding): a node has one
 public:
  // Allocations stop waiting when no object has left for this long, plus 10 ns for each byte that
  // is on its way. They then do not wait for kRestNs, unless an object leaves.
  static constexpr uint64_t kStallNs = 1'000'000'000;
  static constexpr uint64_t kRestNs = 10'000'000'000;
  // Allocations wait for the moves of cache objects until those are this far behind 50 MB/s. From
  // then on, cache objects are dropped or spilled for them.
  static constexpr uint64_t kCacheLagNs = 500'000'000;
  // How long the vacancy in a refusal is believed.
  static constexpr uint64_t kRefusalNs = 200'000'000;
  // Memory that clients view or fill may be free soon, so kept objects move only after this wait.
  static constexpr uint64_t kKeptGraceNs = 100'000'000;

  PoolGiver(NodeParts& parts, Replication& link, const PoolHost& host, bool is_on);
  PoolGiver(const PoolGiver&) = delete;
  PoolGiver& operator=(const PoolGiver&) = delete;
  ~PoolGiver();

  // Call it at the end of each turn, when allocations have had their try. `is_taking`: the node
  // pulls for the leader, so its allocations say nothing about its clients.
  void step(bool is_taking) {
    if (is_on_ && (is_due_ || mark() != mark_)) plan(is_taking);
  }
  // The node has carried out an order to release the id. `bytes`: 0 if it had no copy any more.
  void on_released(const ObjectId& id, uint64_t bytes);
  void on_declined(const replication::Declined& declined);
  // The leader has forgotten all offers.
  void start_over();

  [[nodiscard]] replication::Guest guest_of(const Placement& object) const;
  void count_given(uint64_t bytes) { counters_.given.add(bytes); }
  [[nodiscard]] bool is_on() const { return is_on_; }
  GuestOverflow& overflow() { return overflow_; }

  // Why other nodes make no room for a put, as a clause. Empty: they are not the cause.
  [[nodiscard]] std::string why_no_help() const;
  [[nodiscard]] const GiverCounters& counters() const { return counters_; }

 private:
  struct OpenOffer {
    uint32_t origin;
    uint64_t bytes;
    bool is_cache;
  };
  // What has become of an object that should leave.
  enum class OfferState : uint8_t { kLeaving, kLater, kUnwanted };
  // One walk from the coldest object on.
  struct Choice {
    // The memory up to which cache objects leave, and kept ones that failing storage does not take.
    Space for_cache{};
    Space for_kept{};
    Space gained{};  // is free, or will be
    bool has_victim = false;
    std::optional<OfferState> last{};  // of the only copies
  };

  [[nodiscard]] uint64_t now_ns() const { return parts_.timers.now_ns(); }
  [[nodiscard]] uint64_t mark() const {
    return parts_.admission.wakes() + parts_.store.inventory().allocated_bytes();
  }
  void plan(bool is_taking);
  void check_progress();
  void rest();
  [[nodiscard]] bool is_resting() const { return now_ns() < rest_until_ns_; }
  void note_lag(bool is_awaited);
  [[nodiscard]] bool is_lagging() const;
  void drop_cache(Space wanted);
  [[nodiscard]] bool is_spilling() const;
  [[nodiscard]] bool has_file_room(uint64_t bytes) const;
  [[nodiscard]] bool give_droppable(const Admission::Demand& demand);
  [[nodiscard]] bool choose(const ColdObject& cold, Choice& choice);
  void give_kept(const Admission::Demand& demand, const std::optional<BlockedCall>& call);
  [[nodiscard]] Space room_beside_kept(const ObjectId& first);
  [[nodiscard]] bool divert(const Placement& object);
  OfferState offer(const Placement& object, const replication::Guest& guest);
  [[nodiscard]] bool has_window(uint64_t bytes) const;
  void close(std::map<ObjectId, OpenOffer>::iterator offer);
  void set_waiting(bool do_allocations_wait);

  NodeParts& parts_;
  Replication& link_;
  const bool is_on_;
  Timer timer_;
  bool is_due_ = true;
  uint64_t mark_ = 0;             // as of the last plan
  uint64_t allocated_bytes_ = 0;  // the same
  bool wants_headroom_ = false;   // its clients have allocated since it last had enough
  uint64_t look_ahead_ns_ = 0;    // the next look for cache objects that nothing waits for

  std::map<ObjectId, OpenOffer> open_;
  Space leaving_;       // their memory
  Space leaving_kept_;  // a part of that
  uint64_t progress_ns_ = 0;
  uint64_t rest_until_ns_ = 0;
  uint64_t lag_ns_ = 0;  // that allocations have waited for moves, less what those have earned
  std::optional<uint64_t> awaited_since_ns_;

  // From the refusals since `refused_since_ns_`.
  std::optional<replication::Vacancy> vacancy_;
  uint64_t vacancy_ns_ = 0;
  std::set<ObjectId> refused_;
  uint64_t refused_since_ns_ = 0;
  uint64_t needed_until_ns_ = 0;  // errors name the lack of room until then

  // The put or get that lacks room beside the kept objects.
  std::optional<ObjectId> blocked_;
  uint64_t blocked_since_ns_ = 0;
  uint64_t viewed_until_ns_ = 0;  // the last count of views is believed until then

  GuestOverflow overflow_;
  GiverCounters counters_;
};

}  // namespace obj
