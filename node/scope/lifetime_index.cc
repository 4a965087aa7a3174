// SPDX-License-Identifier: Apache-2.0
#include "node/scope/lifetime_index.hh"

#include <algorithm>

namespace obj {
namespace {

bool has_lifetime(const AttributesRef& attributes) {
  return attributes && (attributes->scope != kNoScope || attributes->ttl_ms != 0);
}

}  // namespace

LifetimeIndex::LifetimeIndex(const VersionClock& clock, SavedClock& saved, ScopeUses& uses,
                             ScopeTable& table, Timer& timer)
    : clock_(clock), saved_(saved), uses_(uses), table_(table), timer_(timer) {
  read_clock();
}

// ---- copies come and go -------------------------------------------------------------------------

// `object` is a Placement or a SpillCopy.
template <class Object>
LifetimeIndex::Copies::iterator LifetimeIndex::find(const Object& object) {
  return copies_.find({object.attributes->scope, object.version, object.id});
}

template <class Object>
LifetimeIndex::Copies::iterator LifetimeIndex::find_or_add(const Object& object,
                                                           ScopeTable::Arrival arrival) {
  const Key key{object.attributes->scope, object.version, object.id};
  const auto [entry, is_new] = copies_.try_emplace(key);
  if (!is_new) return entry;
  Copy& copy = entry->second;
  copy.bytes = object.data_bytes + object.metadata_bytes;
  if (const uint64_t ttl_ns = object.attributes->ttl_ms * 1'000'000; ttl_ns != 0) {
    const uint64_t age_ns = saved_.save(clock_).age_ns(key.version);
    copy.expires_ns = clock_.now_ns() + ttl_ns - std::min(ttl_ns, age_ns);
    by_expiry_.emplace(copy.expires_ns, key);
    timer_.fire_by(copy.expires_ns);
  }
  if (key.scope == kNoScope) return entry;
  uses_.change(key.scope, [&](ScopeUses::Use& use) {
    use.copies++;
    use.newest = std::max(use.newest, key.version);
  });
  table_.on_copy(key.scope);
  // A put of this node may have been staged at the end, and other holders cannot tell its life.
  bool is_late_put = false;
  if constexpr (requires { object.role; }) {
    is_late_put = object.role == CopyRole::kPrimary &&
                  (object.attributes.is_replacing() || object.attributes->replicas > 1);
  }
  if (table_.has_ended(key.scope, key.version, arrival)) late_.emplace_back(key, is_late_put);
  if (!late_.empty()) timer_.wake();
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
  withheld_.erase(placement.ref.slot);
  const auto entry = find_or_add(placement, ScopeTable::Arrival::kInMemory);
  update(entry, placement.role, entry->second.is_in_storage);
}

void LifetimeIndex::on_gone(const Placement& placement, Departure why) {
  if (!has_lifetime(placement.attributes)) return;
  const auto entry = find(placement);
  if (entry == copies_.end()) return;
  if (why == Departure::kWithheld) {
    withheld_.insert_or_assign(placement.ref.slot, entry->first);
  } else {
    update(entry, std::nullopt, entry->second.is_in_storage);
  }
}

void LifetimeIndex::on_withheld_removed(ObjectRef ref) {
  const auto withheld = withheld_.extract(ref.slot);
  const auto entry = withheld.empty() ? copies_.end() : copies_.find(withheld.mapped());
  if (entry != copies_.end()) update(entry, std::nullopt, entry->second.is_in_storage);
}

void LifetimeIndex::on_recorded(const SpilledObject& object) {
  if (!has_lifetime(object.copy.attributes)) return;
  const auto entry = find_or_add(object.copy, ScopeTable::Arrival::kFromStorage);
  if (entry->second.role) table_.on_spilled(entry->first.scope, entry->first.version);
  update(entry, entry->second.role, true);
}

void LifetimeIndex::on_forgotten(const SpilledObject& object) {
  if (!has_lifetime(object.copy.attributes)) return;
  const auto entry = find(object.copy);
  if (entry != copies_.end()) update(entry, entry->second.role, false);
}

// ---- what is due --------------------------------------------------------------------------------

void LifetimeIndex::on_end(const ScopeTable::Ending& ending) {
  if (uses_.of(ending.id).copies == 0) return;
  Version& cutoff = cutoffs_[ending.id];
  cutoff = std::max(cutoff, ending.version);
  if (!ending.is_of_own_life) return;
  for (auto entry = copies_.lower_bound({ending.id, cutoff + 1, {}});
       entry != copies_.end() && entry->first.scope == ending.id; ++entry) {
    late_.emplace_back(entry->first, ending.was_heard && entry->second.is_primary());
  }
}

void LifetimeIndex::on_leader() {
  for (const auto& [scope, use] : uses_.all()) {
    if (use.copies == use.objects || table_.find(scope) != nullptr) continue;
    for (auto entry = copies_.lower_bound({scope, 0, {}});
         entry != copies_.end() && entry->first.scope == scope; ++entry) {
      if (!entry->second.is_primary()) late_.emplace_back(entry->first, false);
    }
  }
}

std::optional<LifetimeIndex::Due> LifetimeIndex::take_due(uint64_t now_ns) {
  if (!by_expiry_.empty() && by_expiry_.begin()->first <= now_ns) {
    return take(copies_.find(by_expiry_.begin()->second), true);
  }
  while (!late_.empty()) {
    const auto [key, is_late_put] = late_.front();
    late_.pop_front();
    const auto entry = copies_.find(key);
    if (entry != copies_.end()) return take(entry, false, is_late_put);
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

LifetimeIndex::Due LifetimeIndex::take(Copies::iterator entry, bool has_expired, bool is_late_put) {
  const Due due{entry->first.id, entry->first.version, entry->second.bytes, has_expired,
                is_late_put};
  update(entry, std::nullopt, false);
  return due;
}

uint64_t LifetimeIndex::next_deadline_ns() const {
  if (is_freeing()) return 0;
  return by_expiry_.empty() ? kForeverNs : by_expiry_.begin()->first;
}

}  // namespace obj
