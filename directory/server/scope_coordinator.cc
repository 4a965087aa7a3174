// SPDX-License-Identifier: Apache-2.0
#include "directory/server/scope_coordinator.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"

namespace obj::directory {

ScopeUse ScopeCoordinator::Scope::total() const {
  ScopeUse sum;
  for (const auto& [node, use] : uses) {
    sum.id = use.id;
    sum.members += use.members;
    sum.holds += use.holds;
    sum.copies += use.copies;
    sum.objects += use.objects;
    sum.bytes += use.bytes;
    sum.newest = std::max(sum.newest, use.newest);
  }
  return sum;
}

const ScopeRecord* ScopeCoordinator::find(ScopeId id) const {
  const auto found = scopes_.find(id);
  const bool is_known = found != scopes_.end() && found->second.record.id == id;
  return is_known ? &found->second.record : nullptr;
}

// ---- messages -----------------------------------------------------------------------------------

// The node's members stay forgotten only until its report arrives, and no vote passes before that.
void ScopeCoordinator::on_connected(NodeId node) {
  forget_uses(node);
  ScopeMessage& mail = mail_to(nodes_[node] = {});
  for (const auto& [id, scope] : scopes_) {
    if (scope.record.id == id) mail.records.push_back(scope.record);
    if (scope.is_due) mail.dues.push_back({id, true});
  }
  mail.barrier = barrier_;
}

void ScopeCoordinator::on_message(NodeId from, const ScopeMessage& message) {
  const auto found = nodes_.find(from);
  if (found == nodes_.end()) return;
  Node& node = found->second;
  for (const ScopeRecord& record : message.records) take(record);
  for (const ScopeUse& use : message.uses) take(from, use, message.is_from_new_node);
  for (const ScopeDue& veto : message.dues) {
    const auto scope = scopes_.find(veto.id);
    if (scope != scopes_.end()) scope->second.vote.is_vetoed = true;
  }
  node.acknowledged = std::max(node.acknowledged, std::min(message.barrier, barrier_));
  const ScopeTickets& tickets = message.tickets;
  if (tickets.sync != 0) mail_to(node).tickets.sync = tickets.sync;
  if (tickets.flush != 0) node.flush = {tickets.flush, start_barrier()};
  if (tickets.list != 0) node.list = {tickets.list, 0};
  has_requests_ |= tickets.flush != 0 || tickets.list != 0;
  if (!scopes_.empty()) review_by(now_ns_ + kReviewDelayNs);
}

void ScopeCoordinator::set_orphans(const std::map<ScopeId, ScopeUse>& uses) {
  if (std::exchange(has_orphans_, !uses.empty())) forget_uses(kNoNode);
  for (const auto& [id, use] : uses) take(kNoNode, use, false);
  if (has_orphans_) review_by(now_ns_ + kReviewDelayNs);
}

void ScopeCoordinator::take(const ScopeRecord& record) {
  clock_.observe(std::max(record.opened, record.end.version));
  if (find(record.id) == nullptr && record.has_expired(clock_.now())) return;
  Scope& scope = scopes_[record.id];
  scope.record.id = record.id;
  if (!scope.record.merge(record)) return;
  restart_grace(scope);
  for (auto& [id, node] : nodes_) mail_to(node).records.push_back(scope.record);
}

void ScopeCoordinator::take(NodeId from, const ScopeUse& use, bool is_new_node) {
  clock_.observe(use.newest);
  Scope& scope = scopes_[use.id];
  if (use.is_empty()) {
    scope.uses.erase(from);
    return;
  }
  scope.uses[from] = use;
  if (use.is_held() || is_new_node) restart_grace(scope);
}

void ScopeCoordinator::forget_uses(NodeId node) {
  for (auto& [id, scope] : scopes_) scope.uses.erase(node);
  if (!scopes_.empty()) review_by(now_ns_ + kReviewDelayNs);
}

void ScopeCoordinator::restart_grace(Scope& scope) {
  scope.idle_since_ns = kForeverNs;
  set_due(scope, false);
}

void ScopeCoordinator::set_due(Scope& scope, bool is_due) {
  if (std::exchange(scope.is_due, is_due) == is_due) return;
  scope.vote = {};
  for (auto& [id, node] : nodes_) mail_to(node).dues.push_back({scope.record.id, is_due});
}

// ---- decisions ----------------------------------------------------------------------------------

void ScopeCoordinator::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (now_ns >= review_at_ns_) review(now_ns);
  if (has_requests_) answer_requests();
  if (has_mail_) send_mail();
}

void ScopeCoordinator::review_by(uint64_t at_ns) { review_at_ns_ = std::min(review_at_ns_, at_ns); }

void ScopeCoordinator::review(uint64_t now_ns) {
  review_at_ns_ = kForeverNs;
  // Before that, a scope without members may have some on a node that has not reported yet.
  was_settled_ |= cluster_.is_settled();
  if (!was_settled_) return review_by(now_ns + kPollNs);
  forget_lost_nodes(now_ns);
  const uint64_t passed = passed_barrier(false);
  for (auto scope = scopes_.begin(); scope != scopes_.end();) {
    scope = review(scope->second, now_ns, passed) ? std::next(scope) : scopes_.erase(scope);
  }
}

void ScopeCoordinator::forget_lost_nodes(uint64_t now_ns) {
  std::erase_if(nodes_, [this](const auto& node) {
    if (!cluster_.is_lost(node.first)) return false;
    forget_uses(node.first);
    return true;
  });
  // Nobody announces the loss of a node.
  if (!scopes_.empty() && cluster_.can_lose_nodes()) review_by(now_ns + kPollNs);
}

// False: the scope is forgotten.
bool ScopeCoordinator::review(Scope& scope, uint64_t now_ns, uint64_t passed_barrier) {
  const ScopeRecord& record = scope.record;
  if (record.id == kNoScope) return !scope.uses.empty();
  const ScopeUse total = scope.total();
  if (total.is_held() || record.is_lasting()) return true;
  // Members that had not heard of an end may have put objects after it.
  if (!record.is_live() && total.newest <= record.end.version) {
    restart_grace(scope);
    const Version now = clock_.now();
    if (record.has_expired(now)) return !scope.uses.empty();
    review_by(now_ns + std::min(record.kept_until - now, ScopeRecord::kLastingKeptNs));
    return true;
  }
  scope.idle_since_ns = std::min(scope.idle_since_ns, now_ns);
  const uint64_t due_ns = scope.idle_since_ns + record.grace_period_ms() * 1'000'000;
  if (now_ns < due_ns) {
    review_by(due_ns);
  } else if (cluster_.is_settled()) {
    hold_vote(scope, now_ns, passed_barrier);
  }
  return true;
}

// A node acknowledges the barrier behind its pending reports, so an open that has returned is known
// by then. It objects if another directory of its own does not call the scope due.
void ScopeCoordinator::hold_vote(Scope& scope, uint64_t now_ns, uint64_t passed_barrier) {
  set_due(scope, true);
  Vote& vote = scope.vote;
  if (vote.barrier == 0) {
    if (now_ns < vote.next_ns) return review_by(vote.next_ns);
    vote = {.barrier = start_barrier(), .version = clock_.stamp()};
    return;
  }
  if (passed_barrier < vote.barrier) return;
  if (vote.is_vetoed) {
    vote = {.next_ns = now_ns + kVoteAgainNs};
    return review_by(vote.next_ns);
  }
  ScopeRecord ended = scope.record;
  ended.end_at({vote.version, false});
  log::info("scope_ended", {{"scope", ended.name}, {"grace_ms", scope.record.grace_period_ms()}});
  take(ended);
  review_by(now_ns + kReviewDelayNs);
}

// ---- barriers -----------------------------------------------------------------------------------

// One barrier serves all who ask for one before it is sent.
uint64_t ScopeCoordinator::start_barrier() {
  if (std::exchange(is_barrier_unsent_, true)) return barrier_;
  barrier_++;
  for (auto& [id, node] : nodes_) mail_to(node).barrier = barrier_;
  return barrier_;
}

uint64_t ScopeCoordinator::passed_barrier(bool only_connected) const {
  uint64_t passed = barrier_;
  for (const auto& [id, node] : nodes_) {
    if (node.acknowledged < passed && (!only_connected || cluster_.is_reachable(id))) {
      passed = node.acknowledged;
    }
  }
  return passed;
}

void ScopeCoordinator::answer_requests() {
  const uint64_t passed = passed_barrier(true);
  has_requests_ = false;
  for (auto& [id, node] : nodes_) {
    if (node.flush.ticket != 0 && node.flush.barrier <= passed) {
      mail_to(node).tickets.flush = std::exchange(node.flush.ticket, 0);
    }
    if (node.list.ticket != 0 && node.list.barrier == 0) {
      if (!cluster_.is_rebuilding()) node.list.barrier = start_barrier();
    } else if (node.list.ticket != 0 && node.list.barrier <= passed) {
      ScopeMessage& mail = mail_to(node);
      mail.tickets.list = std::exchange(node.list.ticket, 0);
      for (const auto& [scope_id, scope] : scopes_) {
        if (!scope.uses.empty()) mail.uses.push_back(scope.total());
      }
    }
    has_requests_ |= node.flush.ticket != 0 || node.list.ticket != 0;
  }
}

ScopeMessage& ScopeCoordinator::mail_to(Node& node) {
  has_mail_ = true;
  return node.mail;
}

void ScopeCoordinator::send_mail() {
  has_mail_ = is_barrier_unsent_ = false;
  for (auto& [id, node] : nodes_) {
    if (node.mail != ScopeMessage{}) cluster_.send_to(id, std::exchange(node.mail, {}));
  }
}

}  // namespace obj::directory
