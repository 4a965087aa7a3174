// SPDX-License-Identifier: Apache-2.0
// directory/scope_message.hh -- what a node and a directory tell each other about scopes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "directory/scope_record.hh"

namespace obj::directory {

// What one node has of a scope, or the sum over all nodes.
struct ScopeUse {
  bool is_held() const { return members > 0 || holds > 0; }
  bool is_empty() const { return !is_held() && copies == 0; }

  ScopeId id = kNoScope;
  uint64_t members = 0;
  uint64_t holds = 0;    // opens and creates in progress
  uint64_t copies = 0;   // of any role, in memory or in storage
  uint64_t objects = 0;  // the primary copies among them
  uint64_t bytes = 0;    // data and metadata of those
  Version newest = 0;    // no copy is newer

  friend bool operator==(const ScopeUse&, const ScopeUse&) = default;
};

// A node numbers its requests, and the directory answers with the same numbers. A number stands for
// all earlier ones of its kind, so requests can be merged and repeated. 0: none.
struct ScopeTickets {
  uint64_t sync = 0;   // the directory has taken all that the node sent
  uint64_t flush = 0;  // so has every connected node, and it has freed what had ended
  uint64_t list = 0;   // the same, and the answer has the sums of the uses

  friend bool operator==(const ScopeTickets&, const ScopeTickets&) = default;
};

// A scope is due when a directory has seen no member for its grace period.
struct ScopeDue {
  ScopeId id = kNoScope;
  bool is_due = false;

  friend bool operator==(const ScopeDue&, const ScopeDue&) = default;
};

struct ScopeMessage {
  // From a node that has just started. The scopes of its uses get a whole grace period.
  bool is_from_new_node = false;
  std::vector<ScopeRecord> records{};
  std::vector<ScopeUse> uses{};
  // From a directory: its changes. From a node: scopes that another directory does not call due.
  std::vector<ScopeDue> dues{};
  ScopeTickets tickets{};
  // From a directory: a request to acknowledge this number. From a node: the acknowledgement.
  uint64_t barrier = 0;

  friend bool operator==(const ScopeMessage&, const ScopeMessage&) = default;
};

// Calls `send` with one or more encoded messages that fit a topic. The last has the numbers.
void encode_scope_message(const ScopeMessage& message,
                          const std::function<void(std::span<const std::byte>)>& send);
// Nothing: the bytes are malformed.
std::optional<ScopeMessage> decode_scope_message(std::span<const std::byte> bytes);

}  // namespace obj::directory
