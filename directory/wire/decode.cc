// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <type_traits>

#include "directory/wire/messages.hh"

namespace obj::directory::wire {
namespace {

using Bytes = std::span<const std::byte>;

std::unexpected<Error> invalid(const char* why) {
  return std::unexpected(Error{ErrorCode::kInvalid, 0, why});
}

// The next struct of `rest`, taken off it. False: too short.
template <class T>
bool take(Bytes& rest, T& value) {
  if (rest.size() < sizeof(T)) return false;
  value = load<T>(rest.data());
  rest = rest.subspan(sizeof(T));
  return true;
}

bool is_node(const NodeInfo& info) {
  const auto is_visible = [](char letter) { return letter > ' ' && letter <= '~'; };
  return info.node.node != kNoNode && !info.address.empty() &&
         info.address.size() <= kAddressBytesMax && std::ranges::all_of(info.address, is_visible);
}

bool take_attributes(Bytes& rest, size_t attribute_bytes, AttributesRef& attributes) {
  if (rest.size() < attribute_bytes) return false;
  auto decoded = decode_attributes(rest.first(attribute_bytes));
  rest = rest.subspan(attribute_bytes);
  if (decoded) attributes = std::move(*decoded);
  return decoded.has_value();
}

template <class Value>
Result<Records<Value>> records(Bytes body, uint32_t count, uint32_t count_max) {
  using Record = typename Records<Value>::Record;
  if (count > count_max) return invalid("too many records");
  const size_t fixed_bytes = size_t{count} * sizeof(Record);
  if (body.size() < fixed_bytes) return invalid("length of records");
  Bytes rest = body.subspan(fixed_bytes);
  std::vector<AttributesRef> attributes;
  for (size_t i = 0; i < count; i++) {
    if constexpr (std::is_same_v<Record, ChangeRecord>) {
      if (is_plain(load<Record>(body.data() + i * sizeof(Record)))) continue;
    }
    Value value;
    const auto record = load<Record>(body.data() + i * sizeof(Record));
    if (!from_wire(record, value)) return invalid("record");
    if constexpr (HasShape<Value>) {
      if (record.attribute_bytes == 0) continue;
      attributes.resize(i + 1);
      if (!take_attributes(rest, record.attribute_bytes, attributes[i]))
        return invalid("attributes");
    }
  }
  if (!rest.empty()) return invalid("length of records");
  return Records<Value>(body.first(fixed_bytes), std::move(attributes));
}

template <class List, class Value>
Result<List> list(const List& whole, uint32_t count_max) {
  if (whole.left() > count_max) return invalid("too many records");
  List reader = whole;
  Value value;
  while (reader.left() > 0) {
    if (!reader.next(value)) return invalid("record");
  }
  if (!reader.at_end()) return invalid("length of records");
  return whole;
}

template <class M>
Result<Message> decode_fields(const Header& header, Bytes body) {
  auto message = decode_record<M>(body);
  if (!message || header.count != 0) return invalid("fields");
  if constexpr (std::is_same_v<M, Register>) {
    if (!is_node(message->info)) return invalid("register");
  }
  return std::move(*message);
}

Result<Message> decode_heartbeat(const Header& header, Bytes body) {
  HeartbeatBody fixed;
  if (!take(body, fixed) || !body.empty() || header.count != 0 || fixed.reserved != 0) {
    return invalid("heartbeat");
  }
  return Heartbeat{{fixed.used_bytes, fixed.load}};
}

Result<Message> decode_node_list(const Header& header, Bytes body) {
  NodeListBody fixed;
  if (!take(body, fixed) || !body.empty() || header.count != 0 || fixed.reserved != 0) {
    return invalid("node list");
  }
  return NodeList{header.sequence, fixed.after};
}

Result<Message> decode_reported(const Header& header, Bytes body) {
  ReportedBody fixed;
  if (!take(body, fixed) || fixed.reserved != 0 || !body.empty() || header.count != 0)
    return invalid("reported");
  return Reported{header.sequence, fixed.refused};
}

Result<Message> decode_brief_lookup(const Header& header, Bytes body) {
  OBJ_TRY(const auto ids, records<ObjectId>(body, header.count, kLookupIdsMax));
  return Lookup{.cookie = header.sequence, .ids = ids, .is_brief = true};
}

Result<Message> decode_topic(const Header& header, Bytes body) {
  if (header.sequence >= kTopics || header.count != 0) return invalid("topic");
  if (body.size() > kTopicMessageBytesMax) return invalid("length");
  return TopicMessage{static_cast<Topic>(header.sequence), body};
}

// A message that is nothing but its number.
template <class M>
Result<Message> decode_bare(const Header& header, Bytes body) {
  if (!body.empty() || header.count != 0) return invalid("length");
  return M{header.sequence};
}

template <class M, class Value>
Result<Message> decode_numbered(const Header& header, Bytes body, uint32_t count_max) {
  OBJ_TRY(auto values, records<Value>(body, header.count, count_max));
  return M{header.sequence, std::move(values)};
}

template <class M, class Value>
Result<Message> decode_unnumbered(const Header& header, Bytes body) {
  OBJ_TRY(auto values, records<Value>(body, header.count, kMessageBytesMax));
  return M{std::move(values)};
}

template <class M, class List, class Value>
Result<Message> decode_list(const Header& header, Bytes body, uint32_t count_max, auto... form) {
  OBJ_TRY(const auto values, (list<List, Value>(List(body, header.count, form...), count_max)));
  return M{header.sequence, values};
}

// Whether this type uses the header's sequence; the others must leave it 0.
bool is_numbered(Type type) {
  switch (type) {
    case Type::kRegister:
    case Type::kHeartbeat:
    case Type::kRegistered:
    case Type::kStoreTrouble:
    case Type::kChanges:
    case Type::kPromoteOrders: return false;
    default: return true;
  }
}

Result<Message> decode_body(const Header& header, Bytes body) {
  if (header.sequence != 0 && !is_numbered(static_cast<Type>(header.type))) {
    return invalid("sequence");
  }
  switch (static_cast<Type>(header.type)) {
    case Type::kRegister: return decode_fields<Register>(header, body);
    case Type::kHeartbeat: return decode_heartbeat(header, body);
    case Type::kReport: return decode_numbered<Report, CopyReport>(header, body, kReportsMax);
    case Type::kInventoryBegin: return decode_bare<InventoryBegin>(header, body);
    case Type::kInventoryEnd: return decode_bare<InventoryEnd>(header, body);
    case Type::kLookup: return decode_numbered<Lookup, ObjectId>(header, body, kLookupIdsMax);
    case Type::kBriefLookup: return decode_brief_lookup(header, body);
    case Type::kSubscribe: return decode_numbered<Subscribe, ObjectId>(header, body, kIdsMax);
    case Type::kUnsubscribe: return decode_numbered<Unsubscribe, ObjectId>(header, body, kIdsMax);
    case Type::kNodeQuery: return decode_numbered<NodeQuery, NodeId>(header, body, kNodesMax);
    case Type::kNodeList: return decode_node_list(header, body);
    case Type::kRegistered: return decode_fields<Registered>(header, body);
    case Type::kStoreTrouble: return decode_fields<StoreTrouble>(header, body);
    case Type::kReported: return decode_reported(header, body);
    case Type::kLocated: return decode_list<Located, Answers, Answer>(header, body, kLookupIdsMax);
    case Type::kBriefLocated:
      return decode_list<Located, Answers, Answer>(header, body, kLookupIdsMax, /*is_brief*/ true);
    case Type::kSubscribed:
      return decode_numbered<Subscribed, LocationChange>(header, body, kMessageBytesMax);
    case Type::kChanges: return decode_unnumbered<Changes, LocationChange>(header, body);
    case Type::kBundle: return invalid("bundle");  // see unbundle()
    case Type::kTopic: return decode_topic(header, body);
    case Type::kPromoteOrders: return decode_unnumbered<PromoteOrders, PromoteOrder>(header, body);
    case Type::kNodes: return decode_list<Nodes, NodeAnswers, NodeAnswer>(header, body, kNodesMax);
  }
  return invalid("type");
}

}  // namespace

[[gnu::flatten]] bool Answers::next(Answer& answer) {
  AnswerRecord record;
  if (left_ == 0 || !take(rest_, record) || !from_wire(record, answer)) return false;
  for (uint32_t i = 0; i < answer.copies_shown; i++) {
    CopyRecord copy;
    if (!take(rest_, copy) || !from_wire(copy, answer.copies[i])) return false;
  }
  left_--;
  if (record.attribute_bytes == 0) return true;
  if (is_brief_) return from_brief_code(record.attribute_bytes, answer.shape.attributes);
  return take_attributes(rest_, record.attribute_bytes, answer.shape.attributes);
}

bool NodeAnswers::next(NodeAnswer& answer) {
  if (left_ == 0) return false;
  left_--;
  ByteReader in(rest_);
  answer = {};
  read_field(in, answer);
  rest_ = rest_.last(in.left());
  if (in.has_failed() || answer.status < NodeStatus::kAlive) return false;
  return answer.status == NodeStatus::kUnknown ? answer.info.address.empty() : is_node(answer.info);
}

Result<Message> decode(std::span<const std::byte> bytes) {
  if (bytes.size() < sizeof(Header)) return invalid("shorter than a header");
  if (bytes.size() > kMessageBytesMax) return invalid("longer than any message");
  const auto header = load<Header>(bytes.data());
  if (header.magic != kMagic || header.reserved != 0) return invalid("not a directory message");
  if (header.message_bytes != bytes.size()) return invalid("length");
  return decode_body(header, bytes.subspan(sizeof(Header)));
}

}  // namespace obj::directory::wire
