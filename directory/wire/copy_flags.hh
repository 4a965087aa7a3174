// SPDX-License-Identifier: Apache-2.0
// directory/wire/copy_flags.hh -- a copy's generation, state and role in one word of a record.
#pragma once

#include <cstdint>

#include "base/check.hh"
#include "directory/location.hh"
#include "directory/wire/layout.hh"

namespace obj::directory::wire {

inline uint64_t pack(const Copy& copy) {
  OBJ_CHECK(copy.generation <= kCopyGenerationMax);
  return copy.generation << 16 | (copy.state == CopyState::kSealed ? kFlagSealed : 0) |
         (copy.state == CopyState::kSpilled ? kFlagSpilled : 0) |
         (copy.state == CopyState::kShared ? kFlagShared : 0) |
         (copy.role == CopyRole::kPrimary ? kFlagPrimary : 0);
}

// Whether a place on shared storage can be one.
inline bool is_record(const Copy& copy) {
  return copy.slot != 0 && copy.generation > 0 && copy.generation <= UINT32_MAX;
}

// REQUIRES: the copy's other fields are filled in.
[[gnu::always_inline]] inline bool unpack(uint64_t generation_and_flags, Copy& copy) {
  copy.generation = generation_and_flags >> 16;
  copy.role = generation_and_flags & kFlagPrimary ? CopyRole::kPrimary : CopyRole::kSecondary;
  copy.state = CopyState::kSealed;
  if ((generation_and_flags & kFlagsMask & ~kFlagPrimary) == kFlagSealed) return true;
  copy.state = generation_and_flags & kFlagSealed    ? CopyState::kSealed
               : generation_and_flags & kFlagSpilled ? CopyState::kSpilled
               : generation_and_flags & kFlagShared  ? CopyState::kShared
                                                     : CopyState::kPartial;
  if ((generation_and_flags & kFlagsMask & ~kFlagsKnown) != 0) return false;
  if ((generation_and_flags & (kFlagSpilled | kFlagShared)) == 0) return true;
  // Of these two nothing else may be said.
  if ((generation_and_flags & kFlagSpilled) != 0) {
    return (generation_and_flags & kFlagsMask) == (kFlagSpilled | kFlagPrimary) &&
           copy == spilled_copy(static_cast<uint32_t>(copy.generation));
  }
  return (generation_and_flags & kFlagsMask) == (kFlagShared | kFlagPrimary) && is_record(copy);
}

}  // namespace obj::directory::wire
