// SPDX-License-Identifier: Apache-2.0
// directory/wire/bundle.hh -- several messages that travel as one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/byte_codec.hh"
#include "directory/wire/message_writer.hh"

namespace obj::directory::wire {

// Returns false if the message does not fit. REQUIRES: `bundle` is clear, or is a bundle.
inline bool add_to_bundle(MessageWriter& bundle, std::span<const std::byte> message) {
  if (!bundle.fits(sizeof(Header) + sizeof(uint16_t) + message.size())) return false;
  if (bundle.type() != Type::kBundle) bundle.begin(Type::kBundle);
  bundle.add_body(static_cast<uint16_t>(message.size()));
  bundle.add_bytes(message);
  return true;
}

// Returns no message if the bytes are not a well-formed bundle. decode() refuses every bundle, and
// so a malformed or nested one.
inline std::vector<std::span<const std::byte>> unbundle(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  const auto header = in.fixed<Header>();
  if (header.type != static_cast<uint16_t>(Type::kBundle) || header.magic != kMagic ||
      header.reserved != 0 || header.message_bytes != bytes.size()) {
    return {};
  }
  std::vector<std::span<const std::byte>> messages;
  while (in.left() > 0) messages.push_back(in.raw(in.u16()));
  if (in.has_failed()) messages.clear();
  return messages;
}

}  // namespace obj::directory::wire
