// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/read_wire.hh"

#include <algorithm>

#include "base/byte_codec.hh"
#include "base/check.hh"

namespace obj::ucx {
namespace {

bool is_zero(std::span<const uint8_t> reserved) {
  return std::ranges::all_of(reserved, [](uint8_t byte) { return byte == 0; });
}

// 0: not a message of this type.
uint32_t take_header(ByteReader& in, ReadMessageType type) {
  const auto header = in.fixed<ReadMessageHeader>();
  return header.type == type && header.reserved == 0 ? header.count : 0;
}

bool is_valid(const OrderRecord& order) {
  if (order.reserved != 0 || order.reserved1 != 0 || order.has_begun > 1) return false;
  if (order.claim > ClaimKind::kLast) return false;
  switch (order.kind) {
    case OrderKind::kRead: return order.size_bytes > 0 && order.claim == ClaimKind::kNone;
    case OrderKind::kCheck:
    case OrderKind::kHurry:
      return order.size_bytes == 0 && order.object_offset == 0 && order.data_bytes == 0 &&
             order.metadata_bytes == 0;
  }
  return false;
}

bool take_content(Answer& answer) {
  switch (answer.kind) {
    case AnswerKind::kData:
      return !answer.content.empty() && answer.content.size() <= kInlineReadBytesMax;
    case AnswerKind::kSighting: {
      SightingRecord record;
      if (answer.content.size() != sizeof record) return false;
      std::memcpy(&record, answer.content.data(), sizeof record);
      answer.sighting = {record.id,         record.generation,     record.extent_offset,
                         record.data_bytes, record.metadata_bytes, record.ready_bytes};
      return record.reserved == 0;
    }
    case AnswerKind::kStale:
    case AnswerKind::kRefused:
    case AnswerKind::kDamaged:
    case AnswerKind::kUnreadable:
    case AnswerKind::kVerifying:
    case AnswerKind::kCancelled: return answer.content.empty();
  }
  return false;
}

}  // namespace

std::optional<std::vector<OrderRecord>> decode_orders(std::span<const std::byte> message) {
  ByteReader in(message);
  const uint32_t count = take_header(in, ReadMessageType::kOrders);
  if (count == 0 || message.size() != sizeof(ReadMessageHeader) + count * sizeof(OrderRecord)) {
    return {};
  }
  std::vector<OrderRecord> orders(count);
  for (OrderRecord& order : orders) {
    order = in.fixed<OrderRecord>();
    if (!is_valid(order)) return {};
  }
  return orders;
}

std::span<const Answer> decode_answers(std::span<const std::byte> message,
                                       std::vector<Answer>& room) {
  ByteReader in(message);
  const uint32_t count = take_header(in, ReadMessageType::kAnswers);
  if (count == 0 || count > message.size() / sizeof(AnswerRecord)) return {};
  if (room.size() < count) room.resize(count);
  const std::span<Answer> answers(room.data(), count);
  for (Answer& answer : answers) {
    const auto record = in.fixed<AnswerRecord>();
    if (!is_zero(record.reserved) || record.reserved1 != 0) return {};
    answer.number = record.number;
    answer.kind = record.kind;
    answer.content = in.raw(record.content_bytes);
    if (!take_content(answer)) return {};
  }
  if (!in.is_complete()) return {};
  return answers;
}

std::optional<std::vector<Answer>> decode_answers(std::span<const std::byte> message) {
  std::vector<Answer> answers;
  if (decode_answers(message, answers).empty()) return {};
  return answers;
}

std::vector<std::byte> encode_stream_offer(const StreamOffer& offer) {
  const ReadMessageHeader header{ReadMessageType::kStream, 1, 0};
  std::vector<std::byte> message(sizeof(header) + sizeof(offer));
  std::memcpy(message.data(), &header, sizeof(header));
  std::memcpy(message.data() + sizeof(header), &offer, sizeof(offer));
  return message;
}

std::optional<StreamOffer> decode_stream_offer(std::span<const std::byte> message) {
  ByteReader in(message);
  if (take_header(in, ReadMessageType::kStream) != 1) return {};
  const auto offer = in.fixed<StreamOffer>();
  if (offer.port == 0 || !in.is_complete()) return {};
  return offer;
}

ReadMessageWriter::ReadMessageWriter(ReadMessageType type)
    : type_(type), bytes_(MessageTransport::kMessageBytesMax) {}

void ReadMessageWriter::add_answer(uint32_t number, AnswerKind kind,
                                   std::span<const std::byte> content) {
  OBJ_CHECK(type_ == ReadMessageType::kAnswers && has_room(bytes_of_answer(content.size())));
  append(AnswerRecord{number, kind, {}, static_cast<uint32_t>(content.size()), 0});
  // GCC 12's std::ranges::copy() copies a span byte by byte.
  std::copy_n(content.data(), content.size(), bytes_.data() + size_);
  size_ += content.size();
  count_++;
}

void ReadMessageWriter::add_sighting(uint32_t number, const SlotSighting& sighting) {
  const SightingRecord record{sighting.id,
                              sighting.generation,
                              sighting.offset,
                              sighting.data_bytes,
                              sighting.ready_bytes,
                              sighting.metadata_bytes,
                              0};
  add_answer(number, AnswerKind::kSighting, std::as_bytes(std::span(&record, 1)));
}

std::span<const std::byte> ReadMessageWriter::message() {
  const ReadMessageHeader header{type_, static_cast<uint16_t>(count_), 0};
  std::memcpy(bytes_.data(), &header, sizeof(header));
  return {bytes_.data(), size_};
}

}  // namespace obj::ucx
