// SPDX-License-Identifier: Apache-2.0
#include "store/reaper.hh"

namespace obj {

uint32_t Reaper::reap() {
  const size_t aborted = abort_ended();
  is_due_ = !ended_.empty();
  const PlaceList& withdrawn = inventory_.lists().withdrawn;
  if (withdrawn.empty()) return static_cast<uint32_t>(aborted);
  // Those that were pinned are at the front, and cost no more than the scan of their pins.
  const size_t looks_max = pinned_.size() + kFreedMax;
  unread_.clear();
  pinned_.clear();
  for (const ObjectEntry& entry : withdrawn) {
    if (unread_.size() == looks_max) break;
    unread_.push_back(inventory_.slot_of(entry));
  }
  pins_.split(unread_, pinned_);
  is_due_ = is_due_ || withdrawn.size() > looks_max || unread_.size() > kFreedMax;
  unread_.resize(std::min(unread_.size(), kFreedMax));
  inventory_.discard(unread_);
  return static_cast<uint32_t>(aborted + unread_.size());
}

uint32_t Reaper::end_session(SessionId session) {
  const auto& creators = inventory_.lists().unsealed.creators();
  const auto creator = creators.find(session);
  if (creator == creators.end()) return 0;
  const auto unsealed = static_cast<uint32_t>(creator->second.held.objects);
  ended_.push_back(session);
  abort_ended();
  is_due_ = is_due_ || !ended_.empty();
  return unsealed;
}

size_t Reaper::abort_ended() {
  size_t aborted = 0;
  for (; !ended_.empty(); ended_.pop_back()) {
    while (const ObjectEntry* const entry = inventory_.lists().unsealed.first_of(ended_.back())) {
      if (aborted == kFreedMax) return aborted;
      inventory_.discard(inventory_.slot_of(*entry));
      aborted++;
    }
    inventory_.lists().unsealed.forget(ended_.back());
  }
  return aborted;
}

}  // namespace obj
