// SPDX-License-Identifier: Apache-2.0
// store/owner_pins.hh -- which named owners keep which objects in memory.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/flat_map.hh"
#include "base/result.hh"
#include "store/ledger.hh"

namespace obj {

// Names outlive sessions: a pin stays until it is taken off or its object is removed. A hold
// is a counted pin without a name, which the daemon takes for a get that waits for other objects.
//
// Limits: kOwnersMax names at a time, kOwnersPerObjectMax of them on one object.
class OwnerPins {
 public:
  static constexpr size_t kOwnersMax = 65536;
  static constexpr size_t kOwnersPerObjectMax = 64;
  static constexpr size_t kOwnerBytesMax = 31;

  // The owner keeps the object in `slot`, `bytes` long; once, however often it is called.
  // kLimit.  REQUIRES: owner is 1..kOwnerBytesMax bytes.
  Result<void> add(uint32_t slot, uint64_t bytes, std::string_view owner);
  // kNotOwner if the owner does not keep it.
  Result<void> remove(uint32_t slot, uint64_t bytes, std::string_view owner);
  // `arena_bytes`: 0 for an object in the reserve or the fallback file.
  void hold(uint32_t slot, uint64_t arena_bytes);
  // Has no effect on an object without a hold.
  void release_hold(uint32_t slot);
  bool is_held(uint32_t slot) const { return !holds_.empty() && holds_.contains(slot); }
  // The held objects in the arena.
  const Holding& held() const { return held_; }

  // Takes all pins and holds off an object.
  void remove_all(uint32_t slot, uint64_t bytes);

  // The object has moved from the fallback file to the arena, where its extent has another size.
  void resize(uint32_t slot, uint64_t from_bytes, uint64_t to_bytes);

  // How many owners keep it. Its holds count as one more owner.
  uint32_t count(uint32_t slot) const;
  // Each owner and what it keeps.
  const std::map<std::string, Holding, std::less<>>& holdings() const { return holdings_; }

 private:
  using Owner = std::map<std::string, Holding, std::less<>>::iterator;

  struct Hold {
    uint32_t count = 0;
    uint64_t arena_bytes = 0;
  };

  void take_off(Owner owner, uint64_t bytes);
  // Returns how many there were.
  uint32_t remove_holds(uint32_t slot);

  std::map<std::string, Holding, std::less<>> holdings_;      // none is empty
  std::unordered_map<uint32_t, std::vector<Owner>> by_slot_;  // none is empty
  FlatMap<uint32_t, Hold> holds_;                             // by slot
  Holding held_;
};

}  // namespace obj
