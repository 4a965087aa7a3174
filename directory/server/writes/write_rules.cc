// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/write_rules.hh"

#include <algorithm>

namespace obj::directory {

using writes::Claim;
using writes::Verdict;

Verdict WriteRules::judge(NodeId writer, const Claim& claim, const Located& shown) {
  // A grant carries the leader's clock, so each put is newer than all that went before it.
  if (!state_.members().is_present(writer) || !members_.has_stored_clock() ||
      !state_.holdings().is_vouched_for(shown)) {
    return {.kind = Verdict::Kind::kAwaiting};
  }
  if (std::optional<Verdict> verdict = folders_.rules().judge(claim)) {
    if (verdict->kind != Verdict::Kind::kAbsent) return *verdict;
    const NodeId silent = awaited_holder(claim.id);
    if (silent == kNoNode && !state_.holdings().may_miss(claim.id)) return *verdict;
    return {.kind = Verdict::Kind::kAwaiting, .node = silent};
  }
  return claim.needs_free_name() ? judge_put(writer, claim, shown) : judge_removal(claim, shown);
}

// ---- free names ---------------------------------------------------------------------------------

// A copy of the writer is gone, or its create would have failed.
Verdict WriteRules::judge_put(NodeId writer, const Claim& claim, const Located& shown) {
  using enum Verdict::Kind;
  const ObjectId& id = claim.id;
  bool is_going = false;
  for (const auto& [holder, copy] : shown.copies) {
    if (holder.node == writer) continue;
    is_going = copy.state == CopyState::kPartial || missing_.is_freed(shown.shape);
    if (!is_going)
      return {.kind = kExists, .node = holder.node, .data_bytes = shown.shape.data_bytes};
  }
  if (is_going) return {.kind = kBusy};
  if (const NodeId silent = awaited_holder(id)) return {.kind = kAwaiting, .node = silent};
  if (state_.holdings().may_miss(id)) return {.kind = kAwaiting};
  if (!state_.holdings().has_room()) return {.kind = kNoRoom};

  const MissingObjects::Entry* const missing = missing_.find(id);
  if (missing == nullptr) return {};
  Members& members = state_.members();
  // A leader in the minority declares no loss, and a cache object needs none.
  if (missing->attributes.is_cache() && members.is_absent(missing->node) &&
      !members_.may_return(missing->node)) {
    return {};
  }
  // Only a put ends a loss, so gets must not wait for one that may never begin.
  if (missing->loss_number == 0 || claim.kind == Claim::Kind::kExpected)
    return {.kind = kAwaiting, .node = missing->node};
  const UserId owner = missing->attributes->owner;
  if (!claim.access.may_change(owner)) return {.kind = kNotOwner, .owner = owner};
  // The lost put is removed by its holders' lists, which this leader may lack.
  const auto note = [&](NodeId node) {
    if (members.is_absent(node) && !members.find(node)->held.contains(id))
      members.note_held(node, id, *missing);
  };
  note(missing->node);
  std::ranges::for_each(members.unreported(), note);
  return {};
}

// The member that a claim must wait for, because its put may outrank what the table shows.
NodeId WriteRules::awaited_holder(const ObjectId& id, Version shown) const {
  const Members& members = state_.members();
  for (const auto& [node, held] : members.holders_away(id)) {
    if ((held.put == 0 || held.put > shown) && members_.may_return(node)) return node;
  }
  for (const NodeId node : members.unreported()) {
    if (members_.may_return(node)) return node;
  }
  return kNoNode;
}

// ---- replaces and deletes -----------------------------------------------------------------------

Verdict WriteRules::judge_removal(const Claim& claim, const Located& shown) {
  using enum Verdict::Kind;
  if (const UserId owner = foreign_owner(claim, shown); owner != kNoUser)
    return {.kind = kNotOwner, .owner = owner};
  if (claim.condition && !folders_.folders().counts().is_gap(claim.id)) {
    Verdict compared = compare(claim, shown.shape.version);
    if (compared.kind != kGranted) return compared;
  }
  if (auto obstacle = find_obstacle(claim.id)) return *obstacle;
  if (claim.is_delete()) return {};
  if (shown.copies.empty() && !state_.holdings().has_room()) return {.kind = kNoRoom};
  return claim.inherits != 0 ? check_inheritance(claim, shown) : Verdict{};
}

std::optional<Verdict> WriteRules::find_obstacle(const ObjectId& id) {
  using enum Verdict::Kind;
  if (members_.is_minority()) return Verdict{.kind = kMinority};
  if (!members_.may_delete()) return Verdict{.kind = kAwaiting};
  if (!state_.members().is_any_unsynced()) return std::nullopt;
  NodeId awaited = members_.silent_holder(id);
  // Others may remove a writer's record only when the table has given that node up.
  state_.holdings().for_each_put(id, [&](NodeId holder, Version /*put*/, const Copy& copy) {
    if (copy.state == CopyState::kShared && state_.holdings().guards_records(holder) &&
        !state_.peer_of(holder)) {
      awaited = holder;
    }
  });
  if (awaited == kNoNode) return std::nullopt;
  return Verdict{.kind = kAwaiting, .node = awaited};
}

Verdict WriteRules::compare(const Claim& claim, Version shown) {
  using enum Verdict::Kind;
  const ObjectId& id = claim.id;
  const Version wanted = claim.condition.value_or(0);
  if (shown != 0 && shown != wanted) return {.kind = kMismatch, .version = shown};
  if (claim.is_delete()) return {.kind = has_put(id, wanted, shown) ? kGranted : kMismatch};
  if (const NodeId silent = awaited_holder(id, shown)) return {.kind = kAwaiting, .node = silent};
  if (state_.holdings().may_miss(id)) return {.kind = kAwaiting};
  const MissingObjects::Entry* const missing = missing_.find(id);
  if (missing != nullptr && missing->loss_number == 0 && missing->version > shown)
    return {.kind = kAwaiting, .node = missing->node};
  if (missing != nullptr && shown == 0) return {.kind = kLost, .node = missing->node};
  return {.kind = shown == wanted ? kGranted : kMismatch};
}

// The put is the name's last one, although its holders may be away.
bool WriteRules::has_put(const ObjectId& id, Version put, Version shown) {
  Version last = shown;
  if (const MissingObjects::Entry* const missing = missing_.find(id))
    last = std::max(last, missing->version);
  for (const auto& [node, held] : state_.members().holders_away(id))
    last = std::max(last, held.put);
  return last == put;
}

// A lost put hands on what has protected it, too.
Verdict WriteRules::check_inheritance(const Claim& claim, const Located& shown) {
  using enum Verdict::Kind;
  const ObjectShape* old = shown.copies.empty() ? missing_.find(claim.id) : &shown.shape;
  if (old == nullptr) {
    if (const NodeId silent = awaited_holder(claim.id)) return {.kind = kAwaiting, .node = silent};
    if (state_.holdings().may_miss(claim.id)) return {.kind = kAwaiting};
  }
  if (old == nullptr || missing_.is_freed(*old)) {
    // A compare-and-set that inherited nothing would outlive the old value's scope or TTL.
    if (old != nullptr && claim.condition) return {.kind = kBusy};
    return {.kind = claim.basis == 0 ? kGranted : kInherit};
  }
  const bool keeps_ttl = (claim.inherits & kInheritTtl) != 0 && old->attributes->ttl_ms != 0;
  const AttributesRef handed_on = folders_.folders().handed_on(old->attributes);
  if (inherit(claim.attributes, claim.inherits, handed_on) == claim.attributes &&
      (!keeps_ttl || claim.basis == old->version)) {
    return {};
  }
  return {.kind = kInherit, .version = old->version, .attributes = handed_on};
}

// The owner of a put of the id that this client may not remove; kNoUser: there is none.
UserId WriteRules::foreign_owner(const Claim& claim, const Located& shown) {
  const Access& access = claim.access;
  if (access.may_administer()) return kNoUser;
  const MissingObjects::Entry* const missing = missing_.find(claim.id);
  if (missing != nullptr && !access.may_change(missing->attributes->owner))
    return missing->attributes->owner;
  if (const UserId owner = state_.holdings().foreign_owner(claim.id, access); owner != kNoUser)
    return owner;
  const Members& members = state_.members();
  for (const auto& [node, held] : members.holders_away(claim.id)) {
    if (!access.may_change(held.owner)) return held.owner;
  }
  if (!claim.is_delete() || missing != nullptr || !shown.copies.empty()) return kNoUser;
  // The delete would reach whatever a member holds that has never reported to this leader.
  const bool is_blind = std::ranges::any_of(members.unreported(), [&](NodeId node) {
    return members.holds_unknown(node) && !members.find(node)->record.is_written_off &&
           !members_.is_silent(node);
  });
  return is_blind ? writes::kUnknownOwner : kNoUser;
}

// ---- parties ------------------------------------------------------------------------------------

Parties WriteRules::parties_of(NodeId writer, const Claim& claim, const Tombstone& older) {
  Members& members = state_.members();
  const ObjectId& id = claim.id;
  Parties parties;
  const auto add = [&](NodeId node) {
    std::vector<NodeId>& nodes = members.has_listed(node) ? parties.revoked : parties.debtors;
    if (!has_node(nodes, node)) nodes.push_back(node);
  };
  bool has_own_primary = false;
  bool has_other_copy = false;
  state_.holdings().for_each_copy(id, [&](const ObjectShape& put, const Location& each) {
    if (!older.covers(put.version)) return;
    const NodeId holder = each.node.node;
    const bool is_primary = each.copy.role == CopyRole::kPrimary;
    (holder == writer ? has_own_primary : has_other_copy) |= holder != writer || is_primary;
    parties.is_valuable = parties.is_valuable || (holder != writer && is_primary);
    if (members.is_member(holder)) add(holder);
    // The table is about to hide this copy.
    if (!members.has_listed(holder)) members.note_held(holder, id, put);
  });
  parties.is_valuable = parties.is_valuable || (has_other_copy && !has_own_primary);
  for (const NodeId node : state_.subscribers_of(id)) {
    if (members.has_listed(node)) add(node);
  }
  const MissingObjects::Entry* const missing =
      claim.needs_free_name() ? nullptr : missing_.find(id);
  parties.has_stored_loss = missing != nullptr && missing->stored_bytes != 0;
  if (!members.is_any_unsynced()) return parties;

  for (const auto& [node, held] : members.holders_away(id)) {
    if (older.covers(held.put) && !members.has_listed(node)) add(node);
  }
  if (claim.needs_free_name()) return parties;
  // The table hides a removed put of an inventory at once, but its member may still read that put
  // under its old lease.
  for (const NodeId node : members.linked_unsynced()) {
    if (members.has_listed(node)) add(node);
  }
  for (const NodeId node : members.unreported()) {
    const Members::Entry& entry = *members.find(node);
    if (entry.is_linked()) add(node);
    // It may withhold a put of the name.
    parties.is_valuable = parties.is_valuable || (entry.is_linked() && node != writer);
    parties.has_unknown_debtors |= !entry.is_linked() && !entry.record.is_written_off;
  }
  return parties;
}

}  // namespace obj::directory
