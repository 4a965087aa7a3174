// SPDX-License-Identifier: Apache-2.0
// directory/client/subscription_set.hh -- the client's subscriptions, and what it knows through
// them.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <vector>

#include "base/containers/id_table.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"
#include "directory/client/directory_client_owner.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

// Turns snapshots and changes into the present state of each id, and says when it really changed,
// whatever was repeated by a new connection or a directory that was started again.
//
// An id has one entry from add() until the directory is told of its end. Entries are reused with
// their memory, so the set keeps its largest size and allocates nothing below it.
//
// Threads: the reactor thread.
class SubscriptionSet {
 public:
  // `told_max`: as many the directory takes; the others wait until some have left.
  explicit SubscriptionSet(uint64_t hash_seed, size_t told_max = kSubscriptionsMax)
      : told_max_(told_max), index_(SeededIdHash{hash_seed}) {}

  // Repeats have no effect.
  void add(const ObjectId& id);
  // Returns what was known of it if the directory must be told, and otherwise null.
  const Located* remove(const ObjectId& id);
  // Nothing is known of the id until the next snapshot.
  void forget(const ObjectId& id);
  bool contains(const ObjectId& id) const { return located(id) != nullptr; }

  // Returns located() if that is news for the owner, and otherwise null.
  [[nodiscard]] const Located* apply(const LocationChange& change);
  // Null: not subscribed. Valid until the id is removed and some id is added.
  const Located* located(const ObjectId& id) const {
    const Entry* const entry = find(id);
    return entry != nullptr ? &entry->located : nullptr;
  }
  // The directory has said over this connection that nobody holds it.
  bool is_nowhere(const ObjectId& id) const;
  // What is known of it comes from a connection that has ended, and may have been deleted since.
  bool is_outdated(const ObjectId& id) const {
    const Entry* const entry = find(id);
    return entry != nullptr && entry->outdated;
  }
  // Calls visit(id, located) for each subscription.
  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const Entry& entry : entries_) {
      if (entry.stage < kLeaving) visit(entry.id, entry.located);
    }
  }

  // ---- what the directory must be told ---------------------------------------------------------
  // A new connection: it knows nothing of us.
  void tell_all_again();
  // The connection is gone.
  void tell_nothing();
  // Somebody waits for what the directory answers: tell it now.
  bool has_urgent() const { return sizes_[kJoining] > 0 && (can_join() || leaving() > 0); }
  // Or what it need not tell us any more, which costs little to be told a little longer.
  bool has_untold() const { return has_urgent() || leaving() > 0; }
  // The next batch subscribes.
  bool can_join() const {
    return connected_ && sizes_[kJoining] > 0 && (told_ < told_max_ || first(kJoining).counted);
  }
  size_t leaving() const { return sizes_[kLeaving]; }
  // The next ids to be told, all to be subscribed or all to be unsubscribed, up to `count_max`.
  // Those to be subscribed come first, unless others must make room. Valid until the next call.
  // REQUIRES: has_untold().
  struct Batch {
    bool subscribe = false;
    std::vector<ObjectId> ids;
  };
  const Batch& take_untold(size_t count_max);

 private:
  // Joining -> Asked -> Leaving -> Spare. Each stage has a list, in the order of arrival.
  enum Stage : uint8_t { kJoining, kAsked, kLeaving, kSpare, kStages };
  struct Entry {
    ObjectId id;
    IdLink<Entry> link;
    Entry* next = this;  // in the ring of its stage
    Entry* previous = this;
    Located located;
    Located snapshot;  // what came of the present one
    Stage stage = kSpare;
    bool in_snapshot = false;
    bool told = false;      // the owner knows `located`
    bool counted = false;   // the directory counts it as ours, over this connection
    bool answered = false;  // and has said all that it knows
    bool outdated = false;
    bool is_owed = false;       // no snapshot has come since the last question was sent
    bool may_be_early = false;  // so the next one may answer the question before that
  };

  // Null: not subscribed.
  Entry* find(const ObjectId& id) const {
    Entry* const entry = index_.find(id);
    return entry == nullptr || entry->stage == kLeaving ? nullptr : entry;
  }
  // REQUIRES: the stage has an entry.
  Entry& first(Stage stage) const { return *heads_[stage].next; }
  void move_before(Entry& entry, Stage to, Entry& place);
  void move(Entry& entry, Stage to) { move_before(entry, to, heads_[to]); }
  Entry& take_spare();
  void release(Entry& entry);
  void note_snapshot(Entry& entry, const LocationChange& last);
  bool apply_snapshot(Entry& entry, const LocationChange& change);
  static bool apply_one(Entry& entry, const LocationChange& change);

  const size_t told_max_;
  size_t told_ = 0;  // what the directory counts as ours
  std::deque<Entry> entries_;
  std::array<Entry, kStages> heads_;  // of the rings; they stand for no id
  std::array<size_t, kStages> sizes_{};
  IdTable<Entry> index_;  // all but the spare ones
  Batch batch_;
  bool connected_ = false;
};

}  // namespace obj::directory
