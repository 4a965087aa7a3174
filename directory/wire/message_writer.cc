// SPDX-License-Identifier: Apache-2.0
#include "directory/wire/message_writer.hh"

#include <algorithm>

namespace obj::directory::wire {
namespace {

template <HasFields Body>
std::span<const std::byte> encode_fields(MessageWriter& writer, Type type, const Body& body) {
  writer.begin(type);
  writer.add_bytes(encode_record(body).bytes());
  return writer.finish();
}

}  // namespace

void MessageWriter::grow(size_t size) { bytes_.resize(std::min(2 * size, kMessageBytesMax)); }

void MessageWriter::queue_attributes(const AttributesRef& attributes) {
  OBJ_CHECK(fits(encoded_bytes(attributes)));
  encode_attributes(attributes, attributes_);
}

void MessageWriter::add_attributes() {
  if (size_ + attributes_.size() > bytes_.size()) grow(size_ + attributes_.size());
  std::copy_n(attributes_.bytes().data(), attributes_.size(), bytes_.data() + size_);
  size_ += attributes_.size();
  attributes_.clear();
}

void MessageWriter::add(const Answer& answer) {
  const bool is_brief = type() == Type::kBriefLocated;
  add_body(to_wire(answer, is_brief));
  for (const Location& location : answer.shown()) add_body(to_wire(location));
  if (!is_brief && answer.shape.attributes) {
    queue_attributes(answer.shape.attributes);
    add_attributes();
  }
  header_.count++;
}

void MessageWriter::add(const NodeAnswer& answer) {
  add_bytes(encode_record(answer).bytes());
  header_.count++;
}

std::span<const std::byte> encode_register(MessageWriter& writer, const NodeInfo& info,
                                           bool is_first, const SeenStoreState& seen,
                                           const std::string& release, Version accepted) {
  OBJ_CHECK(!info.address.empty() && info.address.size() <= kAddressBytesMax &&
            info.node.node != kNoNode);
  return encode_fields(writer, Type::kRegister, Register{info, is_first, seen, release, accepted});
}

std::span<const std::byte> encode_heartbeat(MessageWriter& writer, const NodeLoad& load) {
  writer.begin(Type::kHeartbeat);
  writer.add_body(HeartbeatBody{load.used_bytes, load.load, 0});
  return writer.finish();
}

std::span<const std::byte> encode_registered(MessageWriter& writer, const Registered& answer) {
  return encode_fields(writer, Type::kRegistered, answer);
}

std::span<const std::byte> encode_store_trouble(MessageWriter& writer, const std::string& text) {
  return encode_fields(writer, Type::kStoreTrouble, StoreTrouble{text});
}

std::span<const std::byte> encode_node_list(MessageWriter& writer, uint64_t cookie, NodeId after) {
  writer.begin(Type::kNodeList, cookie);
  writer.add_body(NodeListBody{after, 0});
  return writer.finish();
}

std::span<const std::byte> encode_topic(MessageWriter& writer, const TopicMessage& message) {
  OBJ_CHECK(message.body.size() <= kTopicMessageBytesMax);
  writer.begin(Type::kTopic, static_cast<uint64_t>(message.topic));
  writer.add_bytes(message.body);
  return writer.finish();
}

std::span<const std::byte> encode_bare(MessageWriter& writer, Type type, uint64_t sequence) {
  writer.begin(type, sequence);
  return writer.finish();
}

}  // namespace obj::directory::wire
