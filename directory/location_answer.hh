// SPDX-License-Identifier: Apache-2.0
// directory/location_answer.hh -- what the directory says: answers to lookups, changes, nodes.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "directory/location.hh"

namespace obj::directory {

// kUnknown: no node holds it. kRetry: not known here, but not every node has told what it holds.
enum class LookupStatus : uint8_t {
  kFound = 1,
  kUnknown = 2,
  kRetry = 3,
  kMissing = 4,  // it is kept and has no copy, but its holder may return with it
  kLost = 5,     // it is kept and was declared lost
  kAwaited = 6,  // it is lost, and a subscriber of its scope may put it again
  kSilent = 7,   // like kMissing, of an object that is not kept
};

// The object has no copy that can be read, but it is not absent.
inline bool may_return(LookupStatus status) {
  return status == LookupStatus::kMissing || status == LookupStatus::kSilent;
}

inline constexpr uint32_t kCopiesShownMax = 8;

// All copies shown have the same bytes. Which of many are shown differs from answer to answer.
struct Answer {
  LookupStatus status = LookupStatus::kUnknown;
  NodeId last_holder = kNoNode;  // only from kMissing on
  ObjectShape shape;             // zero unless found
  uint32_t copies_known = 0;     // 0 unless found
  uint32_t copies_shown = 0;     // min(copies_known, kCopiesShownMax)
  std::array<Location, kCopiesShownMax> copies;

  std::span<const Location> shown() const { return std::span(copies).first(copies_shown); }
};

// What is known of an object. Copies of one put only; this node's own among them, if it reported
// one.
struct Located {
  ObjectShape shape;
  uint32_t copies_known = 0;  // may be more than are listed here
  std::vector<Location> copies;
  // Only a lookup sets these two, and only from kMissing on. There are no copies then.
  LookupStatus status = LookupStatus::kFound;
  NodeId last_holder = kNoNode;

  friend bool operator==(const Located&, const Located&) = default;
};

// kNothing is the snapshot of an id that has no copies. kHidden is not for a subscriber: it tells a
// holder that no answer shows this copy of its own.
enum class ChangeKind : uint8_t { kAdded = 1, kChanged, kRemoved, kNothing, kHidden };

// One change of what is known of an id. One node has at most one copy of it, and wrote at most one
// record of it to shared storage, so a kAdded or kChanged replaces what was known of that.
struct LocationChange {
  ObjectId id;
  ChangeKind kind = ChangeKind::kNothing;
  bool first = false;  // of a snapshot: forget what was known
  bool last = false;   // of a snapshot: now you know all
  ObjectShape shape;
  Location location;

  friend bool operator==(const LocationChange&, const LocationChange&) = default;
};

enum class NodeStatus : uint8_t { kAlive = 1, kDead = 2, kUnknown = 3, kLast = kUnknown };

struct NodeAnswer {
  NodeStatus status = NodeStatus::kUnknown;
  NodeInfo info;  // kUnknown: only the id
  NodeLoad load;
  std::string release{};  // of its objd

  static auto fields(auto& m) {
    return std::tie(m.status, m.info, m.load.used_bytes, m.load.load, m.release);
  }
  friend bool operator==(const NodeAnswer&, const NodeAnswer&) = default;
};

}  // namespace obj::directory
