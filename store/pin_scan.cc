// SPDX-License-Identifier: Apache-2.0
#include "store/pin_scan.hh"

#include <algorithm>
#include <unordered_map>

namespace obj {

void PinScan::collect() {
  pins_.clear();
  readers_.collect_pins(pins_);
  // A move needs its memory until it has ended, whoever deletes the object.
  if (const auto moving = inventory_.table().moving()) {
    pins_.push_back({make_pin(moving->slot, moving->generation), kDaemonSession});
  }
  scans_++;
}

void PinScan::append_words(std::vector<uint64_t>& words) {
  collect();
  for (const HeldPin& pin : pins_) {
    if (!names_nothing(pin.word)) words.push_back(pin.word);
  }
}

uint32_t PinScan::count(ObjectRef ref) {
  collect();
  const uint64_t word = make_pin(ref.slot, ref.generation);
  return static_cast<uint32_t>(std::ranges::count(pins_, word, &HeldPin::word));
}

std::vector<uint32_t> PinScan::count(std::span<const ObjectRef> refs) {
  if (refs.empty()) return {};
  std::unordered_map<uint64_t, uint32_t> cells;  // by pin word
  for (const ObjectRef& ref : refs) cells.try_emplace(make_pin(ref.slot, ref.generation));
  collect();
  for (const HeldPin& pin : pins_) {
    const auto asked = cells.find(pin.word);
    if (asked != cells.end()) asked->second++;
  }
  std::vector<uint32_t> counts;
  for (const ObjectRef& ref : refs) counts.push_back(cells.at(make_pin(ref.slot, ref.generation)));
  return counts;
}

void PinScan::split(std::vector<uint32_t>& candidates, std::vector<uint32_t>& pinned) {
  // One bit a slot answers for most cells without a look at the slot, which would be a cache miss
  // for each pin of each scan.
  for (const uint32_t slot : candidates) is_candidate_[slot] = true;
  collect();
  for (const HeldPin& pin : pins_) {
    if (names_nothing(pin.word)) continue;
    const uint32_t slot = pin_slot(pin.word);
    if (slot >= is_candidate_.size() || !is_candidate_[slot]) continue;
    if (inventory_.table().is_pin_of(pin.word, slot)) is_candidate_[slot] = false;
  }
  // What is no candidate any more, is pinned.
  size_t kept = 0;
  for (const uint32_t slot : candidates) {
    if (is_candidate_[slot]) {
      candidates[kept++] = slot;
    } else {
      pinned.push_back(slot);
    }
    is_candidate_[slot] = false;
  }
  candidates.resize(kept);
}

const std::vector<PinScan::View>& PinScan::views() {
  views_.clear();
  for_each([this](SessionId session, uint32_t slot) { views_.push_back({session, slot}); });
  std::ranges::sort(views_);
  const auto repeated = std::ranges::unique(views_);
  views_.erase(repeated.begin(), repeated.end());
  return views_;
}

void evict_unpinned(Inventory& inventory, PinScan& pins, std::vector<uint32_t>& slots,
                    Holding& evicted) {
  if (slots.empty()) return;
  std::vector<uint32_t> pinned;
  pins.split(slots, pinned);
  for (const uint32_t slot : pinned) inventory.give_back(slot);
  for (const uint32_t slot : slots) evicted.add(inventory.entry(slot).size_bytes);
  inventory.discard(slots);
}

void KnownPins::forget() {
  for (const uint32_t slot : slots_) is_known_[slot] = false;
  slots_.clear();
  bytes_ = 0;
}

void KnownPins::learn(PinScan& pins) {
  forget();
  pins.for_each([this](SessionId, uint32_t slot) { add(slot); });
}

void KnownPins::learn_leases(PinScan& pins) {
  forget();
  pins.for_each_lease([this](uint32_t slot) { add(slot); });
}

void KnownPins::add(uint32_t slot) {
  const ObjectEntry& entry = inventory_.entry(slot);
  if (is_known_[slot] || !may_go(entry) || !Recency::contains(entry)) return;
  is_known_[slot] = true;
  slots_.push_back(slot);
  bytes_ += entry.size_bytes;
}

}  // namespace obj
