// SPDX-License-Identifier: Apache-2.0
// tests/directory/wire_samples.hh -- one message of every type, and what is true of any bytes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <random>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/check.hh"
#include "directory/wire/message_writer.hh"
#include "directory/wire/messages.hh"

namespace obj::directory::wire {

using Bytes = std::vector<std::byte>;

inline Bytes copy(std::span<const std::byte> bytes) { return {bytes.begin(), bytes.end()}; }

// One overload for each message.
struct Encoder {
  MessageWriter& writer;
  using Encoded = std::span<const std::byte>;

  template <class Value>
  Encoded records(Type type, uint64_t sequence, const Records<Value>& values) {
    writer.begin(type, sequence);
    for (size_t i = 0; i < values.size(); i++) writer.add(values[i]);
    return writer.finish();
  }
  template <class List, class Value>
  Encoded list(Type type, uint64_t cookie, List values, Value value) {
    writer.begin(type, cookie);
    while (values.next(value)) writer.add(value);
    return writer.finish();
  }

  Encoded operator()(const Register& m) {
    return encode_register(writer, m.info, m.is_first, m.seen, m.release, m.accepted);
  }
  Encoded operator()(const Heartbeat& m) { return encode_heartbeat(writer, m.load); }
  Encoded operator()(const Report& m) { return records(Type::kReport, m.sequence, m.reports); }
  Encoded operator()(const InventoryBegin& m) {
    return encode_bare(writer, Type::kInventoryBegin, m.sequence);
  }
  Encoded operator()(const InventoryEnd& m) {
    return encode_bare(writer, Type::kInventoryEnd, m.sequence);
  }
  Encoded operator()(const Lookup& m) {
    return records(m.is_brief ? Type::kBriefLookup : Type::kLookup, m.cookie, m.ids);
  }
  Encoded operator()(const Subscribe& m) { return records(Type::kSubscribe, m.cookie, m.ids); }
  Encoded operator()(const Unsubscribe& m) { return records(Type::kUnsubscribe, m.cookie, m.ids); }
  Encoded operator()(const NodeQuery& m) { return records(Type::kNodeQuery, m.cookie, m.nodes); }
  Encoded operator()(const NodeList& m) { return encode_node_list(writer, m.cookie, m.after); }
  Encoded operator()(const Registered& m) { return encode_registered(writer, m); }
  Encoded operator()(const Reported& m) {
    writer.begin(Type::kReported, m.sequence);
    writer.add_body(ReportedBody{m.refused, 0});
    return writer.finish();
  }
  Encoded operator()(const Located& m) {
    return list(m.answers.is_brief() ? Type::kBriefLocated : Type::kLocated, m.cookie, m.answers,
                Answer{});
  }
  Encoded operator()(const Subscribed& m) {
    return records(Type::kSubscribed, m.cookie, m.changes);
  }
  Encoded operator()(const Changes& m) { return records(Type::kChanges, 0, m.changes); }
  Encoded operator()(const StoreTrouble& m) { return encode_store_trouble(writer, m.text); }
  Encoded operator()(const TopicMessage& m) { return encode_topic(writer, m); }
  Encoded operator()(const PromoteOrders& m) { return records(Type::kPromoteOrders, 0, m.orders); }
  Encoded operator()(const Nodes& m) {
    return list(Type::kNodes, m.cookie, m.answers, NodeAnswer{});
  }
};

// Encodes a message into the bytes that it was decoded from.
inline std::span<const std::byte> encode(MessageWriter& writer, const Message& message) {
  return std::visit(Encoder{writer}, message);
}

inline ObjectId numbered_id(uint64_t number) {
  ObjectId id;
  for (size_t i = 0; i < 8; i++) id.bytes[i] = static_cast<uint8_t>(number >> 8 * i);
  return id;
}

inline Location sample_location(uint32_t node) {
  if (node % 5 == 4) return {{node, uint64_t{node} << 40}, spilled_copy(node * 31)};
  if (node % 5 == 3) return {{node, 0}, shared_copy(node * 7, node, node * 3, UINT32_MAX - node)};
  return {{node, uint64_t{node} << 40},
          {.offset = 64 * node,
           .generation = kCopyGenerationMax - node,
           .slot = node + 7,
           .state = node % 2 == 0 ? CopyState::kSealed : CopyState::kPartial,
           .role = node % 3 == 0 ? CopyRole::kPrimary : CopyRole::kSecondary}};
}

inline AttributesRef sample_attributes(uint32_t number) {
  if (number % 2 == 1) return {};
  return AttributesRef(
      {.retention = Retention::kKeep, .scope = number, .name = std::string(number % 5, 'n')});
}

inline CopyReport sample_report(uint32_t number) {
  if (number % 3 == 0) return removed(numbered_id(number), number, number * 5);
  if (number % 7 == 0) return unstored(numbered_id(number), number);
  if (number % 5 == 3) {
    return stored(numbered_id(number),
                  {number * 100, number, number * 31, number + 8, sample_attributes(number)},
                  sample_location(number).copy, UINT32_MAX - number);
  }
  return held(numbered_id(number),
              {number * 100, number, number * 31, number + 8, sample_attributes(number)},
              sample_location(number).copy);
}

inline Answer sample_answer(uint32_t copies) {
  Answer answer;
  if (copies == 0) return answer;
  answer.status = LookupStatus::kFound;
  answer.shape = {copies * 1000, copies, copies * 17, copies + 5, sample_attributes(copies)};
  answer.copies_known = copies;
  answer.copies_shown = std::min(copies, kCopiesShownMax);
  for (uint32_t i = 0; i < answer.copies_shown; i++) answer.copies[i] = sample_location(i + 1);
  return answer;
}

inline NodeInfo sample_info() {
  return {.node = {7, 99}, .address = "[fe80::1]:7000", .arena_bytes = 1 << 30};
}

inline std::vector<LocationChange> sample_changes() {
  return {{.id = numbered_id(1),
           .kind = ChangeKind::kAdded,
           .first = true,
           .shape = {1, 2, 3},
           .location = sample_location(4)},
          {.id = numbered_id(1),
           .kind = ChangeKind::kAdded,
           .last = true,
           .shape = {1, 2, 3},
           .location = sample_location(5)},
          {.id = numbered_id(2),
           .kind = ChangeKind::kChanged,
           .shape = {1, 2, 3, 4, sample_attributes(2)},
           .location = sample_location(6)},
          {.id = numbered_id(3),
           .kind = ChangeKind::kRemoved,
           .shape = {},
           .location = sample_location(1)},
          {.id = numbered_id(4), .first = true, .last = true, .shape = {}, .location = {}}};
}

inline std::vector<Bytes> sample_messages() {
  MessageWriter writer;
  std::vector<Bytes> samples;
  const auto keep = [&](std::span<const std::byte> bytes) { samples.push_back(copy(bytes)); };
  const std::vector<ObjectId> ids{numbered_id(1), numbered_id(2), numbered_id(3)};

  keep(encode_register(writer, sample_info()));
  keep(encode_heartbeat(writer, {123, 45}));
  std::vector<CopyReport> reports;
  for (uint32_t i = 1; i <= 64; i++) reports.push_back(sample_report(i));
  keep(encode_records<CopyReport>(writer, Type::kReport, 17, reports));
  keep(encode_bare(writer, Type::kInventoryBegin, 18));
  keep(encode_bare(writer, Type::kInventoryEnd, 19));
  for (const Type type :
       {Type::kLookup, Type::kBriefLookup, Type::kSubscribe, Type::kUnsubscribe}) {
    keep(encode_records<ObjectId>(writer, type, 20, ids));
  }
  const std::vector<uint32_t> numbers{1, 2, 0xffffffff};
  keep(encode_records<uint32_t>(writer, Type::kNodeQuery, 21, numbers));
  keep(encode_node_list(writer, 22, 5));
  keep(encode_topic(writer, {Topic::kLosses, {}}));

  keep(encode_registered(writer, {.started = 1ull << 63,
                                  .applied_sequence = 16,
                                  .lease_ms = 1000,
                                  .status = RegisterStatus::kOldIncarnation,
                                  .inventory_needed = true,
                                  .is_elected = true,
                                  .epoch = {7, 8}}));
  writer.begin(Type::kReported, 17);
  writer.add_body(ReportedBody{3, 0});
  keep(writer.finish());
  for (const Type type : {Type::kLocated, Type::kBriefLocated}) {
    writer.begin(type, 20);
    for (const uint32_t copies : {1u, 0u, 8u, 1000u}) writer.add(sample_answer(copies));
    keep(writer.finish());
  }
  keep(encode_records<LocationChange>(writer, Type::kSubscribed, 20, sample_changes()));
  keep(encode_records<LocationChange>(writer, Type::kChanges, 0, sample_changes()));
  const std::vector<PromoteOrder> promotions{{ids[0], kCopyGenerationMax, 3}, {ids[1], 0, 0}};
  keep(encode_records<PromoteOrder>(writer, Type::kPromoteOrders, 0, promotions));
  writer.begin(Type::kNodes, 21);
  writer.add(NodeAnswer{NodeStatus::kAlive, sample_info(), {1, 2}});
  NodeAnswer nobody;
  nobody.info.node.node = 12;
  writer.add(nobody);
  keep(writer.finish());
  keep(encode_store_trouble(writer, "full"));
  return samples;
}

// For tests and fuzzers: decodes whatever it is given, looks at all of it, and checks that what was
// accepted is what our encoder makes. Whether it was accepted.
inline bool decode_any(std::span<const std::byte> bytes) {
  // In a block of its own size, so that a sanitizer sees any step beyond its end.
  const Bytes exact = copy(bytes);
  const auto message = decode(exact);
  if (!message) return false;
  MessageWriter writer;
  Bytes again = copy(encode(writer, *message));
  // A struct with fields may have come with more or fewer than we write.
  if (std::holds_alternative<Register>(*message) || std::holds_alternative<Registered>(*message) ||
      std::holds_alternative<Nodes>(*message) || std::holds_alternative<StoreTrouble>(*message)) {
    OBJ_CHECK(copy(encode(writer, decode(again).value())) == again);
    return true;
  }
  const auto header = load<Header>(exact.data());
  auto written = load<Header>(again.data());
  written.clock = header.clock;
  std::memcpy(again.data(), &written, sizeof written);
  OBJ_CHECK(again == exact);
  return true;
}

}  // namespace obj::directory::wire
