// SPDX-License-Identifier: Apache-2.0
#include "node/service/set_aside_puts.hh"

#include <vector>

namespace obj {

void SetAsidePuts::add(const directory::PutName& successor, uint64_t until_ns) {
  const ObjectId& id = successor.id;
  remove(id);
  if (context_.storage != nullptr && context_.storage->find(id) != nullptr) {
    context_.storage->withhold(id);
  } else {
    context_.store.withhold(id);
  }
  entries_[id] = {successor.version, until_ns};
  timer_.fire_by(until_ns);
}

void SetAsidePuts::remove(const ObjectId& id) {
  if (entries_.erase(id) == 0) return;
  context_.store.remove_withheld(id);
  context_.admission.wake();
  if (context_.storage == nullptr) return;
  context_.storage->remove_withheld(id);
  tombstones_.note_removal(id);  // of its record, or of the write
}

void SetAsidePuts::restore(const ObjectId& id) {
  if (entries_.erase(id) == 0) return;
  if (const auto released = context_.store.release_withheld(id)) gets_.on_sealed(*released);
  if (context_.storage != nullptr) context_.storage->release_withheld(id);
  context_.admission.wake();
}

Version SetAsidePuts::own_version(const ObjectId& id) const {
  if (const auto held = context_.store.withheld(id)) return held->version;
  const SpilledObject* const record =
      context_.storage != nullptr ? context_.storage->withheld().find(id) : nullptr;
  return record != nullptr ? record->copy.version : UINT64_MAX;
}

// The successor stands if it has arrived.
void SetAsidePuts::end_overdue(uint64_t now_ns) {
  std::vector<ObjectId> overdue;
  for (auto& [id, entry] : entries_) {
    if (entry.until_ns <= now_ns) {
      overdue.push_back(id);
      entry.until_ns = now_ns + kPatienceNs;
    }
    timer_.fire_by(entry.until_ns);
  }
  for (const ObjectId& id : overdue) {
    const auto sight = context_.store.look_up(id);
    if (context_.is_cold(id) || (sight && sight->sealed)) {
      remove(id);
    } else if (!sight && !context_.store.floors().refuses(id, own_version(id))) {
      restore(id);
    }
  }
}

}  // namespace obj
