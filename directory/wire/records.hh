// SPDX-License-Identifier: Apache-2.0
// directory/wire/records.hh -- each record of a message, to and from what it means.
#pragma once

#include <cstdint>

#include "directory/location.hh"
#include "directory/location_answer.hh"
#include "directory/wire/layout.hh"

namespace obj::directory::wire {

// A record gives only the length of its attributes, which MessageWriter and Records place.
// Every valid record has exactly one value and every value exactly one record.
// REQUIRES of all to_wire(): generations <= kCopyGenerationMax.
ReportRecord to_wire(const CopyReport& report);
ChangeRecord to_wire(const LocationChange& change);
FreeRequestRecord to_wire(const FreeRequest& request);
FreeRecord to_wire(const FreeOrder& order);
PromoteRecord to_wire(const PromoteOrder& order);
CopyRecord to_wire(const Location& location);
AnswerRecord to_wire(const Answer& answer);  // without its copies
inline const ObjectId& to_wire(const ObjectId& id) { return id; }
inline uint32_t to_wire(uint32_t number) { return number; }
inline uint64_t to_wire(uint64_t number) { return number; }

// False: bytes that no sender of this version makes; the value is then unspecified.
[[nodiscard]] bool from_wire(const ReportRecord& record, CopyReport& report);
[[nodiscard]] bool from_wire(const ChangeRecord& record, LocationChange& change);
[[nodiscard]] bool from_wire(const FreeRequestRecord& record, FreeRequest& request);
[[nodiscard]] bool from_wire(const FreeRecord& record, FreeOrder& order);
[[nodiscard]] bool from_wire(const PromoteRecord& record, PromoteOrder& order);
[[nodiscard]] bool from_wire(const CopyRecord& record, Location& location);
[[nodiscard]] bool from_wire(const AnswerRecord& record, Answer& answer);  // without its copies
[[nodiscard]] inline bool from_wire(const ObjectId& record, ObjectId& id) {
  id = record;
  return true;
}
[[nodiscard]] inline bool from_wire(uint64_t record, uint64_t& number) {
  number = record;
  return true;
}
[[nodiscard]] inline bool from_wire(uint32_t record, uint32_t& number) {
  number = record;
  return true;
}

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
struct RecordOf;
template <>
struct RecordOf<CopyReport> {
  using Type = ReportRecord;
};
template <>
struct RecordOf<LocationChange> {
  using Type = ChangeRecord;
};
template <>
struct RecordOf<FreeRequest> {
  using Type = FreeRequestRecord;
};
template <>
struct RecordOf<uint64_t> {
  using Type = uint64_t;
};
template <>
struct RecordOf<FreeOrder> {
  using Type = FreeRecord;
};
template <>
struct RecordOf<PromoteOrder> {
  using Type = PromoteRecord;
};
template <>
struct RecordOf<ObjectId> {
  using Type = ObjectId;
};
template <>
struct RecordOf<uint32_t> {
  using Type = uint32_t;
};

}  // namespace obj::directory::wire
