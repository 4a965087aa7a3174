// SPDX-License-Identifier: Apache-2.0
// store/owner_pins.hh -- which named owners keep which objects in memory.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/access.hh"
#include "base/result.hh"
#include "store/ledger.hh"

namespace obj {

// Names outlive sessions: a pin stays until it is taken off or its object is removed.
//
// Limits: kOwnersMax names at a time, kOwnersPerObjectMax of them on one object.
class OwnerPins {
 public:
  static constexpr size_t kOwnersMax = 65536;
  static constexpr size_t kOwnersPerObjectMax = 64;
  static constexpr size_t kOwnerBytesMax = 31;

  // The name of a pin that `user` sets as `owner` on an object that this user may not change.
  static std::string name_of_guest(std::string_view owner, UserId user);
  // 1..kOwnerBytesMax bytes, or the name of a guest.
  static bool is_name(std::string_view owner);

  // The owner keeps the object in `slot`, `bytes` long; once, however often it is called.
  // kLimit.  REQUIRES: is_name(owner).
  Result<void> add(uint32_t slot, uint64_t bytes, std::string_view owner);
  // Without a pin of that name it removes one that a guest has set as `owner`. kNotOwner: there is
  // neither.
  Result<void> remove(uint32_t slot, uint64_t bytes, std::string_view owner);

  // Takes all pins off an object.
  void remove_all(uint32_t slot, uint64_t bytes);

  // The object has moved from the fallback file to the arena, where its extent has another size.
  void resize(uint32_t slot, uint64_t from_bytes, uint64_t to_bytes);

  // How many owners keep it.
  uint32_t count(uint32_t slot) const {
    if (by_slot_.empty()) return 0;
    const auto here = by_slot_.find(slot);
    return here == by_slot_.end() ? 0 : static_cast<uint32_t>(here->second.size());
  }
  std::vector<std::string> owners_of(uint32_t slot) const {
    std::vector<std::string> names;
    if (count(slot) == 0) return names;
    for (const Owner& owner : by_slot_.at(slot)) names.push_back(owner->first);
    return names;
  }
  // Each owner and what it keeps.
  const std::map<std::string, Holding, std::less<>>& holdings() const { return holdings_; }

 private:
  using Owner = std::map<std::string, Holding, std::less<>>::iterator;

  void take_off(Owner owner, uint64_t bytes);

  std::map<std::string, Holding, std::less<>> holdings_;      // none is empty
  std::unordered_map<uint32_t, std::vector<Owner>> by_slot_;  // none is empty
};

}  // namespace obj
