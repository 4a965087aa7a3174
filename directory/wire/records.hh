// SPDX-License-Identifier: Apache-2.0
// directory/wire/records.hh -- each record of a message, to and from what it means.
#pragma once

#include <cstdint>
#include <type_traits>
#include <utility>

#include "base/check.hh"
#include "base/files.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"
#include "directory/wire/layout.hh"

namespace obj::directory::wire {

// Packs a copy's generation, state and role into one word of a record.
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

// A record gives only the length of its attributes, which MessageWriter and Records place.
// Every valid record has exactly one value and every value exactly one record.
// REQUIRES of all to_wire(): generations <= kCopyGenerationMax.
ReportRecord to_wire(const CopyReport& report);
ChangeRecord to_wire(const LocationChange& change);
PromoteRecord to_wire(const PromoteOrder& order);
CopyRecord to_wire(const Location& location);
AnswerRecord to_wire(const Answer& answer, bool is_brief = false);  // without its copies
inline const ObjectId& to_wire(const ObjectId& id) { return id; }
inline uint32_t to_wire(uint32_t number) { return number; }

// False: bytes that no sender of this version makes; the value is then unspecified.
[[nodiscard]] bool from_wire(const ReportRecord& record, CopyReport& report);
[[nodiscard]] bool from_wire(const PromoteRecord& record, PromoteOrder& order);
[[nodiscard]] bool from_wire(const AnswerRecord& record, Answer& answer);  // without its copies
// Whether it is a valid record of the commonest kind: a new copy in memory, without attributes.
inline bool is_plain(const ChangeRecord& record) {
  return record.kind == static_cast<uint16_t>(ChangeKind::kAdded) && record.reserved == 0 &&
         record.attribute_bytes == 0 && (record.marks & ~(kMarkFirst | kMarkLast)) == 0 &&
         (record.copy.generation_and_flags & kFlagsMask & ~(kFlagSealed | kFlagPrimary)) == 0 &&
         record.copy.node != kNoNode;
}
// Whether all is zero but the id and the marks of a whole snapshot.
bool says_nothing(const ChangeRecord& record);

// Inline, because a get decodes one change for each object.
[[nodiscard, gnu::always_inline]] inline bool from_wire(const CopyRecord& record,
                                                        Location& location) {
  location.node = {record.node, record.incarnation};
  location.copy.offset = record.offset;
  location.copy.slot = record.slot;
  location.copy.use = SourceUse::kAny;
  if (!unpack(record.generation_and_flags & ~kUseMask, location.copy)) return false;
  location.copy.use = static_cast<SourceUse>((record.generation_and_flags & kUseMask) >> kUseShift);
  if (location.copy.use > SourceUse::kStandby || record.node == kNoNode) return false;
  return location.copy.state != CopyState::kShared || record.incarnation == 0;
}

[[nodiscard, gnu::always_inline]] inline bool from_wire(const ChangeRecord& record,
                                                        LocationChange& change) {
  if (record.kind > static_cast<uint16_t>(ChangeKind::kHidden)) return false;
  change.id = record.id;
  change.kind = static_cast<ChangeKind>(record.kind);
  change.first = (record.marks & kMarkFirst) != 0;
  change.last = (record.marks & kMarkLast) != 0;
  change.shape = {record.data_bytes, record.metadata_bytes, record.origin, record.version};
  const bool has_node = from_wire(record.copy, change.location);
  if (record.reserved != 0 || (record.marks & ~(kMarkFirst | kMarkLast)) != 0) return false;
  switch (change.kind) {
    case ChangeKind::kAdded: return has_node;
    case ChangeKind::kChanged:
    case ChangeKind::kHidden:
    case ChangeKind::kRemoved: return has_node && record.marks == 0;
    case ChangeKind::kNothing: return says_nothing(record);
  }
  return false;
}

[[nodiscard]] inline bool from_wire(const ObjectId& record, ObjectId& id) {
  id = record;
  return true;
}
[[nodiscard]] inline bool from_wire(uint32_t record, uint32_t& number) {
  number = record;
  return true;
}

// What a brief answer has in place of attributes.
inline uint16_t brief_code(const ObjectShape& put) {
  const AttributesRef& attributes = put.attributes;
  const int kind = attributes.is_cache() ? 2 : may_be_manifest(put.data_bytes, attributes) ? 4 : 0;
  return static_cast<uint16_t>((attributes.is_replacing() ? 1 : 0) | kind);
}
// All answers with one code share their attributes. False: no attributes have this code.
[[nodiscard]] bool from_brief_code(uint16_t code, AttributesRef& attributes);

template <class Value>
concept HasShape = requires(Value value) { value.shape.attributes; };

// What a value takes of a message.
template <class Value>
size_t wire_bytes(const Value& value) {
  const size_t fixed_bytes = sizeof(decltype(to_wire(value)));
  if constexpr (HasShape<Value>) return fixed_bytes + encoded_bytes(value.shape.attributes);
  return fixed_bytes;
}

// The record in which a value travels.
template <class Value>
using RecordOf = std::remove_cvref_t<decltype(to_wire(std::declval<const Value&>()))>;

}  // namespace obj::directory::wire
