// SPDX-License-Identifier: Apache-2.0
// store/room/use_tracker.hh -- when each object was last used, and which ones await a reader.
#pragma once

#include <cstdint>
#include <optional>

#include "store/inventory.hh"
#include "store/room/room_maker.hh"

namespace obj {

// The uses decide the order of eviction (store/room/recency.hh). Local clients read without a
// message, so the tracker knows of their reads only after learn(). A call has no effect on an
// object that is gone or unsealed.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class UseTracker {
 public:
  UseTracker(Inventory& inventory, RoomMaker& maker) : inventory_(inventory), maker_(maker) {}

  // The store has no clock. Its owner tells it the time, from which the ages of objects follow.
  void set_time(uint64_t now_ns) { inventory_.recency().set_time(now_ns); }
  void learn() { maker_.drain_touches(); }
  // How long ago the sealed object was last used; 0 while an owner pins it or a call holds it.
  std::optional<uint64_t> age_ns(ObjectRef ref) const {
    if (!inventory_.has_sealed(ref)) return std::nullopt;
    const ObjectEntry& entry = inventory_.entry(ref.slot);
    return entry.place == Place::kOwnerPinned ? 0 : inventory_.recency().age_ns(entry);
  }
  // Puts it where an object that was last used so long ago belongs in the order. O(log n).
  void set_age(ObjectRef ref, uint64_t age_ns) {
    if (!inventory_.has_sealed(ref)) return;
    inventory_.recency().set_used_at(inventory_.entry(ref.slot),
                                     inventory_.recency().stamp_of_age(age_ns));
  }

  // Makes the object the warmest, for a use that is not a read by a local client.
  void refresh(ObjectRef ref) {
    learn_earlier();
    if (inventory_.has_sealed(ref)) inventory_.refresh(inventory_.entry(ref.slot));
  }
  // The same for a batch, whose later entries must leave first. Its first entry has the stamp that
  // begin_batch() returns, and each further one has one less.
  uint64_t begin_batch() {
    learn_earlier();
    return inventory_.recency().begin_batch();
  }
  void refresh(const ObjectId& id, uint64_t stamp) {
    const auto slot = inventory_.table().find_sealed(id);
    if (!slot) return;
    ObjectEntry& entry = inventory_.entry(*slot);
    inventory_.refresh(entry);
    inventory_.recency().set_used_at(entry, stamp);
  }

  // The object was brought here for a reader that has yet to come. Until that read it leaves after
  // other objects that are safe elsewhere, and then before them. Has no effect on an only copy, or
  // if an owner pins it.
  void expect_reader(ObjectRef ref) {
    if (!inventory_.table().holds(ref)) return;
    const ObjectEntry& entry = inventory_.entry(ref.slot);
    const bool is_safe = entry.role == CopyRole::kSecondary || entry.worth() == Worth::kClean;
    const bool can_leave = entry.is_indexed && entry.place == Place::kEvictable && is_safe;
    if (can_leave) inventory_.expect_reader(ref.slot);
  }
  // What the evictable objects take whose readers have not come yet.
  uint64_t unread_bytes() const { return inventory_.recency().unread_bytes(); }
  bool is_unread(ObjectRef ref) const {
    return inventory_.table().holds(ref) && inventory_.entry(ref.slot).is_unread;
  }
  // Ends the wait, so the object counts as used when it arrived. Fails if no reader was expected.
  bool forget_reader(ObjectRef ref) {
    if (!is_unread(ref)) return false;
    inventory_.recency().forget_reader(inventory_.entry(ref.slot));
    return true;
  }

  // The store calls this before each allocation.
  void catch_up_if_due() {
    if (inventory_.allocated_bytes() >= catch_up_at_bytes_) catch_up();
  }
  // Call it before a use that objd sees itself, or the touches in the logs would count as later.
  // Reading the logs of a hundred sessions takes a few microseconds, hence the pause.
  void learn_earlier() {
    constexpr uint64_t kPauseNs = 100'000;
    if (inventory_.recency().now() < next_learning_stamp_) return;
    maker_.drain_touches();
    next_learning_stamp_ = inventory_.recency().now() + kPauseNs;
  }

 private:
  // A use gets its stamp when the store learns of it. While nothing is evicted, this keeps old uses
  // from counting as later than new puts. A *turnover* is the allocation of one arena of bytes.
  [[gnu::noinline]] void catch_up() {
    constexpr uint64_t kTimesATurnover = 16;
    catch_up_at_bytes_ =
        inventory_.allocated_bytes() + inventory_.ledger().capacity_bytes / kTimesATurnover;
    maker_.drain_touches();
  }

  Inventory& inventory_;
  RoomMaker& maker_;
  uint64_t catch_up_at_bytes_ = 0;    // of Inventory::allocated_bytes()
  uint64_t next_learning_stamp_ = 0;  // of learn_earlier()
};

}  // namespace obj
