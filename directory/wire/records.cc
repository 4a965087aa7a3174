// SPDX-License-Identifier: Apache-2.0
#include "directory/wire/records.hh"

#include <array>
#include <utility>

#include "base/check.hh"

namespace obj::directory::wire {
namespace {

uint16_t attribute_bytes(const ObjectShape& shape) {
  return static_cast<uint16_t>(encoded_bytes(shape.attributes));
}

// What a node says of a record on shared storage.
ReportRecord stored_to_wire(const CopyReport& report) {
  const bool is_held = report.kind == ReportKind::kHeld;
  OBJ_CHECK(report.copy.generation <= UINT32_MAX);
  return {.id = report.id,
          .data_bytes = report.shape.data_bytes,
          .offset = report.copy.offset,
          .generation_and_flags = uint64_t{report.writer} << 32 | report.copy.generation,
          .metadata_bytes = report.shape.metadata_bytes,
          .origin = report.shape.origin,
          .slot = report.copy.slot,
          .kind = is_held ? kKindStored : kKindUnstored,
          .attribute_bytes = attribute_bytes(report.shape),
          .version = report.shape.version};
}

// REQUIRES: id, shape, offset and slot are filled in.
bool stored_from_wire(const ReportRecord& record, CopyReport& report) {
  report.writer = static_cast<uint32_t>(record.generation_and_flags >> 32);
  report.copy.generation = static_cast<uint32_t>(record.generation_and_flags);
  report.copy.state = CopyState::kPartial;
  report.copy.role = CopyRole::kSecondary;
  report.kind = ReportKind::kRemoved;
  if (report.writer == kNoNode) return false;
  if (record.kind == kKindUnstored) return report == unstored(report.id, report.writer);
  report.kind = ReportKind::kHeld;
  report.copy.state = CopyState::kShared;
  report.copy.role = CopyRole::kPrimary;
  return is_record(report.copy);
}

}  // namespace

ReportRecord to_wire(const CopyReport& report) {
  if (report.writer != kNoNode) return stored_to_wire(report);
  const uint16_t held_kind = report.is_unconfirmed ? kKindUnconfirmed : kKindHeld;
  return {.id = report.id,
          .data_bytes = report.shape.data_bytes,
          .offset = report.copy.offset,
          .generation_and_flags = pack(report.copy),
          .metadata_bytes = report.shape.metadata_bytes,
          .origin = report.shape.origin,
          .slot = report.copy.slot,
          .kind = report.kind == ReportKind::kHeld ? held_kind : kKindRemoved,
          .attribute_bytes = attribute_bytes(report.shape),
          .version = report.shape.version};
}

bool from_wire(const ReportRecord& record, CopyReport& report) {
  report.id = record.id;
  report.shape = {record.data_bytes, record.metadata_bytes, record.origin, record.version};
  report.copy.offset = record.offset;
  report.copy.slot = record.slot;
  report.is_unconfirmed = record.kind == kKindUnconfirmed;
  const bool is_held =
      record.kind == kKindHeld || record.kind == kKindStored || report.is_unconfirmed;
  if (!is_held && record.attribute_bytes != 0) return false;
  if (record.kind == kKindStored || record.kind == kKindUnstored) {
    return stored_from_wire(record, report);
  }
  report.writer = kNoNode;
  report.kind = is_held ? ReportKind::kHeld : ReportKind::kRemoved;
  if (!unpack(record.generation_and_flags, report.copy)) return false;
  if (is_held) return report.copy.state != CopyState::kShared;
  return record.kind == kKindRemoved &&
         report == removed(report.id, report.copy.slot, report.copy.generation);
}

CopyRecord to_wire(const Location& location) {
  return {.offset = location.copy.offset,
          .generation_and_flags = pack(location.copy) | static_cast<uint64_t>(location.copy.use)
                                                            << kUseShift,
          .incarnation = location.node.incarnation,
          .node = location.node.node,
          .slot = location.copy.slot};
}

AnswerRecord to_wire(const Answer& answer, bool is_brief) {
  return {.data_bytes = answer.shape.data_bytes,
          .metadata_bytes = answer.shape.metadata_bytes,
          .origin = answer.status > LookupStatus::kRetry ? answer.last_holder : answer.shape.origin,
          .copies_known = answer.copies_known,
          .status = static_cast<uint8_t>(answer.status),
          .copies_shown = static_cast<uint8_t>(answer.copies_shown),
          .attribute_bytes = is_brief ? brief_code(answer.shape) : attribute_bytes(answer.shape),
          .version = answer.shape.version};
}

bool from_wire(const AnswerRecord& record, Answer& answer) {
  answer.shape = {record.data_bytes, record.metadata_bytes, record.origin, record.version};
  answer.copies_known = record.copies_known;
  answer.copies_shown = record.copies_shown;
  answer.status = static_cast<LookupStatus>(record.status);
  const bool shows_all_it_may =
      record.copies_shown == record.copies_known ||
      (record.copies_shown == kCopiesShownMax && record.copies_known > kCopiesShownMax);
  if (answer.status == LookupStatus::kFound) {
    return shows_all_it_may && record.copies_shown > 0 && record.copies_shown <= kCopiesShownMax;
  }
  if (answer.status > LookupStatus::kRetry)
    answer.last_holder = std::exchange(answer.shape.origin, 0);
  return answer.status >= LookupStatus::kUnknown && answer.status <= LookupStatus::kSilent &&
         record.copies_known == 0 && record.copies_shown == 0 && answer.shape == ObjectShape{} &&
         record.attribute_bytes == 0;
}

bool from_brief_code(uint16_t code, AttributesRef& attributes) {
  static const std::array kByCode{
      AttributesRef(), AttributesRef({.is_replacing = true}),
      AttributesRef({.retention = Retention::kCache}),
      AttributesRef({.retention = Retention::kCache, .is_replacing = true}),
      // Any scope and any name make may_be_manifest() true.
      AttributesRef({.scope = 1, .name = "?"}),
      AttributesRef({.scope = 1, .name = "?", .is_replacing = true})};
  if (code >= kByCode.size()) return false;
  attributes = kByCode[code];
  return true;
}

ChangeRecord to_wire(const LocationChange& change) {
  return {.id = change.id,
          .data_bytes = change.shape.data_bytes,
          .metadata_bytes = change.shape.metadata_bytes,
          .origin = change.shape.origin,
          .copy = to_wire(change.location),
          .kind = static_cast<uint16_t>(change.kind),
          .marks = static_cast<uint16_t>((change.first ? kMarkFirst : 0) |
                                         (change.last ? kMarkLast : 0)),
          .attribute_bytes = attribute_bytes(change.shape),
          .reserved = 0,
          .version = change.shape.version};
}

bool says_nothing(const ChangeRecord& record) {
  const CopyRecord& copy = record.copy;
  return record.marks == (kMarkFirst | kMarkLast) &&
         (record.data_bytes | record.metadata_bytes | record.origin | record.version |
          record.attribute_bytes) == 0 &&
         (copy.offset | copy.generation_and_flags | copy.incarnation | copy.node | copy.slot) == 0;
}

PromoteRecord to_wire(const PromoteOrder& order) {
  OBJ_CHECK(order.generation <= kCopyGenerationMax);
  return {.id = order.id, .generation = order.generation, .slot = order.slot, .reserved = 0};
}

bool from_wire(const PromoteRecord& record, PromoteOrder& order) {
  order = {record.id, record.generation, record.slot};
  return record.generation <= kCopyGenerationMax && record.reserved == 0;
}

}  // namespace obj::directory::wire
