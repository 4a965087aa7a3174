// SPDX-License-Identifier: Apache-2.0
#include "directory/server/claim_service.hh"

#include <utility>

namespace obj::directory {

using wire::ClaimMessage;

ClaimService::ClaimService(DirectoryState& state, NodeChannel& nodes, MissingObjects& missing,
                           MemberService& members, DeleteCoordinator& deletes)
    : state_(state), nodes_(nodes), missing_(missing), members_(members), deletes_(deletes) {
  state_.add_observer(*this);
  deletes_.set_hold_up([this](const ObjectId& id) { return awaits_conditional_put(id); });
  // An object that is deleted at once may never be reported.
  state_.add_delete_observer([this](const Tombstone& tombstone) {
    const auto found = claims_.find(tombstone.id);
    if (found == claims_.end() || found->second.sealed == 0) return;
    const Claim& claim = found->second;
    const bool ends_replace =
        claim.is_replacing && !tombstone.names_put() && tombstone.version == claim.sealed - 1;
    if (ends_replace || tombstone.covers(claim.sealed)) claims_.erase(found);
  });
}

bool ClaimService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto request = ClaimMessage::decode(message);
  if (!request || request->kind > ClaimMessage::Kind::kDone) return false;
  if (request->kind == ClaimMessage::Kind::kDone) {
    on_done(from, request->id, request->number, request->version.has_value());
    return true;
  }
  if (request->is_replacing) {
    queue_.push_back({from, *request, state_.now_ns() + kQueueNs});
  } else if (request->version) {
    answer(from, *request, confirm(from, {request->id, *request->version}, request->node));
  } else {
    answer(from, *request, decide(from, request->id));
  }
  return true;
}

void ClaimService::answer(NodeId node, const ClaimMessage& request, ClaimMessage message) {
  message.id = request.id;
  message.number = request.number;
  nodes_.send(node, Topic::kClaims, message.encode().bytes());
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
  if (const NodeId rival = missing_.undoing_node(id)) return {.kind = kRetry, .node = rival};
  if (state_.rebuilding() || !state_.members().is_present(claimant)) return {.kind = kRetry};
  const MissingObjects::Entry* const missing = missing_.find(id);
  if (missing != nullptr && missing->loss_number == 0)
    return {.kind = kRetry, .node = missing->node};

  const auto claim = claims_.find(id);
  if (claim != claims_.end() && claim->second.node != claimant) {
    return {.kind = kRetry, .node = claim->second.node};
  }
  ClaimMessage granted = grant(claimant, id, false);
  for (const NodeId node : state_.members().irregular()) {
    const Members::Entry& entry = *state_.members().find(node);
    const bool is_first_guess = granted.node == kNoNode && !entry.are_copies_known;
    if (entry.held.contains(id) || is_first_guess) granted.node = node;
  }
  return granted;
}

// The second step of an exclusive put. Had the lost put given way sooner, a failure would have left
// neither.
ClaimMessage ClaimService::confirm(NodeId claimant, const PutName& winner, NodeId lost) {
  using enum ClaimMessage::Kind;
  if (state_.rebuilding() || !state_.members().is_present(claimant) ||
      silent_holder(winner.id) != kNoNode) {
    return {.kind = kRetry, .version = winner.version};
  }
  state_.for_each_put(winner.id, [&](NodeId holder, Version put, const Copy& copy) {
    const bool has_returned = holder == lost && copy.role == CopyRole::kPrimary;
    if (has_returned && put < winner.version) deletes_.remove_put({winner.id, put});
  });
  deletes_.supersede(winner);
  return {.kind = kGranted, .version = winner.version};
}

ClaimMessage ClaimService::grant(NodeId claimant, const ObjectId& id, bool is_replacing) {
  const uint64_t ends_ns = state_.now_ns() + to_ns(state_.options().loss_timeout_ms);
  claims_[id] = {claimant, ends_ns, 0, is_replacing, state_.peer_of(claimant)};
  endings_.push_back({id, ends_ns});
  return {.kind = ClaimMessage::Kind::kGranted};
}

// ---- replacing puts -----------------------------------------------------------------------------

void ClaimService::serve_queue() {
  for (Queued& queued : std::exchange(queue_, {})) {
    const ClaimMessage verdict = judge_replace(queued);
    if (verdict.kind == ClaimMessage::Kind::kRetry && state_.now_ns() < queued.until_ns) {
      queue_.push_back(queued);
    } else {
      answer(queued.node, queued.request, verdict);
    }
  }
}

// The grant carries the leader's clock, so the put is newer than all that have been reported.
ClaimMessage ClaimService::judge_replace(Queued& queued) {
  using enum ClaimMessage::Kind;
  const ObjectId& id = queued.request.id;
  if (!state_.members().is_present(queued.node) || members_.is_minority() ||
      !members_.may_delete() || !has_all_reports(queued)) {
    return {.kind = kRetry};
  }
  if (const NodeId rival = rival_of(queued)) return {.kind = kRetry, .node = rival};
  const UserId owner = deletes_.foreign_owner(id, queued.request.access);
  if (owner != kNoUser) return {.kind = kNotOwner, .owner = owner};
  if (const std::optional<Version> wanted = queued.request.version) {
    const ClaimMessage compared = compare(id, *wanted);
    if (compared.kind != kGranted) return compared;
  }
  const ClaimMessage granted = grant(queued.node, id, true);
  claims_.at(id).has_condition = queued.request.version.value_or(0) != 0;
  return granted;
}

// The condition has held, so the put precedes a delete that comes now, which must remove it too.
bool ClaimService::awaits_conditional_put(const ObjectId& id) {
  const auto found = claims_.find(id);
  if (found == claims_.end()) return false;
  const Claim claim = found->second;
  if (!claim.has_condition || state_.peer_of(claim.node) != claim.peer) return false;
  bool is_reported = false;
  state_.for_each_put(id, [&](NodeId /*holder*/, Version put, const Copy& /*copy*/) {
    is_reported = is_reported || put == claim.sealed;
  });
  return !is_reported;
}

// As for a delete, a flush finds a put that has returned and whose report is still on its node.
bool ClaimService::has_all_reports(Queued& queued) {
  bool has_primary = false;
  state_.for_each_put(queued.request.id, [&](NodeId /*holder*/, Version /*put*/, const Copy& copy) {
    has_primary = has_primary || copy.role == CopyRole::kPrimary;
  });
  if (has_primary) return true;
  if (queued.round == 0) queued.round = members_.flush();
  return queued.round != 0 && members_.is_flushed(queued.round);
}

// The node whose claim must end first. One that has lost its connection may have sealed its put, so
// a comparison waits until it has reported again. Any other replace supersedes that put.
NodeId ClaimService::rival_of(const Queued& queued) {
  if (const NodeId undoing = missing_.undoing_node(queued.request.id)) return undoing;
  const auto found = claims_.find(queued.request.id);
  if (found == claims_.end()) return kNoNode;
  const Claim& claim = found->second;
  if (state_.peer_of(claim.node) != claim.peer) {
    return queued.request.version && !state_.members().is_present(claim.node) ? claim.node
                                                                              : kNoNode;
  }
  // A node asks again if a grant has come too late.
  return claim.node == queued.node && claim.sealed == 0 ? kNoNode : claim.node;
}

// kGranted: the object has that version.
ClaimMessage ClaimService::compare(const ObjectId& id, Version wanted) {
  using enum ClaimMessage::Kind;
  const ObjectShape shown = state_.describe(id).shape;
  if (const NodeId silent = silent_holder(id, shown.version))
    return {.kind = kRetry, .node = silent};
  if (state_.rebuilding()) return {.kind = kRetry};
  const MissingObjects::Entry* const missing = missing_.find(id);
  if (missing != nullptr && missing->loss_number == 0 && missing->version > shown.version) {
    return {.kind = kRetry, .node = missing->node};
  }
  if (shown.version == wanted) return {.kind = kGranted};
  // The node of the last replace has died before its end. The claimant may have read an older put,
  // and would do so again.
  bool has_older = false;
  state_.for_each_put(id, [&](NodeId /*holder*/, Version put, const Copy& /*copy*/) {
    has_older = has_older || replaces(shown, put);
  });
  if (has_older) deletes_.complete_replace({id, shown.version}, shown.attributes->replicas > 1);
  return {.kind = kTaken, .version = shown.version};
}

// ---- the end of a claim -------------------------------------------------------------------------

// A member that may have a put that is newer than the one that the table shows. One that has been
// absent for the loss timeout no longer counts, also if its heartbeats pass.
NodeId ClaimService::silent_holder(const ObjectId& id, Version shown) const {
  const Members& members = state_.members();
  for (const NodeId node : members.irregular()) {
    const Members::Entry& entry = *members.find(node);
    const auto held = entry.held.find(id);
    const bool may_hold =
        members.holds_unknown(node) ||
        (held != entry.held.end() && (held->second.put == 0 || held->second.put > shown));
    const uint64_t away_ms = (state_.now_ns() - entry.absent_since_ns) / 1'000'000;
    const bool is_overdue = away_ms >= state_.options().loss_timeout_ms && members.hears_half();
    if (may_hold && entry.record.is_absent && !entry.record.is_lost && !is_overdue) return node;
  }
  return kNoNode;
}

void ClaimService::on_done(NodeId claimant, const ObjectId& id, Version sealed, bool will_confirm) {
  std::erase_if(queue_, [&](const Queued& queued) {
    return sealed == 0 && queued.node == claimant && queued.request.id == id;
  });
  const auto found = claims_.find(id);
  if (found == claims_.end() || found->second.node != claimant) return;
  // The claim is that of the node's earlier replace, which has not ended.
  if (found->second.is_replacing && found->second.sealed != 0) return;
  found->second.sealed = sealed;
  if (sealed == 0) {
    claims_.erase(found);
  } else if (!found->second.is_replacing && !will_confirm) {
    deletes_.supersede({id, sealed});
  }
}

void ClaimService::on_epoch() {
  claims_.clear();
  endings_.clear();
  queue_.clear();
}

void ClaimService::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  if (change.kind == ChangeKind::kRemoved || !change.shape.attributes->is_exclusive) return;
  const auto found = claims_.find(change.id);
  if (found == claims_.end() || found->second.node != change.location.node.node) return;
  // The node sends kDone ahead of its report. Without it, this may be the report of an earlier put.
  if (found->second.sealed == change.shape.version) claims_.erase(found);
}

void ClaimService::step(uint64_t now_ns) {
  if (!queue_.empty()) serve_queue();
  if (state_.rebuilding() || !state_.members().hears_half()) return;
  for (; !endings_.empty() && endings_.front().ends_ns <= now_ns; endings_.pop_front()) {
    const auto found = claims_.find(endings_.front().id);
    if (found == claims_.end() || found->second.ends_ns > now_ns) continue;
    Claim& claim = found->second;
    // A replace may wait for its replicas for as long as its client likes.
    if (claim.is_replacing && claim.sealed != 0 && state_.peer_of(claim.node) == claim.peer) {
      claim.ends_ns = now_ns + to_ns(state_.options().loss_timeout_ms);
      endings_.push_back({found->first, claim.ends_ns});
      continue;
    }
    if (state_.members().is_absent(claim.node)) {
      state_.members().note_held(claim.node, found->first, {claim.sealed});
    }
    claims_.erase(found);
  }
}

}  // namespace obj::directory
