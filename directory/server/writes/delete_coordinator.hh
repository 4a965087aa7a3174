// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/delete_coordinator.hh -- runs a cluster delete from its request to its
// answer.
//
//             the id is known, or the members      the holders have applied the orders,
//             have sent their reports              or are absent and the store has what they owe
//   Arrived ---------------------------> Ordered ----------------------------------------> Answered
//                                         ^   |
//                                         '---' a holder falls absent
//
// See docs/internals/deletes.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/delete_messages.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/member_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/table/directory_state.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class DeleteCoordinator : public DirectoryService {
 public:
  DeleteCoordinator(DirectoryState& state, MemberService& members)
      : state_(state), members_(members), queues_(members.queues()) {}

  // What other services have under way with an id.
  struct Hooks {
    // A removal waits while this is true. `is_delete`: it is of all puts.
    std::function<bool(const ObjectId&, bool is_delete)> holds_up;
    std::function<void(const Tombstone&, bool is_delete)> on_decided;
    // The nodes that were told where to fetch the object, and may not have subscribed yet.
    std::function<std::vector<NodeId>(const ObjectId&)> fetchers;
  };

  // Call these two before the first message.
  void set_missing(MissingObjects& missing) { missing_ = &missing; }
  void set_hooks(Hooks hooks) { hooks_ = std::move(hooks); }

  // The table wants the node to carry out this order.
  void on_order(NodeId node, const FreeOrder& order);
  // See MemberService::Events.
  void on_unlinked(NodeId node, const std::deque<OrderQueues::Item>& unapplied);
  // This put has succeeded, so the lost members that have an older one remove that on their return.
  void supersede(const PutName& winner);
  // The table has lost a put that may return: a holder has neither removed it nor owes that.
  bool is_unfinished(const ObjectId& id) const;
  // A put of the id is deleted or replaced on some node, and the table may still show it.
  bool is_undecided(const ObjectId& id) const { return freed_.contains(id); }
  // The owner of a put of the id that this client may not remove; kNoUser: there is none.
  UserId foreign_owner(const ObjectId& id, const Access& access);
  // Removes the puts that are older than this published one, for a writer that has not asked for
  // it.
  void remove_older(const PutName& put);

  // DirectoryService.
  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_epoch() override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override { return is_behind_ ? 0 : kForeverNs; }

 private:
  // Deletes begun in one step: some milliseconds.
  static constexpr size_t kSlice = 4096;

  struct Holding {
    NodeId node;
    Tombstone put;

    friend bool operator==(const Holding&, const Holding&) = default;
  };
  struct Delete {
    [[nodiscard]] bool spares(const Tombstone& put) const {
      if (all.version == 0) return !own().covers(put.version, put.origin);
      return is_bounded() ? put.version > all.version : put.version == all.spared;
    }
    [[nodiscard]] bool is_bounded() const { return replace.put.version != 0 || is_overtaken; }
    // A member may have a later put of its own, or one that built on the first try of a repeat.
    [[nodiscard]] Tombstone all_for(NodeId member) const {
      Tombstone bounded = all;
      if (request.is_repeat || (member == asker && member != kNoNode))
        bounded.version = std::min(all.version, request.called);
      return bounded;
    }
    [[nodiscard]] Tombstone own() const {
      return Tombstone::of_put(request.id, request.own.put, request.own.origin);
    }

    uint64_t number = 0;
    NodeId asker = kNoNode;  // kNoNode: it has disconnected
    deletes::Request request;
    deletes::ReplaceResult replace{};  // of a replace
    bool has_replicas = false;         // the same
    uint64_t round = 0;                // the flush that it waits for; 0: none
    uint64_t earlier = 0;              // a delete of the same id that must end first
    bool is_overtaken = false;         // see deletes::Answer
    bool is_in_freed = false;          // it counts in `freed_`
    bool is_ordered = false;
    std::vector<Tombstone> puts{};
    std::vector<Holding> holdings{};  // to be stored for a holder that does not confirm
    std::vector<Holding> fetches{};   // the same, for replicas and moves that are not reported yet
    std::vector<NodeId> silent{};     // holders whose leases must end first
    std::vector<NodeId> outwaited{};  // the same, before it was ordered
    std::vector<NodeId> may_hold{};   // absent members that may have a put of unknown version
    std::vector<std::pair<NodeId, FreeOrder>> orders{};  // that have been given
    Tombstone all{};     // for members whose copies are not all known; version 0: there is none
    size_t awaited = 0;  // orders
    bool is_repeating = false;     // it is in `repeating_`
    uint64_t change = 0;           // of the store that must be durable
    UserId refused_for = kNoUser;  // an owner whose put stays
  };

  bool take(NodeId from, const deletes::Request& request);
  bool take(NodeId from, const deletes::Applied& applied);
  bool take(NodeId from, const deletes::ReplaceEnded& ended);

  void add(Delete open);
  Delete* find(uint64_t number);
  bool may_decide();
  void leave_freed(Delete& open);
  void start(Delete& open);
  bool is_known(const Delete& open);
  bool is_blind(const deletes::Request& request);
  bool has_later_grant(const deletes::Request& request);
  [[nodiscard]] bool has_unseen_writer(const Delete& open) const;
  void decide(Delete& open);
  void name_puts(Delete& open, Version later);
  void remove_puts(Delete& open);
  void reach_unsynced_members(Delete& open);
  void give_order(Delete& open, NodeId node, const FreeOrder& order);
  void queue_order(Delete& open, NodeId node, const FreeOrder& order);
  void owe(Delete& open, NodeId node);
  void repeat(Delete& open);
  bool end(Delete& open);
  void answer(Delete& open, deletes::Answer::Outcome outcome);
  void forget(Delete& open);

  DirectoryState& state_;
  MemberService& members_;
  OrderQueues& queues_;
  MissingObjects* missing_ = nullptr;

  std::unordered_map<uint64_t, Delete> open_;  // by number
  uint64_t last_number_ = 0;
  std::map<NodeId, size_t> open_of_;                                             // by asker
  FlatMap<ObjectId, uint64_t, SeededIdHash> latest_{0, SeededIdHash::random()};  // that is ordered
  // The deletes that are not decided yet, and whose node has withdrawn its copy.
  FlatMap<ObjectId, uint32_t, SeededIdHash> freed_{0, SeededIdHash::random()};
  std::deque<uint64_t> arrived_;
  std::deque<uint64_t> flushing_;
  std::vector<uint64_t> repeating_;
  Hooks hooks_;
  std::vector<uint64_t> held_up_;
  std::vector<uint64_t> ending_;
  bool is_behind_ = false;
  bool is_removing_ = false;  // the table's orders answer a delete, and not a late report
};

}  // namespace obj::directory
