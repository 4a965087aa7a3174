// SPDX-License-Identifier: Apache-2.0
// node/get/call_admission.hh -- decides which calls may bring their objects into memory. Pure.
// "Admission" in docs/internals/memory.md gives the rules and their reasons.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "node/base/node_parts.hh"
#include "node/get/call.hh"
#include "store/room/memory_budget.hh"

namespace obj {

// What CallAdmission sees of its node. Its unit test has a fake.
class CallRoom {
 public:
  // The creates, pulls and restores that wait for memory.
  struct Allocations {
    size_t waiting = 0;
    size_t creates = 0;
    uint64_t wakes = 0;          // changes whenever memory may have come back
    bool is_load_stuck = false;  // no room can be made for the first pull or restore
  };

  virtual ~CallRoom() = default;

  // The memory that is not fixed, with the views of the last count_views(): see MemoryBudget.
  virtual Space room() const = 0;
  // Reads all pins. Returns the number of viewed objects.
  virtual uint64_t count_views(uint64_t now_ns) = 0;
  // How much of the room a member needs that was in memory. Its object may have moved since. 0: it
  // lies outside, or has left the node, and another put may have its id when the call loads.
  virtual uint64_t needed_bytes(const CallMember& member) const = 0;
  // The reserve and the fallback file, which restores can use beside the room.
  virtual uint64_t overflow_bytes() const = 0;
  // What prefetches brought and no client has read yet.
  virtual uint64_t unread_bytes() const = 0;
  // What copies may take before only copies must go, those that are being loaded included.
  virtual uint64_t room_for_copies() const = 0;
  // How much prefetches may be reading from this node's storage.
  virtual uint64_t restoring_bytes_max() const = 0;

  virtual Allocations allocations() const = 0;
  // The extent of the first waiting create, or 0.
  virtual uint64_t first_create_bytes() const = 0;
  // Allocations are stuck, and nothing is loading.
  virtual bool is_stalled() const = 0;
  // Calls hold objects, or the reserve does.
  virtual bool has_holds() const = 0;

  // The object's record is in storage that does not answer.
  virtual bool is_unresponsive(const ObjectId& id) const = 0;
  // The directory has not said yet whether any node has the object.
  virtual bool is_being_located(const ObjectId& id) const = 0;
};

// The room of a real node. `parts` must outlive it.
std::unique_ptr<CallRoom> make_call_room(const NodeParts& parts);

// The first get that waits for memory which no other call will free.
struct BlockedCall {
  ObjectId id{};  // of its first object
  Space need{};   // nothing: calls wait only for each other
};

// A call is admitted as a whole or not at all. Its client has no view before the call ends, so an
// admission can always be taken back. Background calls run in the room that the others leave.
//
// Lifetime: `room` and all queued calls must outlive it.
// Threads:  the reactor thread.
class CallAdmission {
 public:
  explicit CallAdmission(CallRoom& room) : room_(room) {}

  // The call is new, or its size or the number of its missing members has changed. A background
  // call needs this after each change of its member, and may lose `may_load` by it.
  void update(Call& call, uint64_t now_ns);
  // A long get keeps its objects until remove().
  void set_ready(Call& call);
  void remove(Call& call);
  // A client has received views of this size.
  void on_delivered(Space size, uint64_t now_ns);
  // An object of a loading call has arrived.
  void on_progress() { stalled_since_ns_ = kForeverNs; }

  // Appends the calls whose `may_load` it changes. Call it after events and at next_deadline_ns().
  void plan(uint64_t now_ns, std::vector<Call*>& changed);
  // False: plan() would do nothing.
  bool needs_plan(uint64_t now_ns) const {
    if (is_dirty_ || waiting() > 0 || stalled_since_ns_ != kForeverNs) return true;
    const Allocations queue = room_.allocations();
    return queue.waiting > 0 || background_due_ns(queue) <= now_ns ||
           (!list(Queue::kIncomplete).calls.empty() && due_ns(queue) <= now_ns);
  }
  bool is_dirty() const { return is_dirty_; }
  uint64_t next_deadline_ns() const {
    const Allocations queue = room_.allocations();
    const bool is_calm = !is_dirty_ && waiting() == 0 && queue.waiting == 0 &&
                         list(Queue::kIncomplete).calls.empty();
    return std::min(background_due_ns(queue),
                    is_calm ? kForeverNs : std::max(due_ns(queue), exact_plan_at_ns_));
  }

  // Calls that wait for room, without background calls.
  size_t waiting() const { return list(Queue::kWaiting).calls.size(); }
  // As of the last plan.
  std::optional<BlockedCall> blocked() const {
    return waiting() > 0 ? std::optional(blocked_) : std::nullopt;
  }
  // Background calls that wait for their turn, and the restores among them.
  size_t behind() const { return behind_.size(); }
  size_t restores_behind() const { return restores_behind_; }
  // What admitted calls leave of the room.
  uint64_t spare_bytes() const { return (room_.room() - admitted()).bytes; }
  // How often a call had to give its memory back because allocations were stuck.
  uint64_t pauses() const { return pauses_; }

 private:
  using Queue = Call::Queue;
  using Allocations = CallRoom::Allocations;
  using ByTurn = CallOrder<&Call::turn_hook, &Call::turn>::Set;
  class RoomTally;
  struct List {
    ListOf<Call, &Call::queue_hook> calls;
    Space charges;
  };

  // Later calls pass a call freely until it has waited this long.
  static constexpr uint64_t kAgeingNs = 1'000'000'000;
  static constexpr uint32_t kPassedMax = 64;
  // How long allocations must be stuck before calls give their memory back.
  static constexpr uint64_t kStallNs = 100'000'000;
  // Clients ring after a release, but one that misbehaves does not.
  static constexpr uint64_t kReplanNs = 10'000'000;
  // Waits, then repairs, then prefetches.
  static constexpr size_t kRanks = 3;

  List& list(Queue queue) { return lists_[static_cast<size_t>(queue)]; }
  const List& list(Queue queue) const { return lists_[static_cast<size_t>(queue)]; }
  void move(Call& call, Queue queue, Space charge = {});
  void recharge(Call& call, Space charge);
  void grant(Call& call, Space charge, std::vector<Call*>& changed);
  Space charges() const;
  bool is_resting(const Call& call, uint64_t now_ns);
  Space admitted() const { return list(Queue::kAdmitted).charges + list(Queue::kReady).charges; }
  uint64_t due_ns(const Allocations& queue) const;

  bool plan_by_estimate(const Allocations& queue, uint64_t now_ns, std::vector<Call*>& changed);
  void plan_exactly(uint64_t now_ns, std::vector<Call*>& changed);
  bool admit_waiting(RoomTally& tally, Space room, uint64_t now_ns, std::vector<Call*>& changed);
  void lend_rest(RoomTally& tally, Space kept, uint64_t now_ns, std::vector<Call*>& changed);
  Space waiting_create(Space room) const;
  bool may_overflow(const Call& call, uint64_t now_ns) const;
  bool blocks_later_calls(const Call& call, bool waits_for_clients, uint64_t now_ns) const;

  bool needs_unresponsive_storage(const Call& call) const;
  void pause_unserved(uint64_t now_ns, std::vector<Call*>& changed);
  void pause(Call& call, uint64_t now_ns, std::vector<Call*>& changed);
  void relieve_stall(uint64_t now_ns, std::vector<Call*>& changed);
  void pause(Queue queue, size_t spared, uint64_t now_ns, std::vector<Call*>& changed);

  void update_background(Call& call, uint64_t now_ns);
  void move_background(Call& call, Queue queue, uint64_t charge_bytes = 0);
  uint64_t background_due_ns(const Allocations& queue) const {
    if (behind_.empty() && (running_.empty() || queue.waiting == 0)) {
      return is_background_dirty_ && !running_.empty() ? 0 : kForeverNs;
    }
    return is_background_dirty_ || queue.wakes != background_wakes_ ? 0 : background_at_ns_;
  }
  void plan_background(const Allocations& queue, uint64_t now_ns, std::vector<Call*>& changed);
  void start_background(uint64_t limit_bytes, bool is_strict, uint64_t now_ns,
                        std::vector<Call*>& changed);
  bool must_hold_back(const Call& call, uint64_t need_bytes, uint64_t limit_bytes) const;
  void stop_last(uint64_t now_ns, std::vector<Call*>& changed);
  uint64_t running_bytes(size_t last_rank = kRanks - 1) const;

  CallRoom& room_;
  std::array<List, static_cast<size_t>(Queue::kReady) + 1> lists_;

  Space delivered_;  // since the last exact plan; clients may still view all of it
  uint64_t delivered_at_ns_ = 0;
  BlockedCall blocked_;
  bool is_dirty_ = false;
  uint64_t wakes_seen_ = 0;
  uint64_t planned_at_ns_ = 0;
  uint64_t exact_plan_at_ns_ = 0;  // the earliest time for the next one
  uint64_t rested_at_ns_ = kForeverNs;
  uint64_t stalled_since_ns_ = kForeverNs;
  uint64_t relieved_at_ns_ = 0;
  uint64_t storage_checked_at_ns_ = 0;
  uint64_t pauses_ = 0;

  // The background calls.
  ByTurn behind_;
  ByTurn running_;
  std::array<uint64_t, kRanks> running_bytes_{};
  uint64_t restoring_bytes_ = 0;  // the part of those that comes from this node's storage
  size_t restores_behind_ = 0;
  uint64_t turns_ = 0;
  bool is_background_dirty_ = false;
  uint64_t background_wakes_ = 0;
  uint64_t background_at_ns_ = 0;  // of the next plan, if nothing happens
  uint64_t views_counted_at_ns_ = 0;
  uint64_t looked_at_ns_ = 0;  // the turn of the loop in which `looked_` calls were examined
  uint32_t looked_ = 0;
};

}  // namespace obj
