// SPDX-License-Identifier: Apache-2.0
// directory/wire/progress_message.hh -- the messages of Topic::kProgress. The directory asks how
// far a node's pulls have come, and the node sends the message back with the numbers filled in.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/byte_codec.hh"

namespace obj::directory::wire {

// For each object: id, ready bytes u64.
struct ProgressMessage {
  struct Entry {
    ObjectId id;
    uint64_t ready_bytes = 0;
  };
  static constexpr size_t kEntriesMax = 1024;

  std::vector<Entry> entries;

  ByteWriter encode() const {
    ByteWriter out;
    for (const Entry& entry : entries) out.id(entry.id).u64(entry.ready_bytes);
    return out;
  }
  static std::optional<ProgressMessage> decode(std::span<const std::byte> bytes) {
    ByteReader in(bytes);
    ProgressMessage message;
    while (in.left() > 0 && message.entries.size() < kEntriesMax) {
      message.entries.push_back({in.id(), in.u64()});
    }
    return in.is_complete() ? std::optional(message) : std::nullopt;
  }
};

}  // namespace obj::directory::wire
