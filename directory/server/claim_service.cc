// SPDX-License-Identifier: Apache-2.0
#include "directory/server/claim_service.hh"

namespace obj::directory {

using wire::ClaimMessage;

ClaimService::ClaimService(DirectoryState& state, NodeChannel& nodes, MissingObjects& missing,
                           DeleteCoordinator& deletes)
    : state_(state), nodes_(nodes), missing_(missing), deletes_(deletes) {
  state_.add_observer(*this);
  // An object that is deleted at once may never be reported.
  state_.add_delete_observer([this](const Tombstone& tombstone) {
    const auto found = claims_.find(tombstone.id);
    if (found == claims_.end() || found->second.sealed == 0) return;
    if (tombstone.covers(found->second.sealed)) claims_.erase(found);
  });
}

bool ClaimService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto request = ClaimMessage::decode(message);
  if (!request || request->kind > ClaimMessage::Kind::kDone) return false;
  if (request->kind == ClaimMessage::Kind::kDone) {
    on_done(from, request->id, request->number);
    return true;
  }
  ClaimMessage answer = decide(from, request->id);
  answer.id = request->id;
  answer.number = request->number;
  nodes_.send(from, Topic::kClaims, answer.encode().bytes());
  return true;
}

ClaimMessage ClaimService::decide(NodeId claimant, const ObjectId& id) {
  using enum ClaimMessage::Kind;
  const Located located = state_.describe(id);
  for (const auto& [holder, copy] : located.copies) {
    // The claimant has no copy; its withdrawal is on its way.
    if (holder.node == claimant || copy.state == CopyState::kPartial) continue;
    return {.kind = kTaken, .node = holder.node};
  }
  if (!located.copies.empty()) return {.kind = kRetry, .node = located.copies.front().node.node};
  if (const NodeId silent = silent_holder(id)) return {.kind = kRetry, .node = silent};
  if (state_.rebuilding() || !state_.members().is_present(claimant)) return {.kind = kRetry};
  const MissingObjects::Entry* const missing = missing_.find(id);
  if (missing != nullptr && missing->loss_number == 0)
    return {.kind = kRetry, .node = missing->node};

  Claim& claim = claims_[id];
  if (claim.node != kNoNode && claim.node != claimant) return {.kind = kRetry, .node = claim.node};
  claim = {claimant, state_.now_ns() + to_ns(state_.options().loss_timeout_ms)};
  endings_.push_back({id, claim.ends_ns});
  return {.kind = kGranted};
}

// A member that may have the object, although the table shows no copy. One that has been absent
// for the loss timeout no longer counts, also if its heartbeats pass.
NodeId ClaimService::silent_holder(const ObjectId& id) const {
  const Members& members = state_.members();
  for (const NodeId node : members.irregular()) {
    const Members::Entry& entry = *members.find(node);
    const bool may_hold = entry.held.contains(id) || members.holds_unknown(node);
    const uint64_t away_ms = (state_.now_ns() - entry.absent_since_ns) / 1'000'000;
    const bool is_overdue = away_ms >= state_.options().loss_timeout_ms && members.hears_half();
    if (may_hold && entry.record.is_absent && !entry.record.is_lost && !is_overdue) return node;
  }
  return kNoNode;
}

void ClaimService::on_done(NodeId claimant, const ObjectId& id, Version sealed) {
  const auto found = claims_.find(id);
  if (found == claims_.end() || found->second.node != claimant) return;
  found->second.sealed = sealed;
  if (sealed == 0) {
    claims_.erase(found);
  } else {
    deletes_.supersede({id, sealed});
  }
}

void ClaimService::on_epoch() {
  claims_.clear();
  endings_.clear();
}

void ClaimService::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  if (change.kind == ChangeKind::kRemoved || !change.shape.attributes->is_exclusive) return;
  const auto found = claims_.find(change.id);
  if (found == claims_.end() || found->second.node != change.location.node.node) return;
  // The node sends kDone ahead of its report. Without it, this may be the report of an earlier put.
  if (found->second.sealed == change.shape.version) claims_.erase(found);
}

void ClaimService::step(uint64_t now_ns) {
  if (state_.rebuilding() || !state_.members().hears_half()) return;
  for (; !endings_.empty() && endings_.front().ends_ns <= now_ns; endings_.pop_front()) {
    const auto found = claims_.find(endings_.front().id);
    if (found == claims_.end() || found->second.ends_ns > now_ns) continue;
    const auto& [node, ends_ns, sealed] = found->second;
    if (state_.members().is_absent(node)) state_.members().note_held(node, found->first, sealed);
    claims_.erase(found);
  }
}

}  // namespace obj::directory
