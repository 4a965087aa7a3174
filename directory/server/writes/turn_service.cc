// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/turn_service.hh"

#include <algorithm>
#include <variant>

#include "base/fields.hh"

namespace obj::directory {

using turns::Verdict;

TurnService::TurnService(DirectoryState& state, NodeChannel& nodes, const Parts& parts)
    : state_(state), nodes_(nodes), parts_(parts), turns_(state.holdings().turns()) {
  state_.holdings().set_on_give_way(
      [this](NodeId holder, const PutName& put) { tell(holder, turns::GiveWay{put}); });
}

void TurnService::tell(NodeId node, const turns::ToNode& message) {
  nodes_.send(node, Topic::kTurns, encode_message(message).bytes());
}

bool TurnService::on_message(NodeId from, std::span<const std::byte> message) {
  auto batch = decode_batch<turns::ToLeader>(message);
  return batch && std::ranges::all_of(*batch, [&](turns::ToLeader& each) {
           return std::visit([&](auto& decoded) { return take(from, decoded); }, each);
         });
}

// They are decided in the step, after the deletes and replaces that have waited for a turn's end.
bool TurnService::take(NodeId from, turns::Claims& claims) {
  claims_.emplace_back(from, std::move(claims.claims));
  return true;
}

bool TurnService::take(NodeId from, const turns::Ended& ended) {
  for (const ObjectId& id : ended.ids) {
    const Turns::Turn* const turn = turns_.find(id);
    if (turn != nullptr && turn->node == from) state_.holdings().end_turn(id);
  }
  return true;
}

bool TurnService::take(NodeId /*from*/, const turns::Stands& stands) {
  parts_.deletes.supersede(stands.put);
  return true;
}

// ---- claims -------------------------------------------------------------------------------------

void TurnService::answer(NodeId node, std::vector<turns::Claim>& claims) {
  // The answer carries the leader's clock, so each put is newer than all that went before it.
  const bool may_grant = state_.members().is_present(node) && parts_.members.spread_clock();
  const Version clock = state_.clock().now();
  turns_.begin_batch();
  turns::Grants grants;
  for (size_t index = 0; index < claims.size(); index++) {
    turns::Claim& claim = claims[index];
    Verdict verdict = may_grant ? decide(node, claim) : Verdict{.kind = Verdict::Kind::kBusy};
    verdict.index = static_cast<uint16_t>(index);
    if (verdict.kind != Verdict::Kind::kGranted) grants.others.push_back(verdict);
    if (!verdict.is_granted()) continue;
    tell_waiting_nodes(node, claim);
    turns_.begin(claim.id, node,
                 {claim.data_bytes, claim.metadata_bytes, 0, clock, std::move(claim.attributes)},
                 state_.now_ns());
  }
  tell(node, grants);
}

Verdict TurnService::decide(NodeId claimant, const turns::Claim& claim) {
  using enum Verdict::Kind;
  const ObjectId& id = claim.id;
  if (const Turns::Turn* const turn = turns_.find(id)) {
    return {.kind = state_.members().is_present(turn->node) ? kBusy : kAwaiting,
            .node = turn->node};
  }
  parts_.missing.uncover({&id, 1});
  if (const auto verdict = look_at_copies(claimant, id)) return *verdict;
  if (const NodeId silent = parts_.replaces.awaited_holder(id))
    return {.kind = kAwaiting, .node = silent};
  if (state_.holdings().may_miss(id)) return {.kind = kAwaiting};
  if (parts_.deletes.is_unfinished(id) || parts_.replaces.is_claimed(id)) return {.kind = kBusy};
  if (!state_.holdings().has_room()) return {.kind = kNoRoom};

  const MissingObjects::Entry* const missing = parts_.missing.find(id);
  if (missing == nullptr) return {};
  // A leader in the minority declares no loss, and a cache object needs none.
  if (missing->attributes.is_cache() && state_.members().is_absent(missing->node) &&
      !parts_.members.may_return(missing->node)) {
    return {};
  }
  // Only a put ends a loss, so gets must not wait for one that may never begin.
  if (missing->loss_number == 0 || claim.is_expected)
    return {.kind = kAwaiting, .node = missing->node};
  const UserId owner = missing->attributes->owner;
  if (!claim.access.may_change(owner)) return {.kind = kNotOwner, .owner = owner};
  // Stands looks for the lost put in its holder's list, which this leader may lack.
  Members& members = state_.members();
  if (members.is_absent(missing->node) && !members.find(missing->node)->held.contains(id))
    members.note_held(missing->node, id, *missing);
  return {.kind = kGrantedOverLoss};
}

// Nothing: no other node has a copy. One of the claimant is gone, and its withdrawal on its way.
std::optional<Verdict> TurnService::look_at_copies(NodeId claimant, const ObjectId& id) {
  using enum Verdict::Kind;
  const Located located = state_.describe(id);
  std::optional<Verdict> verdict;
  for (const auto& [holder, copy] : located.copies) {
    if (holder.node == claimant) continue;
    const bool is_going = copy.state == CopyState::kPartial ||
                          parts_.missing.is_freed(located.shape) ||
                          withdrawing_holder(state_, id, located) != kNoNode;
    verdict = {.kind = is_going ? kBusy : kExists,
               .node = holder.node,
               .data_bytes = located.shape.data_bytes};
    if (!is_going) break;
  }
  return verdict;
}

// They ask the writer at once, which saves them the trip of the report and of its news. That gains
// nothing for a large object, whose readers may need a tree instead.
void TurnService::tell_waiting_nodes(NodeId writer, const turns::Claim& claim) {
  constexpr uint64_t kSmallBytes = uint64_t{64} << 10;
  if (claim.is_expected || claim.data_bytes > kSmallBytes) return;
  for (const NodeId node : state_.subscribers_of(claim.id)) {
    if (node != writer) tell(node, turns::Coming{claim.id, writer});
  }
}

// ---- turns that their node does not end ---------------------------------------------------------

// The node may have sealed these puts and answered their clients, so it counts as their holder.
void TurnService::on_disconnected(NodeId node) {
  std::erase_if(claims_, [node](const auto& each) { return each.first == node; });
  if (!turns_.has_any_of(node)) return;
  if (!void_at_ns_.try_emplace(node, state_.now_ns() + turns::kGrantNs).second) return;
  const Members::Entry* const member = state_.members().find(node);
  if (member == nullptr) return;
  for (const ObjectId& id : turns_.ids_of(node)) {
    const auto is_its = [node](NodeId holder, Version, const Copy&) { return holder == node; };
    if (state_.holdings().has_put(id, is_its)) continue;
    const ObjectShape& claimed = turns_.find(id)->put;
    if (!member->held.contains(id))
      state_.members().note_held(node, id, Members::Held{}, claimed.attributes->scope);
    parts_.missing.note_unreported(id, claimed, node);
    unreported_.try_emplace(node, member->life).first->second.ids.push_back(id);
  }
}

// A node uses no grant of an earlier connection.
void TurnService::on_connected(const NodeRef& node) {
  on_disconnected(node.node);
  end_turns_of(node.node);
}

void TurnService::end_turns_of(NodeId node) {
  void_at_ns_.erase(node);
  for (const ObjectId& id : turns_.ids_of(node)) state_.holdings().end_turn(id);
  has_ended_any_ = true;
}

// A node that has not crashed has listed every put that it has made. False: it has not listed yet.
bool TurnService::settle(NodeId node, const Unreported& unreported) {
  const Members::Entry* const member = state_.members().find(node);
  if (member == nullptr) return true;
  if (member->stage < MemberStage::kClearing) return false;
  if (member->life != unreported.life) return true;
  for (const ObjectId& id : unreported.ids) parts_.missing.forget_unreported(id, node);
  return true;
}

void TurnService::on_epoch() {
  turns_.clear();
  claims_.clear();
  void_at_ns_.clear();
  unreported_.clear();
}

void TurnService::step(uint64_t now_ns) {
  has_ended_any_ = false;
  for (auto next = void_at_ns_.begin(); next != void_at_ns_.end();) {
    if (const auto [node, at_ns] = *next++; at_ns <= now_ns) end_turns_of(node);
  }
  std::erase_if(unreported_, [this](const auto& each) { return settle(each.first, each.second); });
  const Turns::Batch* const oldest = turns_.oldest();
  if (oldest != nullptr && state_.has_reported(oldest->node) &&
      now_ns - oldest->granted_ns >= to_ns(state_.options().inventory_stall_ms)) {
    state_.expel(oldest->node, "it does not report the puts that it was granted");
  }
  for (auto& [node, claims] : std::exchange(claims_, {})) answer(node, claims);
}

uint64_t TurnService::next_deadline_ns() const {
  uint64_t next_ns = has_ended_any_ ? 0 : kForeverNs;
  for (const auto& [node, at_ns] : void_at_ns_) next_ns = std::min(next_ns, at_ns);
  return next_ns;
}

}  // namespace obj::directory
