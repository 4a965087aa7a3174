// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/delete_coordinator.hh"

#include <algorithm>
#include <set>
#include <variant>

#include "base/fields.hh"

namespace obj::directory {
namespace {

using DeleteOutcome = deletes::Answer::Outcome;

// Returns false if the item was in the list already.
template <class Value>
bool add_once(std::vector<Value>& values, const Value& value) {
  if (std::ranges::find(values, value) != values.end()) return false;
  values.push_back(value);
  return true;
}

// The deleting node has removed this put itself, for good.
bool has_removed(const deletes::OwnCopy& own, const Tombstone& tombstone) {
  return own.put != 0 && !own.may_return && tombstone.from == own.put &&
         tombstone.covers(own.put, own.origin);
}

}  // namespace

// The table may be that of a standby, which has not heard of what absent members owe.
void DeleteCoordinator::on_epoch() {
  open_.clear();
  open_of_.clear();
  latest_.clear();
  freed_.clear();
  arrived_.clear();
  flushing_.clear();
  repeating_.clear();
  held_up_.clear();
  ending_.clear();
  is_behind_ = false;
  for (const auto& [member, owed] : state_.removals().owed()) {
    for (const auto& [key, debt] : owed) {
      const Tombstone& tombstone = debt.tombstone;
      if (tombstone.is_staged) continue;
      const ObjectId id = key.first;
      std::vector<Tombstone> puts;
      state_.holdings().for_each_copy(id, [&](const ObjectShape& put, const Location& each) {
        if (state_.removals().covers(each.node.node, each.copy.state == CopyState::kShared, id,
                                     put)) {
          add_once(puts, Tombstone::of_put(id, put.version, put.origin));
        }
      });
      for (const Tombstone& put : puts) state_.delete_up_to(put);
      state_.tell_of_delete(tombstone);
    }
  }
}

DeleteCoordinator::Delete* DeleteCoordinator::find(uint64_t number) {
  const auto found = open_.find(number);
  return found == open_.end() ? nullptr : &found->second;
}

// ---- messages -----------------------------------------------------------------------------------

bool DeleteCoordinator::on_message(NodeId from, std::span<const std::byte> message) {
  const auto batch = decode_batch<deletes::ToLeader>(message);
  if (!batch || queues_.find(from) == nullptr) return batch.has_value();
  return std::ranges::all_of(*batch, [&](const deletes::ToLeader& each) {
    const auto take_one = [&](const auto& one) { return take(from, one); };
    return std::visit([&](const auto& decoded) { return deletes::unpack(decoded, take_one); },
                      each);
  });
}

bool DeleteCoordinator::take(NodeId from, const deletes::Request& request) {
  size_t& count = open_of_[from];
  if (count >= deletes::kRequestsMax) return false;
  count++;
  add({.asker = from, .request = request});
  // Its withdrawal follows, and is no loss.
  if (request.own.put != 0) state_.tell_of_delete(open_.at(last_number_).own());
  return true;
}

bool DeleteCoordinator::take(NodeId from, const deletes::ReplaceEnded& ended) {
  if (!take(from, ended.request)) return false;
  Delete& open = open_.at(last_number_);
  open.replace = ended.replace;
  open.has_replicas = ended.has_replicas;
  // The end of its scope may have freed the new put, and no comparison may rest on an older one.
  if (!std::exchange(open.is_in_freed, true)) freed_[open.request.id]++;
  return true;
}

void DeleteCoordinator::remove_older(const PutName& put) {
  add({.request = {.id = put.id, .called = put.version - 1, .expires = VersionClock::kObservedMax},
       .replace = {.put = put},
       .has_replicas = true});
}

void DeleteCoordinator::add(Delete open) {
  open.number = ++last_number_;
  open.is_in_freed = open.request.own.put != 0;
  if (open.is_in_freed) freed_[open.request.id]++;
  open_.try_emplace(last_number_, std::move(open));
  arrived_.push_back(last_number_);
  is_behind_ = true;
}

bool DeleteCoordinator::take(NodeId from, const deletes::Applied& applied) {
  if (applied.count > queues_.find(from)->sent) return false;
  for (uint32_t i = 0; i < applied.count; i++) {
    const OrderQueues::Item item = queues_.take_applied(from);
    if (applied.is_durable) {
      members_.settle(from, item.owed.version != 0 ? item.owed : item.order.tombstone);
    }
    // Its cursor in the shared log is about to go.
    if (!applied.is_durable && item.owed.version != 0) members_.owe(from, item.owed);
    Delete* const open = find(item.waiter);
    if (open == nullptr) continue;
    if (!applied.is_durable) owe(*open, from);
    if (--open->awaited == 0) ending_.push_back(open->number);
  }
  return true;
}

// A late report gets an order even if the node has had one.
void DeleteCoordinator::on_order(NodeId node, const FreeOrder& order) {
  const auto latest = latest_.find(order.tombstone.id);
  if (latest == latest_.end()) {
    if (queues_.find(node) != nullptr) queues_.add(node, {order});
  } else if (is_removing_) {
    give_order(open_.at(latest->second), node, order);
  } else {
    // Each delete waits for the earlier ones, so the first that removes this put must wait too.
    Delete& last = open_.at(latest->second);
    Delete* first = nullptr;
    const auto is_it = [&](const Tombstone& put) { return put.covers(order.tombstone.version); };
    for (Delete* each = find(last.earlier); each != nullptr; each = find(each->earlier)) {
      if (std::ranges::any_of(each->puts, is_it)) first = each;
    }
    if (first != nullptr) queue_order(*first, node, order);
    queue_order(last, node, order);
  }
}

// The node repeats its requests.
void DeleteCoordinator::on_unlinked(NodeId node, const std::deque<OrderQueues::Item>& unapplied) {
  for (const OrderQueues::Item& item : unapplied) {
    Delete* const open = find(item.waiter);
    if (open == nullptr) continue;
    owe(*open, node);
    open->awaited--;
    open->orders.clear();  // a node that has had its order may be pulling from this one again
    repeat(*open);
  }
  if (open_of_.erase(node) == 0) return;
  for (auto each = open_.begin(); each != open_.end();) {
    Delete& open = each++->second;
    if (open.asker != node) continue;
    open.asker = kNoNode;
    if (open.is_ordered) continue;
    // The table has lost the put that the node has removed, whose record may yet return.
    const deletes::OwnCopy& own = open.request.own;
    if (own.put != 0 && own.may_return) {
      state_.members().note_held(node, open.request.id,
                                 Members::Held{own.put, kNoUser, own.origin});
    }
    forget(open);
  }
}

// ---- deciding -----------------------------------------------------------------------------------

// A put or removal of a folder may have left its mark on a node that the store does not link with
// that folder yet. If that node and the leader died after a file had gone, nothing would tell the
// next leader that the folder is incomplete.
bool DeleteCoordinator::may_decide() {
  return members_.may_delete() &&
         state_.decisions().is_stored_or_failing(members_.folders().last_addition());
}

void DeleteCoordinator::step(uint64_t /*now_ns*/) {
  is_behind_ = false;
  if (open_.empty()) return;
  const bool has_work =
      !arrived_.empty() || !flushing_.empty() || !repeating_.empty() || !held_up_.empty();
  if (has_work && may_decide()) {
    for (const uint64_t number : std::exchange(repeating_, {})) {
      Delete& open = open_.at(number);
      open.is_repeating = false;
      remove_puts(open);
    }
    for (const uint64_t number : std::exchange(held_up_, {})) {
      if (Delete* const open = find(number)) decide(*open);
    }
    size_t count = 0;
    for (; !flushing_.empty() && count < kSlice; count++, flushing_.pop_front()) {
      Delete* const open = find(flushing_.front());
      if (open == nullptr) continue;
      if (open->round == 0) open->round = members_.flush(open->request.id);
      if (open->round == 0 || !members_.is_flushed(open->round)) break;
      decide(*open);
    }
    for (; !arrived_.empty() && count < kSlice; count++, arrived_.pop_front()) {
      if (Delete* const open = find(arrived_.front())) start(*open);
    }
    is_behind_ = count == kSlice;
  }
  // In the order of arrival, since one may wait for an earlier one.
  std::ranges::sort(ending_);
  std::erase_if(ending_, [this](uint64_t number) {
    Delete* const open = find(number);
    return open == nullptr || open->awaited > 0 || open->is_repeating || end(*open);
  });
}

void DeleteCoordinator::leave_freed(Delete& open) {
  if (!std::exchange(open.is_in_freed, false)) return;
  if (--freed_.at(open.request.id) == 0) extract(freed_, open.request.id);
}

void DeleteCoordinator::start(Delete& open) {
  if (is_known(open)) return decide(open);
  open.round = members_.flush(open.request.id);
  flushing_.push_back(open.number);
}

// A pulled copy may be reported before the put itself. A replace has had its flush with its claim.
bool DeleteCoordinator::is_known(const Delete& open) {
  const deletes::Request& request = open.request;
  return request.called == 0 || request.own.is_primary || open.replace.put.version != 0 ||
         state_.has_reported_put(request.id, open.asker);
}

bool DeleteCoordinator::is_unfinished(const ObjectId& id) const {
  // Its node has withdrawn its copy, so the id looks free while the delete waits.
  if (freed_.contains(id)) return true;
  return latest_.contains(id) || (state_.decisions().is_failing() && state_.removals().is_owed(id));
}

UserId DeleteCoordinator::foreign_owner(const ObjectId& id, const Access& access) {
  if (access.may_administer()) return kNoUser;
  const MissingObjects::Entry* const missing = missing_->find(id);
  if (missing != nullptr && !access.may_change(missing->attributes->owner))
    return missing->attributes->owner;
  if (const UserId owner = state_.holdings().foreign_owner(id, access); owner != kNoUser)
    return owner;
  for (const auto& [node, held] : state_.members().silent_holders(id)) {
    if (!access.may_change(held.owner)) return held.owner;
  }
  return kNoUser;
}

// The delete would reach whatever a member holds that has never reported to this leader.
bool DeleteCoordinator::is_blind(const deletes::Request& request) {
  if (request.own.deleter.may_administer() || request.own.put != 0) return false;
  const bool is_missing = missing_->find(request.id) != nullptr;
  if (state_.holdings().has_put(request.id) || is_missing) return false;
  const Members& members = state_.members();
  return std::ranges::any_of(members.unreported(), [&](NodeId node) {
    return members.holds_unknown(node) && !members.find(node)->record.is_written_off;
  });
}

void DeleteCoordinator::decide(Delete& open) {
  const deletes::Request& request = open.request;
  if (state_.clock().now() >= request.expires) return answer(open, DeleteOutcome::kExpired);
  if (members_.is_minority()) return answer(open, DeleteOutcome::kMinority);
  const bool is_delete = request.called != 0 && open.replace.put.version == 0;
  open.silent = members_.silent_holders(request.id);
  for (const NodeId node : open.silent) add_once(open.outwaited, node);
  // Reads go on while a delete waits. A replace is published already, so its old copies must go.
  if (hooks_.holds_up(request.id, is_delete) || (is_delete && !open.silent.empty()))
    return held_up_.push_back(open.number);
  leave_freed(open);
  open.refused_for = foreign_owner(request.id, request.own.deleter);
  if (open.refused_for == kNoUser && is_delete && is_blind(request))
    open.refused_for = deletes::kUnknownOwner;
  if (open.refused_for != kNoUser) {
    if (request.own.put == 0) return answer(open, DeleteOutcome::kDone);
    open.request.called = 0;  // the node has removed its own put, whose copies must follow
  }
  open.is_ordered = true;
  members_.note_delete();
  open.earlier = std::exchange(latest_[request.id], open.number);

  // A replace follows its report, so a writer that still shows the old put has fetched it again.
  // This walk also notes what silent nodes held.
  Version later = 0;
  state_.holdings().for_each_put(request.id, [&](NodeId holder, Version put, const Copy& copy) {
    if (holder != open.asker) return;
    if (open.replace.put.version != 0 && put == request.own.put) open.request.own.may_return = true;
    if (put > request.called && put != request.own.put && copy.role == CopyRole::kPrimary)
      later = put;
  });
  name_puts(open, later);
  reach_unsynced_members(open);
  for (const Tombstone& put : open.puts) state_.removals().remember(put, kNoNode, state_.now_ns());
  if (open.all.version != 0) {
    state_.removals().remember(open.all_for(kNoNode), open.asker, state_.now_ns());
    state_.tell_of_delete(open.all);
  }
  if (request.own.may_return && request.own.put != 0) {
    open.holdings.push_back({open.asker, open.own()});
    give_order(open, open.asker, {.tombstone = open.own()});
  }
  // The table may have lost the put that they are pulling, since its holders have published.
  if (open.has_replicas && open.all.version != 0) {
    for (const NodeId node : state_.subscribers_of(request.id)) give_order(open, node, {open.all});
  }
  for (const NodeId node : hooks_.fetchers(request.id)) {
    for (const Tombstone& put : open.puts) {
      give_order(open, node, {.tombstone = put});
      open.fetches.push_back({node, put});
    }
  }
  remove_puts(open);
  hooks_.on_decided(open.all.version != 0 ? open.all : open.own(), is_delete);
  // That includes what an earlier delete has failed to store.
  if (state_.removals().is_owed(request.id)) {
    open.change = std::max(open.change, state_.removals().last_change());
  }
}

// A put may have succeeded only because of the request's first try.
bool DeleteCoordinator::has_later_grant(const deletes::Request& request) {
  const Version called = std::max(request.called, request.own.put);
  const auto is_later = [&](NodeId, Version put, const Copy&) { return put > called; };
  return state_.holdings().has_put(request.id, is_later) ||
         std::ranges::any_of(state_.members().silent_holders(request.id),
                             [&](const auto& each) { return each.second.put > called; });
}

// Such a member keeps a put that is newer than a repeat's call. Clocks differ, so that put may yet
// have returned before the call.
bool DeleteCoordinator::has_unseen_writer(const Delete& open) const {
  return std::ranges::any_of(state_.members().unreported(), [&](NodeId node) {
    return members_.may_return(node) || std::ranges::count(open.outwaited, node) != 0;
  });
}

// `later` is a put that the asker has made since its call, or 0.
void DeleteCoordinator::name_puts(Delete& open, Version later) {
  const deletes::Request& request = open.request;
  if (request.own.put != 0) open.puts.push_back(open.own());
  if (request.called == 0) return;
  open.is_overtaken = request.is_repeat && has_later_grant(request);
  if (open.is_bounded()) {
    open.all = {.id = request.id, .version = request.called};
  } else {
    open.all = {.id = request.id, .version = state_.clock().stamp()};
    // A client may put the id again without waiting for its delete.
    open.all.spared = later;
  }
  state_.holdings().for_each_copy(
      request.id, [&](const ObjectShape& shape, const Location& /*location*/) {
        const Tombstone put = Tombstone::of_put(request.id, shape.version, shape.origin);
        if (!open.spares(put)) add_once(open.puts, put);
      });
}

// The table does not show all that these members hold.
void DeleteCoordinator::reach_unsynced_members(Delete& open) {
  const ObjectId& id = open.request.id;
  Members& members = state_.members();
  const std::set<NodeId> unsynced = members.concerned_by(id);
  for (const NodeId node : unsynced) {
    const std::optional<Members::Held> held = members.take_held(node, id);
    if (!held) continue;
    if (held->put == 0 && open.all.version != 0) {
      open.may_hold.push_back(node);
      continue;
    }
    const Tombstone put = Tombstone::of_put(id, held->put, held->origin);
    if (held->put == 0 || open.spares(put)) {
      members.note_held(node, id, *held);
      continue;
    }
    add_once(open.puts, put);
    add_once(open.holdings, {node, put});
  }
  for (const NodeId node : unsynced) {
    for (const Tombstone& put : open.puts) give_order(open, node, {.tombstone = put});
    const Tombstone all = open.all_for(node);
    if (all.version != 0) give_order(open, node, {.tombstone = all});
    if (!members.find(node)->is_awaited()) owe(open, node);
  }
  const Tombstone for_others = open.all.version != 0 ? open.all_for(kNoNode) : open.own();
  open.change = std::max(open.change, members_.owe_unreported(for_others));
}

// Orders the holders and the subscribers. Repeating it reaches those that have shown up since.
void DeleteCoordinator::remove_puts(Delete& open) {
  const ObjectId& id = open.request.id;
  bool must_wait = false;
  std::vector<Holding> found;
  state_.holdings().for_each_copy(id, [&](const ObjectShape& shape, const Location& location) {
    const auto covers = [&](const Tombstone& put) {
      return put.covers(shape.version, shape.origin);
    };
    if (std::ranges::none_of(open.puts, covers)) return;
    const NodeId holder = location.node.node;
    const bool is_record = location.copy.state == CopyState::kShared;
    // Others may remove a writer's record only when its lease has ended.
    must_wait = must_wait ||
                (is_record && state_.holdings().guards_records(holder) && !state_.peer_of(holder));
    if (holder != open.asker || !covers(open.own())) {
      found.push_back({holder, Tombstone::of_put(id, shape.version, shape.origin)});
    }
  });
  if (must_wait) return repeat(open);
  for (const Holding& each : found) {
    if (!add_once(open.holdings, each)) continue;
    give_order(open, each.node, {.tombstone = each.put});
    const Members::Entry* const entry = state_.members().find(each.node);
    if (entry != nullptr && !entry->is_awaited()) owe(open, each.node);
  }
  is_removing_ = true;
  for (const Tombstone& put : open.puts) state_.delete_up_to(put, state_.peer_of(open.asker));
  is_removing_ = false;
  if (open.awaited == 0) ending_.push_back(open.number);
}

void DeleteCoordinator::give_order(Delete& open, NodeId node, const FreeOrder& order) {
  const Members::Entry* const entry = state_.members().find(node);
  if (entry == nullptr || !entry->is_linked()) return;
  const bool is_done = node == open.asker && order.writer == kNoNode &&
                       has_removed(open.request.own, order.tombstone);
  if (!is_done && add_once(open.orders, {node, order})) queue_order(open, node, order);
}

void DeleteCoordinator::queue_order(Delete& open, NodeId node, const FreeOrder& order) {
  const Members::Entry* const entry = state_.members().find(node);
  if (entry == nullptr || !entry->is_linked()) return;
  queues_.add(node, {order, entry->is_awaited() ? open.number : 0, open.replace});
  if (entry->is_awaited()) open.awaited++;
}

// Stores what the member may hold. It has not applied the orders, or not durably.
void DeleteCoordinator::owe(Delete& open, NodeId node) {
  const Members::Entry* const entry = state_.members().find(node);
  if (entry == nullptr) return;
  add_once(open.silent, node);
  const auto store = [&](const Tombstone& tombstone) {
    // The asker gets no order for it, so nothing would settle it.
    if (node == open.asker && has_removed(open.request.own, tombstone)) return;
    open.change = std::max(open.change, members_.owe(node, tombstone));
  };
  for (const auto* const known : {&open.holdings, &open.fetches}) {
    for (const Holding& each : *known) {
      if (each.node == node) store(each.put);
    }
  }
  if (entry->are_copies_known && std::ranges::count(open.may_hold, node) == 0) return;
  const Tombstone all = open.all_for(node);
  store(all.version != 0 ? all : open.own());
}

void DeleteCoordinator::supersede(const PutName& winner) {
  for (const auto& [node, held] : state_.members().silent_holders(winner.id)) {
    if (held.put == 0 || held.put >= winner.version) continue;
    state_.members().take_held(node, winner.id);
    const Tombstone lost = Tombstone::of_put(winner.id, held.put, held.origin);
    members_.note_delete();
    // Absent members may have read it from this one.
    state_.removals().remember(lost, kNoNode, state_.now_ns());
    members_.owe_and_order(node, lost);
  }
}

// ---- ending -------------------------------------------------------------------------------------

void DeleteCoordinator::repeat(Delete& open) {
  if (!std::exchange(open.is_repeating, true)) repeating_.push_back(open.number);
}

// Returns false if the delete cannot end yet.
bool DeleteCoordinator::end(Delete& open) {
  std::erase_if(open.silent, [this](NodeId node) { return !members_.is_silent(node); });
  if (open_.contains(open.earlier) || !open.silent.empty()) return false;
  const Decisions& decisions = state_.decisions();
  if (!decisions.is_stored_or_failing(std::max(open.change, members_.absence_change())))
    return false;
  // A member that has reported since the decision may have a put that the repeat has spared.
  if (open.request.is_repeat && open.request.called != 0 && !open.is_bounded())
    open.is_overtaken = has_later_grant(open.request) || has_unseen_writer(open);
  answer(open, decisions.is_stored(open.change) ? DeleteOutcome::kDone : DeleteOutcome::kNotStored);
  return true;
}

void DeleteCoordinator::answer(Delete& open, DeleteOutcome outcome) {
  if (outcome == DeleteOutcome::kDone && open.refused_for != kNoUser)
    outcome = DeleteOutcome::kNotOwner;
  if (outcome == DeleteOutcome::kDone && open.is_overtaken) outcome = DeleteOutcome::kOvertaken;
  if (open.asker != kNoNode) {
    queues_.answer(open.asker,
                   {open.request.cookie, outcome, state_.clock().now(), open.refused_for});
    open_of_.at(open.asker)--;
  }
  forget(open);
}

void DeleteCoordinator::forget(Delete& open) {
  leave_freed(open);
  const ObjectId id = open.request.id;
  const auto latest = latest_.find(id);
  if (latest != latest_.end() && latest->second == open.number) extract(latest_, id);
  open_.erase(uint64_t{open.number});
}

}  // namespace obj::directory
