// SPDX-License-Identifier: Apache-2.0
// node/cluster/holder_wire.hh -- a node asks the holder that a ticket names for its copies.
//
// Little-endian, without padding:
//
//   magic u32 "OJNH", is answer u8, cookie u64, node u32, incarnation u64, clock u64,
//   count u16, and for each entry: id, is held u8
//   a held entry goes on: data bytes u64, metadata bytes u32, origin u32, version u64, attributes,
//   offset u64, generation u64, slot u32, state u8
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/byte_codec.hh"
#include "directory/location.hh"

namespace obj::holder_wire {

// An answer with so many of the longest names still fits into a message.
inline constexpr size_t kEntriesMax = 56;

struct Entry {
  ObjectId id;
  bool is_held = false;  // never in a query; the rest is zero without it
  directory::ObjectShape shape{};
  directory::Copy copy{};  // without its role
};

struct Message {
  bool is_answer = false;
  uint64_t cookie = 0;  // the asker's, echoed
  // Of the sender. A query has only its node.
  SourceNode holder{};
  Version clock = 0;
  std::vector<Entry> entries{};
};

// Whether the bytes begin like such a message.
bool has_magic(std::span<const std::byte> bytes);
// REQUIRES: at most kEntriesMax entries.
ByteWriter encode(const Message& message);
// Nothing: the bytes are malformed.
std::optional<Message> decode(std::span<const std::byte> bytes);

}  // namespace obj::holder_wire
