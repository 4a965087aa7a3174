// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/claim_service.hh"

#include <algorithm>
#include <utility>

namespace obj::directory {

using wire::ClaimMessage;

namespace {

// The table refuses the report of a put that repeats one of these, also that of a hidden put.
std::vector<uint32_t> origins_of(DirectoryState& state, const ObjectId& id) {
  constexpr size_t kOriginsMax = 256;
  std::vector<uint32_t> origins;
  state.holdings().for_each_copy(id, [&](const ObjectShape& put, const Location& /*copy*/) {
    if (origins.size() < kOriginsMax && std::ranges::count(origins, put.origin) == 0)
      origins.push_back(put.origin);
  });
  return origins;
}

}  // namespace

// A delete does not wait for an absent member, which may list a put just before it applies the
// order. The withdrawal follows within a lease. A put that was made after the delete stays.
NodeId withdrawing_holder(DirectoryState& state, const ObjectId& id, const Located& located) {
  const Version put = located.shape.version;
  for (const auto& [holder, copy] : located.copies) {
    const Members::Entry* const entry = state.members().find(holder.node);
    if (entry == nullptr || !entry->is_linked() || entry->joined_at < put) continue;
    const bool is_new = !state.members().is_present(holder.node) ||
                        state.clock().now() < entry->joined_at + to_ns(state.options().lease_ms);
    if (is_new && state.removals().was_removed(id, located.shape)) return holder.node;
  }
  return kNoNode;
}

ClaimService::ClaimService(DirectoryState& state, NodeChannel& nodes, MissingObjects& missing,
                           MemberService& members, DeleteCoordinator& deletes,
                           const CommitLog& commits)
    : state_(state),
      nodes_(nodes),
      missing_(missing),
      members_(members),
      deletes_(deletes),
      commits_(commits) {
  // An object that is deleted at once may never be reported.
  state_.add_delete_observer([this](const Tombstone& tombstone) {
    const auto found = claims_.find(tombstone.id);
    if (found == claims_.end()) return;
    Claim& claim = found->second;
    claim.deleted = std::max(claim.deleted, tombstone.version);
    // The end of a staged put is that of its claim, and not the reverse.
    if (claim.sealed == 0 || claim.is_staging) return;
    const bool ends_replace = !tombstone.names_put() && tombstone.version == claim.sealed - 1;
    if (ends_replace || tombstone.covers(claim.sealed)) claims_.erase(found);
  });
}

bool ClaimService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto request = decode_record<ClaimMessage>(message);
  if (!request || request->kind > ClaimMessage::Kind::kDone) return false;
  if (request->kind == ClaimMessage::Kind::kDone) {
    on_done(from, request->id, request->number);
  } else {
    queue_.push_back({from, *request, state_.now_ns() + kQueueNs});
  }
  return true;
}

void ClaimService::answer(NodeId node, const ClaimMessage& request, ClaimMessage message) {
  message.id = request.id;
  message.number = request.number;
  nodes_.send(node, Topic::kClaims, encode_record(message).bytes());
}

// ---- claims -------------------------------------------------------------------------------------

void ClaimService::serve_queue() {
  for (Queued& queued : std::exchange(queue_, {})) {
    const ClaimMessage decision = decide_replace(queued);
    if (decision.kind == ClaimMessage::Kind::kRetry && state_.now_ns() < queued.until_ns) {
      queue_.push_back(queued);
    } else {
      answer(queued.node, queued.request, decision);
    }
  }
}

// The grant carries the leader's clock, so the put is newer than all that have been reported.
ClaimMessage ClaimService::decide_replace(Queued& queued) {
  using enum ClaimMessage::Kind;
  const ObjectId& id = queued.request.id;
  if (!state_.members().is_present(queued.node) || members_.is_minority() ||
      !members_.may_delete() || !members_.spread_clock() || !has_all_reports(queued)) {
    return {.kind = kRetry};
  }
  if (const Turns::Turn* const turn = state_.holdings().turns().find(id))
    return {.kind = kRetry, .node = turn->node};
  if (const NodeId rival = rival_of(queued)) return {.kind = kRetry, .node = rival};
  if (const auto silent = members_.silent_holders(id); !silent.empty())
    return {.kind = kRetry, .node = silent.front()};
  const UserId owner = deletes_.foreign_owner(id, queued.request.access);
  if (owner != kNoUser) return {.kind = kNotOwner, .owner = owner};
  const std::optional<Version> wanted = queued.request.version;
  ClaimMessage compared = wanted ? compare(id, *wanted) : ClaimMessage{.kind = kGranted};
  if (compared.kind != kGranted) return compared;
  const uint64_t ends_ns = state_.now_ns() + to_ns(state_.options().loss_timeout_ms);
  claims_[id] = {queued.node, ends_ns, 0, state_.peer_of(queued.node), wanted};
  endings_.push_back({id, ends_ns});
  compared.origins = origins_of(state_, id);
  return compared;
}

// The condition has held, so the put precedes a delete that comes now, which must remove it too.
bool ClaimService::awaits_conditional_put(const ObjectId& id) {
  const auto found = claims_.find(id);
  if (found == claims_.end()) return false;
  const Claim claim = found->second;
  return claim.condition.value_or(0) != 0 && !claim.is_staging &&
         state_.peer_of(claim.node) == claim.peer && !is_reported({id, claim.sealed});
}

bool ClaimService::is_reported(const PutName& put) {
  return state_.holdings().has_put(
      put.id, [&](NodeId, Version version, const Copy&) { return version == put.version; });
}

// As for a delete, a flush finds a pulled copy whose report is still on its node.
bool ClaimService::has_all_reports(Queued& queued) {
  if (state_.has_reported_put(queued.request.id)) return true;
  if (queued.round == 0) queued.round = members_.flush(queued.request.id);
  return queued.round != 0 && members_.is_flushed(queued.round);
}

// The node whose claim must end first. One that has lost its connection may have published its put,
// so a rival waits until it has reported again, unless it would replace that put in any case.
NodeId ClaimService::rival_of(const Queued& queued) {
  const auto found = claims_.find(queued.request.id);
  if (found == claims_.end() || found->second.is_yielding) return kNoNode;
  const Claim& claim = found->second;
  if (state_.peer_of(claim.node) != claim.peer) {
    const bool supersedes = !queued.request.version && claim.sealed != 0;
    return supersedes || state_.members().is_present(claim.node) ? kNoNode : claim.node;
  }
  // A node asks again if a grant has come too late.
  return claim.node == queued.node && claim.sealed == 0 ? kNoNode : claim.node;
}

// kGranted: the object has that version.
ClaimMessage ClaimService::compare(const ObjectId& id, Version wanted) {
  using enum ClaimMessage::Kind;
  missing_.uncover({&id, 1});
  const Located located = state_.describe(id);
  const ObjectShape& shown = located.shape;
  if (const NodeId joining = withdrawing_holder(state_, id, located))
    return {.kind = kRetry, .node = joining};
  if (const NodeId silent = awaited_holder(id, shown.version))
    return {.kind = kRetry, .node = silent};
  if (state_.holdings().may_miss(id) || (shown.version == 0 && deletes_.is_unfinished(id)))
    return {.kind = kRetry};
  const MissingObjects::Entry* const missing = missing_.find(id);
  if (missing != nullptr && missing->loss_number == 0 && missing->version > shown.version) {
    return {.kind = kRetry, .node = missing->node};
  }
  if (missing != nullptr && shown.version == 0) return {.kind = kLost, .node = missing->node};
  if (shown.version == wanted) return {.kind = deletes_.is_undecided(id) ? kRetry : kGranted};
  return {.kind = kTaken,
          .version = shown.version,
          .is_replaced = wanted != 0 && replaces(shown, wanted)};
}

// ---- staged puts --------------------------------------------------------------------------------

ClaimService::Claim* ClaimService::find(const PutName& put) {
  const auto found = claims_.find(put.id);
  const bool is_it = found != claims_.end() && found->second.sealed == put.version;
  return is_it ? &found->second : nullptr;
}

bool ClaimService::begin_staging(NodeId node, const PutName& put) {
  Claim* const claim = find(put);
  if (claim == nullptr || claim->node != node || claim->peer != state_.peer_of(node)) return false;
  claim->is_staging = put.version > claim->deleted;
  if (claim->is_staging) return true;
  end(put);
  return false;
}

ClaimMessage::Kind ClaimService::check_commit(const PutName& put) {
  using enum ClaimMessage::Kind;
  Claim* const claim = find(put);
  if (claim == nullptr) return kTaken;
  claim->is_yielding = false;
  if (members_.is_minority() || !members_.may_delete()) return kRetry;
  const std::optional<Version> condition = claim->condition;
  return condition ? compare(put.id, *condition).kind : kGranted;
}

bool ClaimService::yield(const PutName& put) {
  Claim* const claim = find(put);
  if (claim != nullptr) claim->is_yielding = true;
  return claim != nullptr;
}

void ClaimService::end(const PutName& put) {
  if (find(put) != nullptr) claims_.erase(put.id);
}

// ---- the end of a claim -------------------------------------------------------------------------

NodeId ClaimService::awaited_holder(const ObjectId& id, Version shown) const {
  const Members& members = state_.members();
  for (const NodeId node : commits_.unpublished(id, shown)) {
    if (!members.is_absent(node) || members_.may_return(node)) return node;
  }
  for (const auto& [node, held] : members.silent_holders(id)) {
    if ((held.put == 0 || held.put > shown) && members_.may_return(node)) return node;
  }
  for (const NodeId node : members.unreported()) {
    if (members_.may_return(node)) return node;
  }
  return kNoNode;
}

void ClaimService::on_done(NodeId claimant, const ObjectId& id, Version sealed) {
  std::erase_if(queue_, [&](const Queued& queued) {
    return sealed == 0 && queued.node == claimant && queued.request.id == id;
  });
  const auto found = claims_.find(id);
  if (found == claims_.end() || found->second.node != claimant) return;
  // The claim is that of the node's earlier replace, which has not ended.
  if (found->second.sealed != 0) return;
  found->second.sealed = sealed;
  if (sealed == 0) claims_.erase(found);
}

// A writer owes nothing once its put is published. It may not have removed its own older record
// for good, and the table has forgotten that one.
void ClaimService::on_disconnected(NodeId node) {
  std::vector<PutName> puts;
  for (const auto& [id, claim] : claims_) {
    if (claim.node == node && !claim.is_staging) puts.push_back({id, claim.sealed});
  }
  for (const PutName& put : puts) {
    const ObjectShape shown = state_.describe(put.id).shape;
    if (put.version == 0 || shown.version != put.version) continue;
    members_.owe(node, Tombstone::of_older(put));
    deletes_.remove_older(put);
  }
}

void ClaimService::on_epoch() {
  claims_.clear();
  endings_.clear();
  queue_.clear();
}

void ClaimService::step(uint64_t now_ns) {
  if (!queue_.empty()) serve_queue();
  if (state_.rebuilding() || !state_.members().hears_half()) return;
  for (; !endings_.empty() && endings_.front().ends_ns <= now_ns; endings_.pop_front()) {
    const auto found = claims_.find(endings_.front().id);
    if (found == claims_.end() || found->second.ends_ns > now_ns) continue;
    Claim& claim = found->second;
    // A replace may wait for its replicas for as long as its client likes.
    if (claim.sealed != 0 && state_.peer_of(claim.node) == claim.peer) {
      claim.ends_ns = now_ns + to_ns(state_.options().loss_timeout_ms);
      endings_.push_back({found->first, claim.ends_ns});
      continue;
    }
    if (state_.members().is_absent(claim.node)) {
      state_.members().note_held(claim.node, found->first, Members::Held{claim.sealed});
    }
    claims_.erase(found);
  }
}

}  // namespace obj::directory
