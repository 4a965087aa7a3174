// SPDX-License-Identifier: Apache-2.0
#include "directory/client/location_cache.hh"

#include <utility>

#include "directory/limits.hh"

namespace obj::directory {

void LocationCache::put(const ObjectId& id, const Located& located, uint64_t now_ns) {
  forget(id);
  if (entries_max_ == 0 || located.shape.data_bytes >= kBroadcastBytesMin) return;
  Located in_memory = located;
  std::erase_if(in_memory.copies, [](const Location& location) {
    return location.copy.state == CopyState::kSpilled || location.copy.state == CopyState::kShared;
  });
  if (in_memory.copies.empty()) return;
  if (entries_.size() >= entries_max_) {
    by_id_.erase(entries_.back().id);
    entries_.pop_back();
  }
  entries_.push_front({id, std::move(in_memory), now_ns});
  by_id_[id] = entries_.begin();
}

const Located* LocationCache::find(const ObjectId& id, uint64_t now_ns) {
  const auto known = by_id_.find(id);
  if (known == by_id_.end()) return nullptr;
  if (now_ns - known->second->answered_ns >= kFreshNs) {
    forget(id);
    return nullptr;
  }
  entries_.splice(entries_.begin(), entries_, known->second);
  return &known->second->located;
}

void LocationCache::invalidate(const ObjectId& id, const NodeRef& node) {
  const auto known = by_id_.find(id);
  if (known == by_id_.end()) return;
  std::vector<Location>& copies = known->second->located.copies;
  std::erase_if(copies, [&](const Location& location) { return location.node == node; });
  if (copies.empty()) forget(id);
}

void LocationCache::forget(const ObjectId& id) {
  if (const auto known = extract(by_id_, id)) entries_.erase(*known);
}

}  // namespace obj::directory
