// SPDX-License-Identifier: Apache-2.0
// fabric/source_node.hh -- one life of one node: whom to read from, and whose word it is.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>

namespace obj {

// A daemon that is started again draws another incarnation, and is another source.
struct SourceNode {
  uint32_t node = 0;  // 0: nobody
  uint64_t incarnation = 0;

  friend auto operator<=>(const SourceNode&, const SourceNode&) = default;
};

struct SourceNodeHash {
  size_t operator()(const SourceNode& key) const {
    return std::hash<uint64_t>{}(key.incarnation * 0x9e3779b97f4a7c15 + key.node);
  }
};

// What the directory wants one reader to do with a copy.
// The numbers are part of the directory's wire format. See docs/internals/reads.md.
enum class SourceUse : uint8_t {
  kAny = 0,      // the object is not being broadcast
  kSender = 1,   // read this copy
  kStandby = 2,  // read it only if the senders fail
};

}  // namespace obj
