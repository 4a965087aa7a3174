// SPDX-License-Identifier: Apache-2.0
#include "node/serve/claimed_copies.hh"

#include <algorithm>
#include <iterator>

#include "node/base/location_reporter.hh"

namespace obj {

ClaimedCopies::ClaimedCopies(NodeParts& parts, ReplacedCopies& replaced)
    : parts_(parts), replaced_(replaced) {
  if (parts_.storage == nullptr) parts_.store.listeners().add(*this);
  parts_.admission.set_last_resort(
      [this] { return replaced_.drop_all() || set_level(Level::kNone); });
}

ClaimedCopies::~ClaimedCopies() {
  if (parts_.storage == nullptr) parts_.store.listeners().remove(*this);
  parts_.admission.set_last_resort(nullptr);
}

bool ClaimedCopies::on_claim(const RecordRequest& request, uint64_t now_ns) {
  if (parts_.storage != nullptr) return false;
  const std::pair key(request.id, request.reader);
  if (request.claim == ClaimKind::kEnd) {
    if (const auto found = claims_.find(key); found != claims_.end()) erase(found);
    return true;
  }
  const auto local = parts_.store.look_up(request.id);
  if (!local || !local->sealed ||
      shape_of(local->placement, parts_.self).origin != request.origin) {
    replaced_.renew(request.id, static_cast<uint32_t>(request.origin));
    return true;
  }
  parts_.leases.add(local->placement.ref);
  if (claims_.size() >= kClaimsMax && !claims_.contains(key)) return true;
  Entry& entry = claims_[key];
  entry.expires_ns = now_ns + kClaimNs;
  entry.is_of_lower_node = request.claim == ClaimKind::kByLowerNode;
  fit_pin(request.id, entry);
  timer_.wake();
  return true;
}

void ClaimedCopies::on_gone(const Placement& placement, Departure) {
  auto claim = claims_.lower_bound({placement.id, 0});
  while (claim != claims_.end() && claim->first.first == placement.id) claim = erase(claim);
}

void ClaimedCopies::step(uint64_t now_ns) {
  if (now_ns >= sweep_at_ns_) {
    sweep_at_ns_ = now_ns + kClaimNs / 4;
    for (auto claim = claims_.begin(); claim != claims_.end();) {
      claim = claim->second.expires_ns <= now_ns ? erase(claim) : std::next(claim);
    }
  }
  const bool is_contested = !claims_.empty() && parts_.admission.waiting() > 0;
  waiting_since_ns_ = is_contested ? std::min(waiting_since_ns_, now_ns) : kForeverNs;
  set_level(level_at(now_ns));
  if (claims_.empty()) return;
  timer_.watch();  // for an allocation that begins to wait
  timer_.fire_by(std::min(sweep_at_ns_, next_yield_ns()));
}

ClaimedCopies::Level ClaimedCopies::level_at(uint64_t now_ns) const {
  if (waiting_since_ns_ == kForeverNs) return Level::kAll;
  const uint64_t waited_ns = now_ns - waiting_since_ns_;
  const bool is_last_moment = parts_.admission.next_deadline_ns() <= now_ns + kBeforeDeadlineNs;
  if (is_last_moment || waited_ns >= 2 * kYieldNs) return Level::kNone;
  return waited_ns >= kYieldNs ? Level::kOfLowerNodes : Level::kAll;
}

uint64_t ClaimedCopies::next_yield_ns() const {
  if (waiting_since_ns_ == kForeverNs || level_ == Level::kNone) return kForeverNs;
  const uint64_t deadline_ns = parts_.admission.next_deadline_ns();
  return std::min(deadline_ns - std::min(deadline_ns, kBeforeDeadlineNs),
                  waiting_since_ns_ + (level_ == Level::kAll ? 1 : 2) * kYieldNs);
}

bool ClaimedCopies::set_level(Level level) {
  if (std::exchange(level_, level) == level) return false;
  bool has_unpinned = false;
  for (auto& [key, entry] : claims_) has_unpinned |= fit_pin(key.first, entry);
  return has_unpinned;
}

// A secondary copy needs no pin, because the reader can turn to the primary.
bool ClaimedCopies::fit_pin(const ObjectId& id, Entry& entry) {
  const bool counts =
      level_ == Level::kAll || (level_ == Level::kOfLowerNodes && entry.is_of_lower_node);
  if (!counts) return unpin(entry);
  const auto local = parts_.store.look_up(id);
  if (!entry.pinned && local && local->placement.role == CopyRole::kPrimary) {
    entry.pinned = local->placement.ref;
    parts_.pins.add(*entry.pinned);
  }
  return false;
}

bool ClaimedCopies::unpin(Entry& entry) {
  if (!entry.pinned) return false;
  parts_.pins.remove(*entry.pinned);
  entry.pinned.reset();
  parts_.admission.wake();
  return true;
}

ClaimedCopies::Claims::iterator ClaimedCopies::erase(Claims::iterator claim) {
  unpin(claim->second);
  return claims_.erase(claim);
}

}  // namespace obj
