// SPDX-License-Identifier: Apache-2.0
// base/object_id.hh -- the 16-byte name of an object.
#pragma once

#include <array>
#include <bit>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace obj {

// Any 16 bytes are a valid id, all zero included. Bytes, not an integer: no byte order.
struct ObjectId {
  static constexpr size_t kBytes = 16;
  std::array<uint8_t, kBytes> bytes{};

  friend auto operator<=>(const ObjectId&, const ObjectId&) = default;
  // As one number: GCC 12 makes a call of memcmp of the default.
  friend constexpr bool operator==(const ObjectId& left, const ObjectId& right) {
    return std::bit_cast<__uint128_t>(left.bytes) == std::bit_cast<__uint128_t>(right.bytes);
  }
};
static_assert(sizeof(ObjectId) == ObjectId::kBytes);

// 64-bit hash under `seed`, the same in every process that shares a table (XXH3, xxhash >= 0.8).
// Ids come from users and may be built to collide, so a table draws its seed at random.
uint64_t hash(const ObjectId& id, uint64_t seed);

// 128 random bits from getrandom(2).
ObjectId random_object_id();

// XXH3-128 of the bytes of `name`, in XXH128_canonicalFromHash order, so any language with xxhash
// computes the same id. Not cryptographic: names chosen by an adversary can collide.
ObjectId object_id_from_name(std::string_view name);

// 32 lower-case hex digits, bytes[0] first.
std::string to_hex(const ObjectId& id);
// The same without memory from the heap, and with a NUL.
using HexText = std::array<char, 2 * ObjectId::kBytes + 1>;
HexText hex_text(const ObjectId& id);
// Accepts exactly 32 hex digits of either case.
std::optional<ObjectId> object_id_from_hex(std::string_view hex);

// For standard containers, where the id is ours or already in the table (fixed seed 0).
struct ObjectIdHash {
  size_t operator()(const ObjectId& id) const { return hash(id, 0); }
};

// What a get says about its object beyond the id.
struct GetHints {
  uint32_t holder = 0;       // the node that a ticket names; 0: none
  bool if_exists = false;    // the get fails when no node has the object, and waits for no put
  bool is_expected = false;  // OBJ_GET_EXPECTED
  uint64_t scope = 0;        // the id of the scope that an expected put will join; 0: unknown

  bool any() const { return holder != 0 || if_exists; }
  friend bool operator==(const GetHints&, const GetHints&) = default;
};

}  // namespace obj
