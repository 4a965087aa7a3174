// SPDX-License-Identifier: Apache-2.0
// base/fields.hh -- the codec of messages and stored records, except fixed structs and listings.
//
// A struct lists its fields in their order on the wire:
//
//   struct Order {
//     ObjectId id;
//     std::vector<uint32_t> nodes{};
//     static auto fields(auto& m) { return std::tie(m.id, m.nodes); }
//   };
//
// All integers are little-endian.
//
//   integer, ObjectId   as in memory
//   bool, enum          one byte; an enum names its greatest value kLast
//   string, vector      the length or count as u16, then the bytes or elements
//   array               the elements
//   AttributesRef       as write_attributes() has it
//   optional            a flag, then the value if there is one
//   struct              the length of its fields as u16, then the fields
//   batch               for each message its index in a variant as u8, then the struct
//
// A stored record can grow. A reader skips fields that follow those it knows, and leaves fields
// that the writer lacked at their defaults. So append its fields, and never reorder or remove one.
// Any change of a message needs a higher kProtocol instead.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/attributes.hh"
#include "base/byte_codec.hh"
#include "base/check.hh"
#include "base/object_id.hh"

namespace obj {

template <class T>
concept HasFields = requires(T& value) { T::fields(value); };

template <class T>
concept IsArray = requires { std::tuple_size<T>::value; };

// REQUIRES: each struct takes less than 64 KiB.
template <class T>
void write_field(ByteWriter& out, const T& value) {
  if constexpr (HasFields<T>) {
    const size_t start = out.u16(0).size();
    std::apply([&](const auto&... field) { (write_field(out, field), ...); }, T::fields(value));
    out.set_length_before(start);
  } else if constexpr (std::is_enum_v<T>) {
    out.choice(value);
  } else if constexpr (std::integral<T> || std::same_as<T, ObjectId>) {
    out.fixed(value);
  } else if constexpr (std::same_as<T, std::string>) {
    out.text(value);
  } else if constexpr (std::same_as<T, AttributesRef>) {
    write_attributes(value, out);
  } else if constexpr (requires { value.has_value(); }) {
    out.flag(value.has_value());
    if (value) write_field(out, *value);
  } else {
    if constexpr (!IsArray<T>) {
      OBJ_CHECK(value.size() <= UINT16_MAX);
      out.u16(static_cast<uint16_t>(value.size()));
    }
    for (const auto& element : value) write_field(out, element);
  }
}

// Bytes that are malformed fail `in`. A struct may have `bool is_valid() const` for its own rules.
template <class T>
void read_field(ByteReader& in, T& value) {
  if constexpr (HasFields<T>) {
    ByteReader body(in.raw(in.u16()));
    std::apply([&](auto&... field) { ((body.left() > 0 ? read_field(body, field) : void()), ...); },
               T::fields(value));
    if (body.has_failed()) in.fail();
    if constexpr (requires { value.is_valid(); }) {
      if (!value.is_valid()) in.fail();
    }
  } else if constexpr (std::is_enum_v<T>) {
    value = in.choice(T::kLast);
  } else if constexpr (std::same_as<T, bool>) {
    value = in.flag();
  } else if constexpr (std::integral<T> || std::same_as<T, ObjectId>) {
    value = in.fixed<T>();
  } else if constexpr (std::same_as<T, std::string>) {
    value = in.text();
  } else if constexpr (std::same_as<T, AttributesRef>) {
    value = read_attributes(in);
  } else if constexpr (requires { value.has_value(); }) {
    if (in.flag()) read_field(in, value.emplace());
  } else if constexpr (IsArray<T>) {
    for (auto& element : value) read_field(in, element);
  } else {
    for (size_t count = in.u16(); count > 0 && !in.has_failed(); count--) {
      read_field(in, value.emplace_back());
    }
  }
}

template <HasFields T>
ByteWriter encode_record(const T& record) {
  ByteWriter out;
  write_field(out, record);
  return out;
}

// Nothing: the bytes are malformed.
template <HasFields T>
std::optional<T> decode_record(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  T record{};
  read_field(in, record);
  return in.is_complete() ? std::optional(std::move(record)) : std::nullopt;
}

// Appends the message to a batch.
template <class... Messages>
void write_message(ByteWriter& batch, const std::variant<Messages...>& message) {
  static_assert(sizeof...(Messages) <= UINT8_MAX);
  batch.u8(static_cast<uint8_t>(message.index()));
  std::visit([&](const auto& each) { write_field(batch, each); }, message);
}

// A batch of one message.
template <class... Messages>
ByteWriter encode_message(const std::variant<Messages...>& message) {
  ByteWriter batch;
  write_message(batch, message);
  return batch;
}

// Nothing: the bytes are malformed.
template <class Variant>
std::optional<std::vector<Variant>> decode_batch(std::span<const std::byte> batch) {
  ByteReader in(batch);
  std::vector<Variant> messages;
  while (in.left() > 0) {
    const size_t index = in.u8();
    if (index >= std::variant_size_v<Variant>) return std::nullopt;
    Variant& message = messages.emplace_back();
    [&]<size_t... kIndex>(std::index_sequence<kIndex...>) {
      ((index == kIndex ? read_field(in, message.template emplace<kIndex>()) : void()), ...);
    }(std::make_index_sequence<std::variant_size_v<Variant>>());
  }
  return in.is_complete() ? std::optional(std::move(messages)) : std::nullopt;
}

}  // namespace obj
