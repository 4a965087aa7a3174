// SPDX-License-Identifier: Apache-2.0
#include "node/serve/replaced_copies.hh"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "node/base/location_reporter.hh"

namespace obj {

std::optional<Placement> ReplacedCopies::find_indexed(const ObjectId& id) const {
  const auto local = parts_.store.look_up(id);
  const bool is_readable = local && local->sealed && !local->placement.is_moving &&
                           local->placement.offset < parts_.arena.size();
  return is_readable ? std::optional(local->placement) : std::nullopt;
}

void ReplacedCopies::keep(const ObjectId& id) {
  const std::optional<Placement> copy = find_indexed(id);
  if (!copy || !parts_.leases.contains(copy->ref)) return;
  const std::pair key(id, shape_of(*copy, parts_.self).origin);
  const uint64_t expires_ns = parts_.store.clock().now_ns() + kIdleNs;
  if (!copies_.emplace(key, Kept{*copy, expires_ns}).second) return;
  parts_.pins.add(copy->ref);
  parts_.leases.set_kept(copy->ref, true);
  timer_.wake();
}

std::optional<Placement> ReplacedCopies::renew(const ObjectId& id, uint32_t origin) {
  if (const auto kept = copies_.find({id, origin}); kept != copies_.end()) {
    kept->second.expires_ns = parts_.store.clock().now_ns() + kIdleNs;
    return kept->second.placement;
  }
  std::optional<Placement> copy = find_indexed(id);
  if (!copy || shape_of(*copy, parts_.self).origin != origin) return std::nullopt;
  parts_.leases.add(copy->ref);
  return copy;
}

void ReplacedCopies::drop(const ObjectId& id) {
  auto copy = copies_.lower_bound({id, 0});
  while (copy != copies_.end() && copy->first.first == id) copy = erase(copy);
}

bool ReplacedCopies::drop_all() {
  const bool has_any = !copies_.empty();
  while (!copies_.empty()) erase(copies_.begin());
  return has_any;
}

// One of its pins is this class's own.
bool ReplacedCopies::is_being_read(ObjectRef ref) const {
  return parts_.leases.contains(ref) || parts_.pins.count(ref) > 1;
}

void ReplacedCopies::step(uint64_t now_ns) {
  if (parts_.admission.is_create_stuck() || parts_.admission.is_load_stuck()) drop_all();
  if (now_ns >= sweep_at_ns_) {
    sweep_at_ns_ = now_ns + kIdleNs / 8;
    const size_t count = copies_.size();
    for (auto copy = copies_.begin(); copy != copies_.end();) {
      Kept& kept = copy->second;
      if (is_being_read(kept.placement.ref)) {
        kept.expires_ns = std::max(kept.expires_ns, now_ns + kIdleNs - ReadLeases::kLeaseNs);
      }
      copy = kept.expires_ns <= now_ns ? erase(copy) : std::next(copy);
    }
    if (copies_.size() < count) parts_.store.reaper().reap();
  }
  if (copies_.empty()) return;
  timer_.watch();  // for an allocation that gets stuck
  timer_.fire_by(sweep_at_ns_);
}

ReplacedCopies::Copies::iterator ReplacedCopies::erase(Copies::iterator copy) {
  parts_.leases.set_kept(copy->second.placement.ref, false);
  parts_.pins.remove(copy->second.placement.ref);
  parts_.admission.wake();
  return copies_.erase(copy);
}

}  // namespace obj
