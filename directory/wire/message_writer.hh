// SPDX-License-Identifier: Apache-2.0
// directory/wire/message_writer.hh -- puts one message together, record by record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <vector>

#include "base/check.hh"
#include "base/cpu/message_copy.hh"
#include "directory/wire/messages.hh"

namespace obj::directory::wire {

// Its memory is reused from message to message.
class MessageWriter {
 public:
  // Each message carries the time of `clock`, or 0 without one.
  explicit MessageWriter(const VersionClock* clock = nullptr) : clock_(clock) {}

  void begin(Type type, uint64_t sequence = 0) {
    header_ = {kMagic, 0, static_cast<uint16_t>(type), 0, 0, sequence, 0};
    attributes_.clear();
    size_ = 0;
    extend(sizeof(Header));
  }

  // Keeps the records. REQUIRES: begun, as a type that has the same ones.
  void turn_into(Type type, uint64_t sequence) {
    header_.type = static_cast<uint16_t>(type);
    header_.sequence = sequence;
  }

  Type type() const { return static_cast<Type>(header_.type); }
  // No records yet, or not begun.
  bool empty() const { return header_.count == 0; }
  bool fits(size_t bytes) const { return kMessageBytesMax - size_ - attributes_.size() >= bytes; }

  // A fixed part, before any record. REQUIRES of all that add: it fits.
  template <class Body>
  void add_body(const Body& body) {
    static_assert(std::has_unique_object_representations_v<Body>, "padding would leak memory");
    std::memcpy(extend(sizeof body), &body, sizeof body);
  }
  template <class Value>
  void add(const Value& value) {
    add_body(to_wire(value));
    if constexpr (HasShape<Value>) {
      if (value.shape.attributes) queue_attributes(value.shape.attributes);
    }
    header_.count++;
  }
  void add_all(std::span<const ObjectId> ids) {
    message_copy(extend(ids.size_bytes()), std::as_bytes(ids).data(), ids.size_bytes());
    header_.count += static_cast<uint32_t>(ids.size());
  }
  template <class Value>
  void add_all(std::span<const Value> values) {
    for (const Value& value : values) add(value);
  }
  // An answer with its copies, and with its attributes unless the message is brief.
  void add(const Answer& answer);
  void add(const NodeAnswer& answer);
  void add_bytes(std::span<const std::byte> bytes) {
    if (!bytes.empty()) std::memcpy(extend(bytes.size()), bytes.data(), bytes.size());
  }

  // The message; valid until begin() or clear().
  std::span<const std::byte> finish() {
    if (attributes_.size() > 0) add_attributes();
    header_.clock = clock_ != nullptr ? clock_->now() : 0;
    header_.message_bytes = static_cast<uint32_t>(size_);
    std::memcpy(bytes_.data(), &header_, sizeof(header_));
    return {bytes_.data(), size_};
  }
  // Back to "not begun".
  void clear() {
    header_ = {};
    size_ = 0;
    attributes_.clear();
  }

 private:
  // Returns the place of `count` more bytes.
  std::byte* extend(size_t count) {
    OBJ_CHECK(fits(count));
    if (size_ + count > bytes_.size()) grow(size_ + count);
    size_ += count;
    return bytes_.data() + size_ - count;
  }
  void grow(size_t size);
  void queue_attributes(const AttributesRef& attributes);
  void add_attributes();

  const VersionClock* clock_;
  Header header_{};
  std::vector<std::byte> bytes_;
  size_t size_ = 0;        // of the message in bytes_
  ByteWriter attributes_;  // not yet in bytes_
};

// ---- messages without records -------------------------------------------------------------------

// REQUIRES: the address is 1..255 printable bytes without spaces.
std::span<const std::byte> encode_register(MessageWriter& writer, const NodeInfo& info,
                                           bool is_first = true, const SeenStoreState& seen = {},
                                           const std::string& release = {}, Version accepted = 0);
std::span<const std::byte> encode_heartbeat(MessageWriter& writer, const NodeLoad& load);
std::span<const std::byte> encode_registered(MessageWriter& writer, const Registered& answer);
std::span<const std::byte> encode_node_list(MessageWriter& writer, uint64_t cookie, NodeId after);
std::span<const std::byte> encode_topic(MessageWriter& writer, const TopicMessage& message);
std::span<const std::byte> encode_store_trouble(MessageWriter& writer, const std::string& text);
// Any type that is nothing but its number.
std::span<const std::byte> encode_bare(MessageWriter& writer, Type type, uint64_t sequence);

// ---- messages of equal records -----------------------------------------------------------------

template <class Value>
std::span<const std::byte> encode_records(MessageWriter& writer, Type type, uint64_t sequence,
                                          std::span<const Value> values) {
  writer.begin(type, sequence);
  writer.add_all(values);
  return writer.finish();
}

}  // namespace obj::directory::wire
