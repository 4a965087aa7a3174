// SPDX-License-Identifier: Apache-2.0
#include "node/get/awaited_puts.hh"

#include <algorithm>

namespace obj {

void AwaitedPuts::await(const ObjectId& id, uint64_t now_ns) {
  const directory::Located* const known = directory_.subscriptions().located(id);
  if (known == nullptr || known->copies.empty()) keep(id, now_ns + kKeptNs);
}

bool AwaitedPuts::watch(const ObjectId& id, uint64_t now_ns) {
  Awaited* const awaited = keep(id, kForeverNs);
  if (awaited == nullptr) return false;
  awaited->outlasts_puts = true;
  losses_.on_requested(id, now_ns);
  return true;
}

// A client that follows a key comes back for the next version.
void AwaitedPuts::end_watch(const ObjectId& id, uint64_t now_ns) {
  ids_[id].until_ns = now_ns + kKeptNs;
  timer_.fire_by(now_ns + kKeptNs);
}

AwaitedPuts::Awaited* AwaitedPuts::keep(const ObjectId& id, uint64_t until_ns) {
  if (ids_.size() >= kIdsMax && !is_awaited(id)) return nullptr;
  const auto [entry, is_new] = ids_.try_emplace(id);
  entry->second.until_ns = std::max(entry->second.until_ns, until_ns);
  timer_.fire_by(until_ns);
  if (is_new && !is_pulled_(id)) directory_.subscribe(id);
  return &entry->second;
}

void AwaitedPuts::on_locations(const ObjectId& id, const directory::Located& located) {
  if (located.copies.empty()) return;
  const bool ends = !ids_.at(id).outlasts_puts;
  on_put_(id, located);
  if (ends) release(id);
}

void AwaitedPuts::release(const ObjectId& id) {
  ids_.erase(id);
  if (is_pulled_(id)) return;
  directory_.unsubscribe(id);
  losses_.forget(id);
}

void AwaitedPuts::expire(uint64_t now_ns) {
  for (auto next = ids_.begin(); next != ids_.end();) {
    const auto [id, awaited] = *next++;
    if (awaited.until_ns <= now_ns) {
      release(id);
    } else if (awaited.until_ns != kForeverNs) {
      timer_.fire_by(now_ns + kKeptNs);
    }
  }
}

}  // namespace obj
