// SPDX-License-Identifier: Apache-2.0
// directory/wire/replication_codec.hh -- the bytes of the replication topic.
//
// A batch is a sequence of messages. Each is its index in the variant as u8, and then its fields.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "base/byte_codec.hh"
#include "directory/replication_messages.hh"
#include "directory/topic.hh"

namespace obj::replication {

// A batch that has reached this size must be sent. No message takes 256 bytes.
inline constexpr size_t kBatchBytes = directory::kTopicMessageBytesMax - 256;

// REQUIRES: a failure domain has at most kDomainBytesMax.
void encode(const ToDirectory& message, ByteWriter& batch);
void encode(const ToNode& message, ByteWriter& batch);

// Nothing: the bytes are malformed.
std::optional<std::vector<ToDirectory>> decode_to_directory(std::span<const std::byte> batch);
std::optional<std::vector<ToNode>> decode_to_node(std::span<const std::byte> batch);

}  // namespace obj::replication
