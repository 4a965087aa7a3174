// SPDX-License-Identifier: Apache-2.0
// client/api/ticket.hh -- the bytes and the text of a ticket. Pure.
//
//   0 magic "OJT1"   4 node u32   8 id   24 hash of the id u64      (little-endian)
//
// The hash keeps a damaged ticket from naming another object. The node needs none, because objd
// falls back to the directory if it is wrong.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/object_id.hh"

namespace obj::client {

struct Ticket {
  static constexpr size_t kBytes = 32;
  static constexpr std::string_view kPrefix = "ticket:";
  using Bytes = std::array<uint8_t, kBytes>;
  using Text = std::array<char, kPrefix.size() + 2 * kBytes + 1>;

  Bytes encode() const { return std::bit_cast<Bytes>(Layout{kMagic, node, id, hash(id, kMagic)}); }
  static std::optional<Ticket> decode(const Bytes& bytes) {
    const auto layout = std::bit_cast<Layout>(bytes);
    if (layout.magic != kMagic || layout.id_hash != hash(layout.id, kMagic)) return std::nullopt;
    return Ticket{layout.id, layout.node};
  }

  // With a NUL.
  static Text text_of(const Bytes& bytes) {
    Text text{};
    auto* next = std::ranges::copy(kPrefix, text.data()).out;
    for (const ObjectId& half : std::bit_cast<Halves>(bytes)) {
      next = std::copy_n(hex_text(half).data(), kHalfDigits, next);
    }
    return text;
  }
  static std::optional<Ticket> parse(std::string_view text) {
    if (!text.starts_with(kPrefix) || text.size() != kPrefix.size() + 2 * kHalfDigits)
      return std::nullopt;
    const auto first = object_id_from_hex(text.substr(kPrefix.size(), kHalfDigits));
    const auto second = object_id_from_hex(text.substr(kPrefix.size() + kHalfDigits));
    if (!first || !second) return std::nullopt;
    return decode(std::bit_cast<Bytes>(Halves{*first, *second}));
  }

  ObjectId id;
  uint32_t node = 0;  // 0: a node that is alone

 private:
  static_assert(std::endian::native == std::endian::little);
  static constexpr uint32_t kMagic = 0x31544a4f;
  static constexpr size_t kHalfDigits = 2 * ObjectId::kBytes;

  struct Layout {
    uint32_t magic;
    uint32_t node;
    ObjectId id;
    uint64_t id_hash;
  };
  using Halves = std::array<ObjectId, 2>;
};

}  // namespace obj::client
