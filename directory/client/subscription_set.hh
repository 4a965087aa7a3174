// SPDX-License-Identifier: Apache-2.0
// directory/client/subscription_set.hh -- the client's subscriptions, and what it knows through
// them.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <unordered_set>
#include <vector>

#include "base/flat_map.hh"
#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"
#include "directory/client/directory_client_owner.hh"
#include "directory/limits.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

// Turns snapshots and changes into the present state of each id, and says when it really changed,
// whatever was repeated by a new connection or a directory that was started again.
//
// Threads: the reactor thread.
class SubscriptionSet {
 public:
  // `told_max`: as many the directory takes; the others wait until some have left.
  explicit SubscriptionSet(uint64_t hash_seed, size_t told_max = kSubscriptionsMax)
      : told_max_(told_max),
        watched_(16, SeededIdHash{hash_seed}),
        leaving_(16, SeededIdHash{hash_seed}) {}

  // Repeats have no effect.
  void add(const ObjectId& id);
  void remove(const ObjectId& id);
  bool contains(const ObjectId& id) const { return watched_.contains(id); }
  size_t size() const { return watched_.size(); }

  // True: located() is news for the owner.
  [[nodiscard]] bool apply(const LocationChange& change);
  // REQUIRES: contains(id).
  const Located& located(const ObjectId& id) const { return find(id)->located; }
  // The directory has said over this connection that nobody holds it.
  bool is_nowhere(const ObjectId& id) const;

  // ---- what the directory must be told ---------------------------------------------------------
  // A new connection: it knows nothing of us.
  void tell_all_again();
  // The connection is gone.
  void tell_nothing();
  // Somebody waits for what the directory answers: tell it now.
  bool has_urgent() const { return !joining_.empty() && (can_join() || !leaving_.empty()); }
  // Or what it need not tell us any more, which costs little to be told a little longer.
  bool has_untold() const { return has_urgent() || !leaving_.empty(); }
  // take_untold() will be of ids to be unsubscribed.
  bool is_leaving_next() const { return !leaving_.empty() && !can_join(); }
  // The next ids to be told, all to be subscribed or all to be unsubscribed, up to `count_max`.
  // Those to be subscribed come first, unless others must make room.
  // REQUIRES: has_untold().
  struct Batch {
    bool subscribe;
    std::vector<ObjectId> ids;
  };
  Batch take_untold(size_t count_max);

 private:
  struct Watched {
    Located located;
    std::vector<Location> snapshot;  // what came of the present one
    ObjectShape snapshot_shape;
    bool in_snapshot = false;
    bool told = false;      // the owner knows `located`
    bool counted = false;   // the directory counts it as ours, over this connection
    bool asked = false;     // and was asked for what it knows
    bool answered = false;  // and has said it all
  };

  // Null: not subscribed.
  Watched* find(const ObjectId& id) const;
  bool finish_snapshot(Watched& watched);
  static bool apply_one(Watched& watched, const LocationChange& change);
  bool can_join() const;
  bool is_joining(const ObjectId& id) const;
  void forget_withdrawn_wishes();

  const size_t told_max_;
  size_t told_ = 0;  // what the directory counts as ours
  FlatMap<ObjectId, std::unique_ptr<Watched>, SeededIdHash> watched_;
  // To be subscribed, in order. May hold ids that left, or were told meanwhile; never at the front.
  std::deque<ObjectId> joining_;
  std::unordered_set<ObjectId, SeededIdHash> leaving_;  // to be unsubscribed
  bool connected_ = false;
};

}  // namespace obj::directory
