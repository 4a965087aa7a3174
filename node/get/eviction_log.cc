// SPDX-License-Identifier: Apache-2.0
#include "node/get/eviction_log.hh"

#include <algorithm>

#include "base/clock.hh"
#include "base/log.hh"

namespace obj {
namespace {

constexpr const char* kEvictionHint =
    "to keep objects, put them with --keep or pin them, raise object_store_memory or objects_max, "
    "or set spill_directory";
constexpr const char* kCacheEvictionHint =
    "it was put with --cache, and storage was full or failing";

}  // namespace

EvictionLog::EvictionLog(const NodeParts& parts) : parts_(parts) {
  parts_.store.listeners().add(*this);
}

// With storage, a primary is evicted only after it was spilled, unless it is a cache object.
void EvictionLog::on_gone(const Placement& placement, Departure why) {
  if (why != Departure::kEvicted || placement.role != CopyRole::kPrimary) return;
  const Storage* const storage = parts_.storage;
  if (storage != nullptr &&
      (!placement.attributes.is_cache() || storage->find(placement.id) != nullptr))
    return;
  add(placement.id);
  if (parts_.now_ns < log_at_ns_ || placement.attributes.is_cache()) return;
  log_at_ns_ = parts_.now_ns + kLogEveryNs;
  log::info("evicted_without_storage",
            {{"id", to_hex(placement.id)}, {"total", count_}, {"hint", kEvictionHint}});
}

void EvictionLog::add(const ObjectId& id) {
  if (ring_.size() < kEntriesMax) ring_.emplace_back();
  ring_[count_++ % kEntriesMax] = {id, parts_.now_ns};
}

std::string EvictionLog::explain(const ObjectId& id) {
  const Entry* const entry = find(id);
  if (entry == nullptr || entry->at_ns == kForeverNs) return {};
  const uint64_t age_s = (parts_.now_ns - std::min(entry->at_ns, parts_.now_ns)) / 1'000'000'000;
  return "this node evicted it " + std::to_string(age_s) + " s ago to make room; " +
         (parts_.storage != nullptr ? kCacheEvictionHint : kEvictionHint);
}

void EvictionLog::forget(const ObjectId& id) {
  if (Entry* const entry = find(id)) entry->at_ns = kForeverNs;
}

EvictionLog::Entry* EvictionLog::find(const ObjectId& id) {
  if (count_ == 0) return nullptr;
  const uint64_t oldest = count_ - ring_.size();
  // A rebuild drops the ids that have left the ring.
  if (index_.size() + (count_ - indexed_) > 2 * kEntriesMax) {
    index_.clear();
    indexed_ = 0;
  }
  for (indexed_ = std::max(indexed_, oldest); indexed_ < count_; indexed_++) {
    index_[ring_[indexed_ % kEntriesMax].id] = indexed_;
  }
  const auto found = index_.find(id);
  if (found == index_.end() || found->second < oldest) return nullptr;
  return &ring_[found->second % kEntriesMax];
}

}  // namespace obj
