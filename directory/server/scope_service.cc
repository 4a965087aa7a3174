// SPDX-License-Identifier: Apache-2.0
#include "directory/server/scope_service.hh"

#include <algorithm>
#include <limits>

namespace obj::directory {

OrphanedLifetimes::OrphanedLifetimes(DirectoryState& state) : state_(state) {
  state_.holdings().add_observer(*this);
}

void OrphanedLifetimes::on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) {
  if (change.location.copy.state != CopyState::kShared) return;
  const ObjectShape& shape = change.shape;
  const Key key{change.location.node.node, change.id};
  const Attributes& attributes = *shape.attributes;
  if (change.kind == ChangeKind::kRemoved) {
    records_.erase(key);
  } else if (attributes.scope != kNoScope || attributes.ttl_ms != 0) {
    records_[key] = {shape.version, attributes.scope, attributes.ttl_ms,
                     shape.data_bytes + shape.metadata_bytes};
  }
}

void OrphanedLifetimes::step(uint64_t now_ns, ScopeCoordinator& scopes) {
  if (now_ns < walk_at_ns_) return;
  for (uint32_t work = 0; work < kWorkMax; work++) {
    const auto entry = records_.upper_bound(cursor_);
    if (entry == records_.end()) {
      scopes.set_orphans(std::exchange(uses_, {}));
      cursor_ = {};
      walk_at_ns_ = now_ns + kWalkEveryNs;
      return;
    }
    cursor_ = entry->first;
    const Record record = entry->second;
    if (!state_.is_lost(cursor_.first)) {
      cursor_.second.bytes.fill(std::numeric_limits<uint8_t>::max());
    } else if (is_due(record, scopes)) {
      records_.erase(entry);
      state_.delete_up_to(Tombstone::of_put(cursor_.second, record.version));
      work += 15;
    } else if (record.scope != kNoScope) {
      count(record);
    }
  }
}

bool OrphanedLifetimes::is_due(const Record& record, const ScopeCoordinator& scopes) const {
  if (state_.has_expired(record.version, record.ttl_ms)) return true;
  return record.scope != kNoScope && scopes.has_freed(record.scope, record.version);
}

void OrphanedLifetimes::count(const Record& record) {
  ScopeUse& use = uses_[record.scope];
  use.id = record.scope;
  use.copies++;
  use.objects++;
  use.bytes += record.bytes;
  use.newest = std::max(use.newest, record.version);
}

// A member's list is whole only when all its copies have left the table.
bool ScopeService::has_silent_holder(ScopeId scope) const {
  return state_.awaits_strangers() ||
         std::ranges::any_of(state_.members().all(), [&](const auto& each) {
           const auto& [node, entry] = each;
           return entry.is_silent(state_.now_ns()) &&
                  (!entry.are_copies_known || state_.is_alive(node) ||
                   state_.has_retired_copies() || entry.held_scopes.contains(scope));
         });
}

}  // namespace obj::directory
