// SPDX-License-Identifier: Apache-2.0
#include "store/owner_pins.hh"

#include <algorithm>

#include "base/check.hh"

namespace obj {
namespace {

constexpr std::string_view kGuestMark = " of user ";

}  // namespace

std::string OwnerPins::name_of_guest(std::string_view owner, UserId user) {
  return std::string(owner).append(kGuestMark).append(std::to_string(user));
}

bool OwnerPins::is_name(std::string_view owner) {
  return !owner.empty() && (owner.size() <= kOwnerBytesMax || owner.contains(kGuestMark));
}

Result<void> OwnerPins::add(uint32_t slot, uint64_t bytes, std::string_view owner) {
  OBJ_CHECK(is_name(owner));
  const Owner known = holdings_.find(owner);
  const auto here = by_slot_.find(slot);
  if (here != by_slot_.end()) {
    if (std::ranges::find(here->second, known) != here->second.end()) return {};
    if (here->second.size() >= kOwnersPerObjectMax) {
      return std::unexpected(Error{ErrorCode::kLimit, 0, "owners of one object"});
    }
  }
  if (known == holdings_.end() && holdings_.size() >= kOwnersMax) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "owner names"});
  }
  const Owner entry =
      known != holdings_.end() ? known : holdings_.emplace(std::string(owner), Holding{}).first;
  entry->second.add(bytes);
  by_slot_[slot].push_back(entry);
  return {};
}

Result<void> OwnerPins::remove(uint32_t slot, uint64_t bytes, std::string_view owner) {
  const Error not_owner{ErrorCode::kNotOwner, 0, "unpin"};
  const auto here = by_slot_.find(slot);
  if (here == by_slot_.end()) return std::unexpected(not_owner);
  auto pin = std::ranges::find(here->second, holdings_.find(owner));
  if (pin == here->second.end()) {
    const std::string guest = std::string(owner).append(kGuestMark);
    pin = std::ranges::find_if(here->second,
                               [&](Owner each) { return each->first.starts_with(guest); });
  }
  if (pin == here->second.end()) return std::unexpected(not_owner);
  const Owner known = *pin;
  here->second.erase(pin);
  if (here->second.empty()) by_slot_.erase(here);
  take_off(known, bytes);
  return {};
}

void OwnerPins::remove_all(uint32_t slot, uint64_t bytes) {
  const auto here = by_slot_.find(slot);
  if (here == by_slot_.end()) return;
  for (const Owner owner : here->second) take_off(owner, bytes);
  by_slot_.erase(here);
}

void OwnerPins::resize(uint32_t slot, uint64_t from_bytes, uint64_t to_bytes) {
  const auto here = by_slot_.find(slot);
  if (here == by_slot_.end()) return;
  for (const Owner owner : here->second) {
    owner->second.bytes -= from_bytes;
    owner->second.bytes += to_bytes;
  }
}

void OwnerPins::take_off(Owner owner, uint64_t bytes) {
  OBJ_CHECK(owner->second.objects > 0);
  OBJ_CHECK(owner->second.bytes >= bytes);
  owner->second.bytes -= bytes;
  if (--owner->second.objects == 0) holdings_.erase(owner);
}

}  // namespace obj
