// SPDX-License-Identifier: Apache-2.0
#include "node/scope/lifetime_index.hh"

#include <algorithm>

namespace obj {
namespace {

bool has_lifetime(const AttributesRef& attributes) {
  return attributes && (attributes->scope != kNoScope || attributes->ttl_ms != 0);
}

}  // namespace

LifetimeIndex::LifetimeIndex(const VersionClock& clock, ScopeUses& uses, const ScopeTable& table)
    : clock_(clock), uses_(uses), table_(table) {
  advance(clock_.now_ns());
}

void LifetimeIndex::advance(uint64_t now_ns) {
  now_ns_ = now_ns;
  ages_.read(clock_.now(), clock_.now_ns());
}

// ---- copies come and go -------------------------------------------------------------------------

// `object` is a Placement or a SpillCopy.
template <class Object>
LifetimeIndex::Copies::iterator LifetimeIndex::find(const Object& object) {
  return copies_.find({object.attributes->scope, object.version, object.id});
}

template <class Object>
LifetimeIndex::Copies::iterator LifetimeIndex::find_or_add(const Object& object) {
  const Key key{object.attributes->scope, object.version, object.id};
  const auto [entry, is_new] = copies_.try_emplace(key);
  if (!is_new) return entry;
  Copy& copy = entry->second;
  copy.bytes = object.data_bytes + object.metadata_bytes;
  if (const uint64_t ttl_ns = object.attributes->ttl_ms * 1'000'000; ttl_ns != 0) {
    ages_.read(clock_.now(), clock_.now_ns());
    copy.expires_ns = clock_.now_ns() + ttl_ns - std::min(ttl_ns, ages_.age_ns(key.version));
    by_expiry_.emplace(copy.expires_ns, key);
  }
  if (key.scope == kNoScope) return entry;
  uses_.change(key.scope, [&](ScopeUses::Use& use) {
    use.copies++;
    use.newest = std::max(use.newest, key.version);
  });
  const ScopeTable::Record* const record = table_.find(key.scope);
  if (record != nullptr && key.version <= record->end.version) {
    free_up_to(key.scope, record->end.version);
  }
  return entry;
}

void LifetimeIndex::update(Copies::iterator entry, std::optional<CopyRole> role,
                           bool is_in_storage) {
  const Key& key = entry->first;
  Copy& copy = entry->second;
  const uint64_t before = copy.is_primary() ? 1 : 0;
  copy.role = role;
  copy.is_in_storage = is_in_storage;
  const uint64_t after = copy.is_primary() ? 1 : 0;
  const bool is_gone = !role && !is_in_storage;
  if (key.scope != kNoScope && (before != after || is_gone)) {
    uses_.change(key.scope, [&](ScopeUses::Use& use) {
      use.objects = use.objects + after - before;
      use.bytes = use.bytes + after * copy.bytes - before * copy.bytes;
      if (is_gone) use.copies--;
    });
  }
  if (!is_gone) return;
  if (copy.expires_ns != kForeverNs) by_expiry_.erase({copy.expires_ns, key});
  copies_.erase(entry);
}

void LifetimeIndex::on_sealed(const Placement& placement) {
  if (!has_lifetime(placement.attributes)) return;
  const auto entry = find_or_add(placement);
  update(entry, placement.role, entry->second.is_in_storage);
}

void LifetimeIndex::on_gone(const Placement& placement, Departure) {
  if (!has_lifetime(placement.attributes)) return;
  const auto entry = find(placement);
  if (entry != copies_.end()) update(entry, std::nullopt, entry->second.is_in_storage);
}

void LifetimeIndex::on_recorded(const SpilledObject& object) {
  if (!has_lifetime(object.copy.attributes)) return;
  const auto entry = find_or_add(object.copy);
  update(entry, entry->second.role, true);
}

void LifetimeIndex::on_forgotten(const SpilledObject& object) {
  if (!has_lifetime(object.copy.attributes)) return;
  const auto entry = find(object.copy);
  if (entry != copies_.end()) update(entry, entry->second.role, false);
}

// ---- what is due --------------------------------------------------------------------------------

void LifetimeIndex::free_up_to(ScopeId scope, Version version) {
  if (uses_.of(scope).copies == 0) return;
  Version& cutoff = cutoffs_[scope];
  cutoff = std::max(cutoff, version);
}

std::optional<LifetimeIndex::Due> LifetimeIndex::take_due() {
  if (!by_expiry_.empty() && by_expiry_.begin()->first <= now_ns_) {
    return take(copies_.find(by_expiry_.begin()->second), true);
  }
  while (!cutoffs_.empty()) {
    const auto [scope, cutoff] = *cutoffs_.begin();
    const auto oldest = copies_.lower_bound({scope, 0, {}});
    const bool is_of_scope = oldest != copies_.end() && oldest->first.scope == scope;
    if (is_of_scope && oldest->first.version <= cutoff) return take(oldest, false);
    cutoffs_.erase(scope);
  }
  return std::nullopt;
}

LifetimeIndex::Due LifetimeIndex::take(Copies::iterator entry, bool has_expired) {
  const Due due{entry->first.id, entry->first.version, entry->second.bytes, has_expired};
  update(entry, std::nullopt, false);
  return due;
}

uint64_t LifetimeIndex::next_deadline_ns() const {
  if (is_freeing()) return 0;
  return by_expiry_.empty() ? kForeverNs : by_expiry_.begin()->first;
}

}  // namespace obj
