// SPDX-License-Identifier: Apache-2.0
// directory/server/table/holdings.hh -- what is known of all objects, and who is told when it
// changes.
//
// The rules: "Object records" in docs/internals/directory.md. Which node may report when is decided
// above, in DirectoryState.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "base/result.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"
#include "directory/server/broadcasts.hh"
#include "directory/server/members.hh"
#include "directory/server/table/copies.hh"
#include "directory/server/table/node_registry.hh"
#include "directory/server/table/object_map.hh"
#include "directory/server/table/object_observer.hh"
#include "directory/server/table/spare_copies.hh"
#include "directory/server/table/subscriptions.hh"
#include "directory/server/table/tenures.hh"
#include "directory/server/table/turns.hh"
#include "directory/server/writes/removals.hh"

namespace obj::directory {

// Who reports; or whose records on shared storage are reported.
struct Holder {
  NodeId node;
  TenureNumber tenure;
  uint64_t arena_bytes;
  bool is_writer = false;
};

// Lifetime: the references must outlive it.  Threads: the reactor thread.
// Limits:   copies of new objects are refused once there are `objects_max`. Subscriptions to ids
//           that are not known come on top; they are limited per subscriber.
class Holdings {
 public:
  Holdings(uint64_t seed, uint32_t objects_max, uint32_t subscriptions_per_peer_max,
           uint32_t chunk_bytes, const NodeRegistry& nodes, Members& members,
           const Removals& removals, DirectoryListener& listener);

  Tenures& tenures() { return tenures_; }
  const Tenures& tenures() const { return tenures_; }
  // All its copies vanish from answers now; subscribers hear of it in sweep().
  void retire(TenureNumber tenure);

  // The node names its records on shared storage anew, together with its copies. What it has not
  // named at the end vanishes.
  void begin_inventory(NodeId writer) { writers_.begin_inventory(writer); }
  void end_inventory(NodeId writer);
  // Orders are under way to it, or were lost.
  bool owes_orders(const NodeEntry& node) const {
    return tenures_.ordered(node.tenure) > 0 || writers_.owes_frees(node.info.node.node);
  }

  // The reports change one object each, in order. Stops after a report when `work_max` changes have
  // been told; returns how many reports were handled. It counts the refused ones.
  size_t apply(const Holder& holder, std::span<const CopyReport> reports, uint32_t work_max,
               uint32_t& refused) {
    work_ = 0;
    size_t done = 0;
    while (done < reports.size() && work_ < work_max) {
      const auto group = reports.subspan(done, std::min(kGroup, reports.size() - done));
      prefetch(group);
      for (size_t i = 0; i < group.size() && work_ < work_max; i++) {
        if (apply_one(holder, group[i], hashes_[i]) == Outcome::kRefused) refused++;
        done++;
      }
    }
    return done;
  }

  // answers[i] for ids[i]. REQUIRES: answers.size() >= ids.size().
  void lookup(std::span<const ObjectId> ids, std::span<Answer> answers);

  // The copies that a subscriber would hear of; none if the id is unknown.
  Located describe(const ObjectId& id);
  // The same for a listing, in which a put stays until its removal has ended.
  Located describe_listed(const ObjectId& id);
  // A new leader's table may show copies that were revoked. False: no holder has told it otherwise.
  bool is_vouched_for(const Located& located) const {
    return rebuild_ != Rebuild::kAnyId || !is_leading_ || located.copies.empty() ||
           std::ranges::any_of(located.copies, std::bind_front(&Holdings::vouches, this));
  }
  // Appends the ids of up to `count_max` table entries from `cursor` on, which is 0 at first.
  // Returns the next cursor, or 0 at the end. An id that stays all the while is listed once.
  uint32_t list(uint32_t cursor, uint32_t count_max, std::vector<ObjectId>& ids) const;
  void add_observer(ObjectObserver& observer) { observers_.push_back(&observer); }
  // It also hears of objects without attributes. Null: nobody does.
  void observe_plain_objects(ObjectObserver* observer) { plain_observer_ = observer; }
  // It is asked to hold puts back only while plain objects are observed.
  void set_missing_puts(MissingPuts& missing) { missing_ = &missing; }
  // Shows a put that was held back, if it no longer is.
  void choose_put(const ObjectId& id);
  template <class Tell>
  void for_each_subscriber(const ObjectId& id, Tell&& tell) const {
    const uint32_t number = objects_.find(id, objects_.hash_of(id));
    if (number != 0) subscriptions_.for_each(objects_[number], tell);
  }

  // Snapshots now, or, while it is being rebuilt, what is known and the snapshot later.
  // kLimit: too many subscriptions; the ids before that one are subscribed.
  Result<void> subscribe(PeerId peer, std::span<const ObjectId> ids);
  void unsubscribe(PeerId peer, std::span<const ObjectId> ids);
  // Call it when the node's connection ends, before drop_peer().
  void note_subscriptions(NodeId node, PeerId peer);
  void drop_peer(PeerId peer) {
    subscriptions_.drop_peer(peer);
    broadcasts_.on_peer_gone(peer);
  }
  Broadcasts& broadcasts() { return broadcasts_; }

  // Hides the copies that the tombstone covers, and orders their holders to delete them. A dead
  // node's record on shared storage is for `asker` to delete. Returns the number of those copies.
  uint32_t free(const Tombstone& tombstone, std::optional<PeerId> asker);
  // Calls visit(holder, version, copy) for each copy that is not being freed, whether shown or not.
  template <class Visit>
  void for_each_put(const ObjectId& id, Visit&& visit) {
    for_each_copy(id, [&](const ObjectShape& put, const Location& each) {
      visit(each.node.node, put.version, each.copy);
    });
  }
  // Whether matches(holder, version, copy) is true for one of those copies.
  template <class Matches>
  bool has_put(const ObjectId& id, Matches&& matches) {
    bool is_found = false;
    for_each_put(id, [&](NodeId holder, Version put, const Copy& copy) {
      is_found = is_found || matches(holder, put, copy);
    });
    return is_found;
  }
  bool has_put(const ObjectId& id) {
    return has_put(id, [](NodeId, Version, const Copy&) { return true; });
  }
  // As for_each_put(), with visit(shape, location).
  template <class Visit>
  void for_each_copy(const ObjectId& id, Visit&& visit) {
    const uint32_t number = objects_.find(id, objects_.hash_of(id));
    if (number == 0) return;
    settle(objects_[number]);
    copies_.for_each(objects_[number], [&](const CopyEntry& entry, const ObjectShape& shape) {
      if (!entry.freeing()) visit(shape, location(entry));
    });
    for (const auto& spare : spares_.of(objects_[number])) {
      visit(objects_[number].shape(), location(spare.entry));
    }
    erase_if_unused(number);
  }

  // `listener` hears of each id that gets a second put. It must not use the table.
  void set_on_rivals(std::function<void(const ObjectId&)> listener) {
    on_rivals_ = std::move(listener);
  }
  // `tell` must make the holder stop serving the put. It must not use the table either.
  void set_on_give_way(std::function<void(NodeId holder, const PutName&)> tell) {
    on_give_way_ = std::move(tell);
  }
  // Makes each copy of a put give way that a newer one hides.
  void make_hidden_give_way(const ObjectId& id);
  // A put that a present member has keeps its name, also against a newer one. True at first.
  void set_prefers_present(bool prefers) { prefers_present_ = prefers; }

  Turns& turns() { return turns_; }
  const Turns& turns() const { return turns_; }
  // It takes the place of a turn that the id has. If it removes puts, subscribers hear nothing
  // more.
  void begin_turn(const ObjectId& id, Turns::Turn turn, uint64_t now_ns);
  // Subscribers that have missed anything get their snapshot. REQUIRES: the id has a turn.
  void end_turn(const ObjectId& id);
  // For the puts of all open turns, and one more.
  bool has_room() const { return objects() + turns_.size() < objects_max_; }

  // The owner of a put of the id that `access` may not change; kNoUser if there is none.
  UserId foreign_owner(const ObjectId& id, const Access& access);

  // Only the writer may remove its records on shared storage.
  bool guards_records(NodeId writer) const {
    return is_alive(writer) && !nodes_.find(writer)->is_suspended;
  }

  // Only the leader promotes copies. True at first.
  void set_leading(bool is_leading);
  // Of which ids there may be copies that nobody has told of yet.
  enum class Rebuild : uint8_t {
    kNone,
    kKnownIds,  // those that a returning member held
    kAnyId,
  };
  // kAnyId at first. When it gets less, the snapshots and promotions that were put off are due, and
  // done by sweep().
  void set_rebuild(Rebuild rebuild);
  // A node has yet to report its copies, and one of them may be of this id. A standby does not
  // know who may have made a put.
  // REQUIRES: describe() or a like call has just looked at the id.
  bool may_miss(const ObjectId& id) const {
    return !is_leading_ ||
           (rebuilding() && (rebuild_ == Rebuild::kAnyId || is_held_by_returning(id)));
  }
  // The same for any id.
  bool may_miss_any() const;

  // Up to about `work_max` records cleaned or subscribers told. Returns the work done; 0: there is
  // nothing to do, or not before an heir has followed its orders.
  uint32_t sweep(uint32_t work_max);
  // Orders to keep copies as primaries that one node may have before it. A dead node leaves
  // millions behind, and a peer with 16 MiB unread is hung up on; this is an eighth of that.
  static constexpr uint32_t kPromotionsMax = 1 << 16;

  void set_objects_max(uint32_t objects_max) { objects_max_ = objects_max; }
  uint32_t objects() const { return objects_.size(); }
  uint32_t subscriptions() const { return subscriptions_.size(); }
  uint32_t snapshots_owed() const { return subscriptions_.snapshots_owed(); }
  // Memory, as computed.
  uint64_t bytes() const {
    return objects_.bytes() + copies_.bytes() + spares_.bytes() + subscriptions_.bytes();
  }

 private:
  enum class Outcome : uint8_t {
    kTaken,
    kHidden,   // kept, but shown to nobody: it is deleted, or another put has the name
    kRefused,  // cannot be true (beyond the arena, sizes that disagree), or no room
  };

  // As many cache misses as a core keeps in flight a few times over, and small in the first cache.
  static constexpr size_t kGroup = 64;

  static const ObjectId& id_of(const ObjectId& id) { return id; }
  static const ObjectId& id_of(const CopyReport& report) { return report.id; }
  // Fills hashes_ and has the records on their way into the cache.
  template <class Item>
  void prefetch(std::span<const Item> group) {
    for (size_t i = 0; i < group.size(); i++) {
      hashes_[i] = objects_.hash_of(id_of(group[i]));
      objects_.prefetch_index(hashes_[i]);
    }
    for (size_t i = 0; i < group.size(); i++) objects_.prefetch_record(hashes_[i]);
  }
  Outcome apply_one(const Holder& holder, const CopyReport& report, uint64_t hash);
  Outcome hold(const Holder& holder, const CopyReport& report, uint64_t hash);
  bool confirms(const CopyReport& report, uint64_t hash);
  bool hold_spare(const Holder& holder, const CopyReport& report, ObjectRecord& record);
  Outcome hold_inherited(const Holder& holder, const CopyReport& report, ObjectRecord& record,
                         Copies::Position own);
  Outcome hold_in(const Holder& holder, const CopyReport& report, ObjectRecord& record);
  Outcome hold_same(const Holder& holder, const CopyReport& report, ObjectRecord& record,
                    Copies::Position own);
  Outcome hold_new(const Holder& holder, const CopyReport& report, ObjectRecord& record,
                   bool was_freed);
  bool must_give_way(const Holder& holder, const CopyReport& report, ObjectRecord& record);
  void remove(const Holder& holder, const CopyReport& report, uint64_t hash);

  // In whose name a report counts. Nothing: it does not.
  std::optional<Holder> speaker(const Holder& holder, const CopyReport& report);
  bool is_alive(NodeId node) const {
    const NodeEntry* const entry = nodes_.find(node);
    return entry != nullptr && entry->stage != NodeStage::kDead;
  }

  bool rebuilding() const { return rebuild_ != Rebuild::kNone; }
  bool knows_all_of(const ObjectId& id) const {
    return !may_miss(id) && turns_.find(id) == nullptr;
  }
  bool vouches(const Location& copy) const;
  bool is_vouched_for(ObjectRecord& record);
  void tell(PeerId subscriber, const LocationChange& change) {
    if (!turns_.is_removing(change.id)) listener_.on_change(subscriber, change);
  }
  bool is_held_by_returning(const ObjectId& id) const;
  void drop_spare(const ObjectRecord& record, NodeId node);
  void list_one_spare(ObjectRecord& record, Copies::Position leaving);
  void list_all_spares(ObjectRecord& record);
  void note_held(const ObjectId& id, const CopyEntry& entry, const ObjectShape& shape);
  Copies::Position own_copy(const ObjectRecord& record, const Holder& holder) const;
  void replace(CopyEntry& entry, const CopyEntry& by);
  void erase_copy(ObjectRecord& record, Copies::Position position,
                  ChangeCause cause = ChangeCause::kReport);
  void erase_dead_copy(ObjectRecord& record, Copies::Position position);
  void settle(ObjectRecord& record);
  void erase_if_unused(uint32_t number);
  void mark(CopyEntry& entry, uint64_t flag);
  void promote_one(ObjectRecord& record);
  void order_promotion(const ObjectRecord& record, const CopyEntry& entry);
  void order_free(const ObjectRecord& record, const CopyEntry& entry, const ObjectShape& shape,
                  std::optional<PeerId> asker);

  void choose_put(ObjectRecord& record);
  void tell_outranked(ObjectRecord& record, const Located& put);
  bool would_uncover(ObjectRecord& record, Copies::Position position);
  bool postpone_removals(ObjectRecord& record);
  void tell_postponed(ObjectRecord& record);

  void answer(const ObjectId& id, uint32_t number, Answer& answer);
  void show_copies(ObjectRecord& record, Answer& answer);
  Result<void> subscribe_one(PeerId peer, const ObjectId& id);
  void give_snapshot(uint32_t watch, bool complete);
  void tell_copies(PeerId peer, ObjectRecord& record, bool complete);

  bool start_broadcast(ObjectRecord& record);
  bool start_tree(ObjectRecord& record, size_t subscribers_min);
  bool joins_broadcast(PeerId peer, ObjectRecord& record);
  void leave_broadcast(PeerId peer, ObjectRecord& record);
  bool tell_broadcast(ObjectRecord& record, const LocationChange& change);
  void tell_copies_to_all(ObjectRecord& record);

  Location location(const CopyEntry& entry) const {
    return {tenures_.node(entry.tenure), entry.copy()};
  }
  void tell_hidden(const ObjectId& id, const ObjectShape& shape, const Location& copy);
  void tell_all(ObjectRecord& record, ChangeKind kind, const ObjectShape& shape,
                const Location& location, ChangeCause cause = ChangeCause::kReport);

  bool is_heir_busy() const {
    return tenures_.is_live(heir_) && tenures_.peer(heir_) &&
           tenures_.promoting(heir_) >= kPromotionsMax;
  }
  uint32_t sweep_watches(uint32_t work_max);
  uint32_t sweep_records(uint32_t work_max);
  uint32_t reap_watches(uint32_t work_max);

  const NodeRegistry& nodes_;
  Members& members_;
  const Removals& removals_;
  DirectoryListener& listener_;
  uint32_t objects_max_;
  Tenures tenures_;
  Writers writers_{tenures_};
  ObjectMap objects_;
  Copies copies_;
  SpareCopies spares_;
  Subscriptions subscriptions_;
  Broadcasts broadcasts_;
  Turns turns_;
  std::vector<ObjectObserver*> observers_;
  ObjectObserver* plain_observer_ = nullptr;
  MissingPuts* missing_ = nullptr;
  std::function<void(const ObjectId&)> on_rivals_;           // may be empty
  std::function<void(NodeId, const PutName&)> on_give_way_;  // the same

  Rebuild rebuild_ = Rebuild::kAnyId;
  bool is_leading_ = true;
  bool prefers_present_ = true;
  bool lacks_primaries_ = false;   // puts without one were seen meanwhile
  TenureNumber heir_ = kNoTenure;  // of the last promotion

  // While one put gives way to another: see postpone_removals().
  bool is_postponing_ = false;
  std::vector<LocationChange> postponed_;

  uint32_t work_ = 0;      // changes told and reports handled since apply() or sweep() began
  uint32_t rotation_ = 0;  // which of many copies the next answer shows

  // The sweeps go round from where they are, this many steps more.
  uint32_t next_watch_ = 1;
  uint32_t watches_to_sweep_ = 0;
  uint32_t next_record_ = 1;
  uint32_t records_to_sweep_ = 0;

  std::array<uint64_t, kGroup> hashes_;  // of the group being handled
};

}  // namespace obj::directory
