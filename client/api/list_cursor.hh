// SPDX-License-Identifier: Apache-2.0
// client/api/list_cursor.hh -- what a struct obj_cursor holds.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>

#include "base/listing.hh"
#include "client/last_error.hh"

namespace obj::client {

// The first private word has, from its lowest bit on: the position, the part, the gaps, and four
// bits for obj_delete_prefix(). The second has the epoch.
inline constexpr unsigned kCursorGapsShift = 48;
inline constexpr unsigned kCursorOwnShift = 60;
inline constexpr uint32_t kCursorGaps = kGapChanged - 1;
static_assert(OBJ_GAP_MISSING == kGapMissing && OBJ_GAP_UNKNOWN == kGapUnknown &&
              OBJ_GAP_UNFLUSHED == kGapUnflushed && OBJ_GAP_AWAY == kGapAway &&
              OBJ_GAP_CRASH == kGapCrash && OBJ_GAP_UNFINISHED == kGapUnfinished);

template <size_t Size>
void copy_terminated(const std::string& text, char (&to)[Size]) {
  to[text.copy(to, Size - 1)] = '\0';
}

inline OrStatus<ListQuery> query_at(const obj_cursor& cursor, const char* prefix, size_t capacity) {
  const uint64_t part = static_cast<uint16_t>(cursor.private_[0] >> 32);
  const size_t after_bytes = ::strnlen(cursor.after, sizeof cursor.after);
  if (part > static_cast<uint64_t>(ListPart::kEnd) || after_bytes == sizeof cursor.after) {
    return std::unexpected(fail(OBJ_EINVAL, "the cursor is damaged: start from all zeros"));
  }
  ListQuery query{.from = {.part = static_cast<ListPart>(part),
                           .position = static_cast<uint32_t>(cursor.private_[0]),
                           .epoch = cursor.private_[1],
                           .after = {cursor.after, after_bytes}},
                  .count_max = static_cast<uint32_t>(std::min<size_t>(capacity, UINT32_MAX))};
  if (prefix != nullptr) query.prefix = prefix;
  if (query.prefix && query.prefix->size() > kNameBytesMax) {
    return std::unexpected(fail(OBJ_EINVAL, "the prefix has %zu bytes, and no name more than %zu",
                                query.prefix->size(), kNameBytesMax));
  }
  return query;
}

inline void move_cursor(obj_cursor& cursor, const ListPage& page) {
  cursor.done = page.next.part == ListPart::kEnd ? 1 : 0;
  cursor.ordered = page.is_ordered ? 1 : 0;
  const uint64_t kept = (cursor.private_[0] >> kCursorGapsShift) | (page.gaps & kCursorGaps);
  cursor.private_[0] = (kept << kCursorGapsShift) |
                       (uint64_t{static_cast<uint8_t>(page.next.part)} << 32) | page.next.position;
  cursor.private_[1] = page.next.epoch;
  copy_terminated(page.next.after, cursor.after);
}

}  // namespace obj::client
