// SPDX-License-Identifier: Apache-2.0
// directory/topic.hh -- names the services that exchange their own messages over the connection
// between a node and a directory.
#pragma once

#include <cstddef>
#include <cstdint>

namespace obj::directory {

// The numbers are part of the wire format.
enum class Topic : uint8_t {
  kDeletes = 0,
  kNames = 1,
  kScopes = 2,
  kReplicas = 3,
  kClaims = 4,
  kLosses = 5,
  kProgress = 6,
  kMembers = 7,
  kRoom = 8,
  kCommits = 9,
};
inline constexpr size_t kTopics = 10;

// Nodes and standbys ignore each other's messages of these topics.
inline constexpr bool needs_leader(Topic topic) {
  return topic == Topic::kDeletes || topic == Topic::kScopes || topic == Topic::kClaims ||
         topic == Topic::kMembers || topic == Topic::kCommits;
}

// The greatest size of one message of a topic.
inline constexpr size_t kTopicMessageBytesMax = size_t{63} * 1024;

}  // namespace obj::directory
