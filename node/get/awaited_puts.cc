// SPDX-License-Identifier: Apache-2.0
#include "node/get/awaited_puts.hh"

namespace obj {

void AwaitedPuts::await(const ObjectId& id, bool is_wanted, uint64_t now_ns) {
  const directory::Located* const known = directory_.subscriptions().located(id);
  if (known != nullptr && !known->copies.empty()) return;
  if (ids_.size() >= kIdsMax && !is_awaited(id)) return;
  Awaited& awaited = ids_[id];
  awaited.until_ns = now_ns + kKeptNs;
  timer_.fire_by(awaited.until_ns);
  if (known != nullptr || is_wanted) return;
  awaited.is_subscriber = true;
  directory_.subscribe(id);
}

bool AwaitedPuts::on_locations(const ObjectId& id, const directory::Located& located) {
  const auto found = ids_.find(id);
  if (found == ids_.end()) return false;
  const bool is_subscriber = found->second.is_subscriber;
  if (!located.copies.empty()) {
    on_put_(id, located);
    release(id);
  }
  return is_subscriber;
}

void AwaitedPuts::release(const ObjectId& id) {
  const auto ended = ids_.extract(id);
  if (!ended || !ended.mapped().is_subscriber) return;
  directory_.unsubscribe(id);
  losses_.forget(id);
}

void AwaitedPuts::expire(uint64_t now_ns) {
  for (auto next = ids_.begin(); next != ids_.end();) {
    const auto [id, awaited] = *next++;
    if (awaited.until_ns <= now_ns) release(id);
  }
  if (!empty()) timer_.fire_by(now_ns + kKeptNs);
}

}  // namespace obj
