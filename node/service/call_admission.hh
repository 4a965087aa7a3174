// SPDX-License-Identifier: Apache-2.0
// node/service/call_admission.hh -- decides which calls may bring their objects into memory. Pure.
// "Admission" in docs/internals/memory.md gives the rules and their reasons.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "node/service/call.hh"
#include "node/service/room_tally.hh"
#include "node/service/service_context.hh"

namespace obj {

// A call is admitted as a whole or not at all. Its client has no view before the call ends, so an
// admission can always be taken back.
//
// Lifetime: the constructor's arguments and all queued calls must outlive it.
// Threads:  the reactor thread.
class CallAdmission {
 public:
  explicit CallAdmission(const ServiceContext& context)
      : context_(context),
        store_(context.store),
        tickets_(context.admission),
        budget_(tickets_.budget()) {}

  // The call is new, or its size or the number of its missing members has changed.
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
    return is_dirty_ || waiting() > 0 || tickets_.waiting() > 0 ||
           stalled_since_ns_ != kForeverNs || stops_prefetches_ ||
           (!list(Queue::kIncomplete).calls.empty() && due_ns() <= now_ns);
  }
  bool is_dirty() const { return is_dirty_; }
  uint64_t next_deadline_ns() const {
    const bool is_calm = !is_dirty_ && waiting() == 0 && tickets_.waiting() == 0 &&
                         list(Queue::kIncomplete).calls.empty();
    return is_calm ? kForeverNs : std::max(due_ns(), exact_plan_at_ns_);
  }

  // Calls that wait for room.
  size_t waiting() const { return list(Queue::kWaiting).calls.size(); }
  // How often a call had to give its memory back because allocations were stuck.
  uint64_t pauses() const { return pauses_; }

 private:
  using Queue = Call::Queue;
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

  List& list(Queue queue) { return lists_[static_cast<size_t>(queue)]; }
  const List& list(Queue queue) const { return lists_[static_cast<size_t>(queue)]; }
  void move(Call& call, Queue queue, Space charge = {});
  void recharge(Call& call, Space charge);
  void grant(Call& call, Space charge, std::vector<Call*>& changed);
  Space charges() const;
  bool is_resting(const Call& call, uint64_t now_ns);
  uint64_t due_ns() const;

  bool plan_by_estimate(uint64_t now_ns, std::vector<Call*>& changed);
  void plan_exactly(uint64_t now_ns, std::vector<Call*>& changed);
  bool admit_waiting(RoomTally& tally, Space room, uint64_t now_ns, std::vector<Call*>& changed);
  void lend_rest(RoomTally& tally, Space kept, uint64_t now_ns, std::vector<Call*>& changed);
  Space waiting_create(Space room) const;
  bool may_overflow(const Call& call, uint64_t now_ns) const;
  bool blocks_later_calls(const Call& call, bool waits_for_clients, uint64_t now_ns) const;

  bool needs_unresponsive_storage(const Call& call) const;
  void pause_unserved(uint64_t now_ns, std::vector<Call*>& changed);
  void pause(Call& call, uint64_t now_ns, std::vector<Call*>& changed);
  bool is_stalled() const;
  void relieve_stall(uint64_t now_ns, std::vector<Call*>& changed);
  void pause(Queue queue, size_t spared, uint64_t now_ns, std::vector<Call*>& changed);

  const ServiceContext& context_;
  const ObjectStore& store_;
  Admission& tickets_;
  MemoryBudget& budget_;
  std::array<List, static_cast<size_t>(Queue::kReady) + 1> lists_;

  Space delivered_;  // since the last exact plan; clients may still view all of it
  uint64_t delivered_at_ns_ = 0;
  bool is_dirty_ = false;
  bool stops_prefetches_ = false;
  uint64_t wakes_seen_ = 0;
  uint64_t planned_at_ns_ = 0;
  uint64_t exact_plan_at_ns_ = 0;  // the earliest time for the next one
  uint64_t rested_at_ns_ = kForeverNs;
  uint64_t stalled_since_ns_ = kForeverNs;
  uint64_t relieved_at_ns_ = 0;
  uint64_t storage_checked_at_ns_ = 0;
  uint64_t pauses_ = 0;
};

}  // namespace obj
