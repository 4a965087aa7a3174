// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/read_wire.hh -- messages of the reads service: "Reads" in docs/internals/ucx.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <type_traits>
#include <vector>

#include "base/check.hh"
#include "base/object_id.hh"
#include "fabric/message_transport.hh"
#include "fabric/pull/source.hh"
#include "fabric/ucx/frame.hh"

namespace obj::ucx {

// Larger reads travel over a direct connection or as bulk frames, smaller ones inside answers.
inline constexpr size_t kInlineReadBytesMax = 8 * 1024;

enum class OrderKind : uint8_t { kRead = 1, kCheck, kHurry };

// What is asked for. `number` names it in the answer.
struct OrderRecord {
  uint32_t number;
  OrderKind kind;
  uint8_t has_begun = 0;               // 0 or 1, as in Source
  ClaimKind claim = ClaimKind::kNone;  // of a check
  uint8_t reserved;
  ObjectId id;
  uint32_t slot;
  uint32_t size_bytes;  // > 0 if a read, else 0
  uint64_t generation;
  uint64_t extent_offset;
  uint64_t object_offset;   // 0 unless a read
  uint64_t data_bytes = 0;  // these two as in ReadOrder; 0 unless a read
  uint32_t metadata_bytes = 0;
  uint32_t reserved1 = 0;
};
static_assert(sizeof(OrderRecord) == 72 && offsetof(OrderRecord, id) == 8 &&
              offsetof(OrderRecord, generation) == 32 &&
              offsetof(OrderRecord, object_offset) == 48 &&
              std::is_trivially_copyable_v<OrderRecord>);

enum class AnswerKind : uint8_t {
  kData = 1,
  kSighting,
  kStale,
  kRefused,
  kCancelled,
  kDamaged,
  kUnreadable,
  kVerifying
};

struct AnswerRecord {
  uint32_t number;
  AnswerKind kind;
  uint8_t reserved[3];
  uint32_t content_bytes;  // after the record: the data, a SightingRecord, or 0
  uint32_t reserved1;
};
static_assert(sizeof(AnswerRecord) == 16);

struct SightingRecord {
  ObjectId id;
  uint64_t generation;
  uint64_t extent_offset;
  uint64_t data_bytes;
  uint64_t ready_bytes;
  uint32_t metadata_bytes;
  uint32_t reserved;
};
static_assert(sizeof(SightingRecord) == 56 && offsetof(SightingRecord, metadata_bytes) == 48);

enum class ReadMessageType : uint16_t { kOrders = 1, kAnswers, kStream };

struct ReadMessageHeader {
  ReadMessageType type;
  uint16_t count;
  uint32_t reserved;
};
static_assert(sizeof(ReadMessageHeader) == 8);

inline constexpr size_t kOrdersMax =
    (MessageTransport::kMessageBytesMax - sizeof(ReadMessageHeader)) / sizeof(OrderRecord);
static_assert(kOrdersMax <= UINT16_MAX);
static_assert(sizeof(ReadMessageHeader) + sizeof(AnswerRecord) + kInlineReadBytesMax <=
              MessageTransport::kMessageBytesMax);

// One answer of a message; `content` lies in the message.
struct Answer {
  uint32_t number = 0;
  AnswerKind kind = AnswerKind::kRefused;
  std::span<const std::byte> content{};
  SlotSighting sighting{};  // if kSighting
};

// Nothing: the message breaks the rules of the page. Decoded whole before any of it is believed.
std::optional<std::vector<OrderRecord>> decode_orders(std::span<const std::byte> message);
std::optional<std::vector<Answer>> decode_answers(std::span<const std::byte> message);
// The same into a vector that is used again and again; it only grows. Empty: the message is bad.
std::span<const Answer> decode_answers(std::span<const std::byte> message,
                                       std::vector<Answer>& room);

// Where the holder takes direct connections (fabric/direct/connector.hh).
struct StreamOffer {
  uint16_t port;
};

// The whole message.
std::vector<std::byte> encode_stream_offer(const StreamOffer& offer);
// Nothing: it is no offer.
std::optional<StreamOffer> decode_stream_offer(std::span<const std::byte> message);

// Collects records into messages of at most kMessageBytesMax.
class ReadMessageWriter {
 public:
  explicit ReadMessageWriter(ReadMessageType type);

  bool empty() const { return count_ == 0; }
  bool has_room(size_t bytes) const {
    return count_ < UINT16_MAX && MessageTransport::kMessageBytesMax - size_ >= bytes;
  }
  static constexpr size_t bytes_of_answer(size_t content_bytes) {
    return sizeof(AnswerRecord) + content_bytes;
  }

  // REQUIRES: has_room() of what is added.
  void add(const OrderRecord& order) {
    OBJ_CHECK(type_ == ReadMessageType::kOrders && has_room(sizeof(order)));
    append(order);
    count_++;
  }
  void add_answer(uint32_t number, AnswerKind kind, std::span<const std::byte> content = {});
  void add_sighting(uint32_t number, const SlotSighting& sighting);

  // The message; valid until the next add or clear.
  std::span<const std::byte> message();
  void clear() {
    count_ = 0;
    size_ = sizeof(ReadMessageHeader);
  }

 private:
  template <class Record>
  void append(const Record& record) {
    std::memcpy(&bytes_[size_], &record, sizeof(record));
    size_ += sizeof(record);
  }

  ReadMessageType type_;
  uint32_t count_ = 0;
  size_t size_ = sizeof(ReadMessageHeader);
  std::vector<std::byte> bytes_;  // room for the longest message
};

}  // namespace obj::ucx
