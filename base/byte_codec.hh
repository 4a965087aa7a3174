// SPDX-License-Identifier: Apache-2.0
// base/byte_codec.hh -- writes and reads small little-endian messages, field by field.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/object_id.hh"

namespace obj {

static_assert(std::endian::native == std::endian::little);

class ByteWriter {
 public:
  ByteWriter() = default;
  ByteWriter(const ByteWriter&) = default;
  ByteWriter(ByteWriter&& other) noexcept
      : bytes_(std::move(other.bytes_)), size_(std::exchange(other.size_, 0)) {}
  ByteWriter& operator=(ByteWriter other) noexcept {
    bytes_.swap(other.bytes_);
    size_ = other.size_;
    return *this;
  }

  ByteWriter& u8(uint8_t value) { return fixed(value); }
  ByteWriter& u16(uint16_t value) { return fixed(value); }
  ByteWriter& u32(uint32_t value) { return fixed(value); }
  ByteWriter& u64(uint64_t value) { return fixed(value); }
  ByteWriter& id(const ObjectId& value) { return fixed(value); }
  ByteWriter& flag(bool value) { return u8(value ? 1 : 0); }
  // An enum of one byte.
  template <class Enum>
  ByteWriter& choice(Enum value) {
    static_assert(sizeof(Enum) == 1);
    return fixed(value);
  }
  // The length as u16, then the bytes. REQUIRES: at most 65,535 bytes.
  ByteWriter& text(std::string_view value) {
    OBJ_CHECK(value.size() <= UINT16_MAX);
    return u16(static_cast<uint16_t>(value.size())).raw(std::as_bytes(std::span(value)));
  }
  ByteWriter& raw(std::span<const std::byte> value) {
    if (!value.empty()) std::memcpy(extend(value.size()), value.data(), value.size());
    return *this;
  }
  template <class Value>
  ByteWriter& fixed(Value value) {
    std::memcpy(extend(sizeof value), &value, sizeof value);
    return *this;
  }

  // Sets the u16 that ends at `start` to the number of bytes written since.
  void set_length_before(size_t start) {
    OBJ_CHECK(size_ - start <= UINT16_MAX);
    const auto length = static_cast<uint16_t>(size_ - start);
    std::memcpy(bytes_.data() + start - sizeof length, &length, sizeof length);
  }

  std::span<const std::byte> bytes() const { return {bytes_.data(), size_}; }
  size_t size() const { return size_; }
  void clear() { size_ = 0; }

 private:
  static constexpr size_t kFirstBytes = 64;

  // Returns the place of `count` more bytes.
  [[gnu::always_inline]] std::byte* extend(size_t count) {
    if (size_ + count > bytes_.size()) [[unlikely]]
      grow(count);
    size_ += count;
    return bytes_.data() + (size_ - count);
  }
  [[gnu::noinline]] void grow(size_t count) {
    bytes_.resize(size_ + std::max({count, size_, kFirstBytes}));
  }

  std::vector<std::byte> bytes_;
  size_t size_ = 0;  // of the written part of `bytes_`
};

// Reads untrusted bytes. After the first fault every field is zero or empty, so a decoder can read
// all its fields and then ask is_complete() once.
class ByteReader {
 public:
  explicit ByteReader(std::span<const std::byte> bytes) : rest_(bytes) {}

  uint8_t u8() { return fixed<uint8_t>(); }
  uint16_t u16() { return fixed<uint16_t>(); }
  uint32_t u32() { return fixed<uint32_t>(); }
  uint64_t u64() { return fixed<uint64_t>(); }
  ObjectId id() { return fixed<ObjectId>(); }
  bool flag() { return at_most(1) == 1; }
  // An enum of one byte whose values run from 0 to `last`.
  template <class Enum>
  Enum choice(Enum last) {
    return static_cast<Enum>(at_most(static_cast<uint8_t>(last)));
  }
  std::string text(size_t bytes_max = UINT16_MAX) {
    const size_t length = u16();
    if (length > bytes_max) fail();
    const auto bytes = raw(length);
    return bytes.empty() ? "" : std::string(reinterpret_cast<const char*>(bytes.data()), length);
  }
  std::span<const std::byte> raw(size_t count) {
    if (count > rest_.size()) {
      fail();
      return {};
    }
    const auto taken = rest_.first(count);
    rest_ = rest_.subspan(count);
    return taken;
  }

  template <class Value>
  Value fixed() {
    static_assert(std::is_trivially_copyable_v<Value>);
    Value value{};
    const auto bytes = raw(sizeof value);
    if (!bytes.empty()) std::memcpy(static_cast<void*>(&value), bytes.data(), sizeof value);
    return value;
  }

  // For a decoder that finds an impossible value.
  void fail() {
    has_failed_ = true;
    rest_ = {};
  }
  bool has_failed() const { return has_failed_; }
  size_t left() const { return rest_.size(); }
  // All bytes were read, and without a fault.
  bool is_complete() const { return !has_failed_ && rest_.empty(); }

 private:
  uint8_t at_most(uint8_t last) {
    const uint8_t value = u8();
    if (value <= last) return value;
    fail();
    return 0;
  }
  std::span<const std::byte> rest_;
  bool has_failed_ = false;
};

}  // namespace obj
