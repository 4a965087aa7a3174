// SPDX-License-Identifier: Apache-2.0
// store/room/known_pins.hh -- evictable objects that readers were seen to hold, so that they are
// let be.
#pragma once

#include <cstdint>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"

namespace obj {

// Which objects a search may take, unless somebody holds them: clean ones, or only copies too.
enum class Going : uint8_t { kClean, kAll };

inline bool is_going(const ObjectEntry& entry, Going going) {
  return entry.place == Place::kEvictable &&
         (going == Going::kAll || entry.worth() == Worth::kClean);
}

// A hint, good for one call of the eviction: pins come and go without telling us.
class KnownPins {
 public:
  KnownPins(const Inventory& inventory, Going going)
      : inventory_(inventory), going_(going), is_known_(inventory.table().slot_count()) {}

  // Whether it may be chosen, did nobody hold it.
  bool may_go(const ObjectEntry& entry) const { return is_going(entry, going_); }

  void forget();
  // Forgets, and asks anew.
  void learn(PinScan& pins);
  // Likewise, of what readers elsewhere are in the middle of.
  void learn_leases(PinScan& pins);
  void add(uint32_t slot);

  bool contains(const ObjectEntry& entry) const { return is_known_[inventory_.slot_of(entry)]; }
  // Their slots, each once, of those that may go at all. All are in the recency list, as long as
  // none of them is evicted.
  const std::vector<uint32_t>& slots() const { return slots_; }
  uint64_t bytes() const { return bytes_; }

 private:
  const Inventory& inventory_;
  const Going going_;
  std::vector<bool> is_known_;  // by slot
  std::vector<uint32_t> slots_;
  uint64_t bytes_ = 0;
};

}  // namespace obj
