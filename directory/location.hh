// SPDX-License-Identifier: Apache-2.0
// directory/location.hh -- what is known of an object, its copies and the nodes that hold them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/put_origin.hh"
#include "base/version_clock.hh"
#include "directory/tombstone.hh"
#include "fabric/source_node.hh"

namespace obj::directory {

using NodeId = uint32_t;
inline constexpr NodeId kNoNode = 0;

inline bool has_node(std::span<const NodeId> nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

using NodeRef = SourceNode;

// A partial copy is being filled: how far is in the holder's own slot (ready_bytes), not here. A
// spilled one is in the holder's storage and not in its memory: it serves it from there. A shared
// one is a record on storage that several nodes reach: any of them can, also when its writer is
// dead.
enum class CopyState : uint8_t {
  kPartial = 0,
  kSealed = 1,
  kSpilled = 2,
  kShared = 3,
  kLast = kShared
};

inline constexpr uint64_t kCopyGenerationMax = (uint64_t{1} << 48) - 1;
// Of a spilled copy, which is in no slot; its generation is the origin of its put.
inline constexpr uint32_t kSpilledSlot = UINT32_MAX;

// The same for all copies that stem from one put.
struct ObjectShape {
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  // Names the put (origin_of()). Who pulls an object reports the origin of the location it read
  // from, so copies with different contents are never taken for one another.
  uint32_t origin = 0;
  Version version = 0;  // orders the put among the puts and deletes of its id
  AttributesRef attributes{};

  friend bool operator==(const ObjectShape&, const ObjectShape&) = default;
};

// The put has succeeded only when other nodes, or storage, have it too.
inline bool needs_copies(const AttributesRef& attributes) {
  return attributes && (attributes->replicas > 1 || attributes->is_durable);
}

// One node's copy. The same node, slot and generation always mean the same bytes.
struct Copy {
  uint64_t offset = 0;      // of the data, in the holder's arena
  uint64_t generation = 0;  // of the slot; <= kCopyGenerationMax
  uint32_t slot = 0;
  CopyState state = CopyState::kPartial;
  CopyRole role = CopyRole::kSecondary;
  SourceUse use = SourceUse::kAny;  // set only in what a subscriber is told

  friend bool operator==(const Copy&, const Copy&) = default;
};

inline Copy spilled_copy(uint32_t origin) {
  return {.offset = 0,
          .generation = origin,
          .slot = kSpilledSlot,
          .state = CopyState::kSpilled,
          .role = CopyRole::kPrimary};
}

// Where a record lies on shared storage is packed into the fields of a copy: what names the store
// to all nodes, the number of the segment among its writer's, and the record in it. The writer is
// in the Location. See docs/internals/directory.md.
inline Copy shared_copy(uint32_t store, uint32_t segment, uint32_t offset, uint32_t size) {
  return {.offset = uint64_t{segment} << 32 | offset,
          .generation = size,
          .slot = store,
          .state = CopyState::kShared,
          .role = CopyRole::kPrimary};
}

struct Location {
  NodeRef node;  // of a shared copy: who wrote it, with incarnation 0
  Copy copy;

  friend bool operator==(const Location&, const Location&) = default;
};

// A put and one whole copy of it, for a node that is to fetch it without asking where it is.
struct PutSource {
  ObjectShape shape{};
  Location location{};

  bool is_valid() const {
    return shape.version != 0 && shape.version <= VersionClock::kObservedMax &&
           shape.data_bytes <= kCopyGenerationMax;
  }
  static auto fields(auto& m) {
    auto& [holder, copy] = m.location;
    return std::tie(m.shape.data_bytes, m.shape.metadata_bytes, m.shape.origin, m.shape.version,
                    m.shape.attributes, holder.node, holder.incarnation, copy.offset,
                    copy.generation, copy.slot, copy.state);
  }
};

// What a node says of its own copy, or of the record that `writer` left on shared storage.
// kRemoved: there is none any more; slot and generation are those of the last copy, which the
// directory need not have heard of, and the rest is zero.
enum class ReportKind : uint8_t { kHeld = 1, kRemoved = 2 };
struct CopyReport {
  ObjectId id;
  ReportKind kind = ReportKind::kHeld;
  ObjectShape shape;
  Copy copy;
  NodeId writer = kNoNode;  // of a record on shared storage; else kNoNode
  // The copy came by a hint or a ticket, so the leader takes it only if it shows that put.
  bool is_unconfirmed = false;

  friend bool operator==(const CopyReport&, const CopyReport&) = default;
};

inline CopyReport held(const ObjectId& id, const ObjectShape& shape, const Copy& copy) {
  return {id, ReportKind::kHeld, shape, copy, kNoNode};
}
inline CopyReport removed(const ObjectId& id, uint32_t slot, uint64_t generation) {
  return {id, ReportKind::kRemoved, {}, {.generation = generation, .slot = slot}, kNoNode};
}
inline CopyReport stored(const ObjectId& id, const ObjectShape& shape, const Copy& copy,
                         NodeId writer) {
  return {id, ReportKind::kHeld, shape, copy, writer};
}
inline CopyReport unstored(const ObjectId& id, NodeId writer) {
  return {id, ReportKind::kRemoved, {}, {}, writer};
}

// The directory asks a node to delete whatever the tombstone covers there; or, if there is a
// writer, the record that this dead node left on shared storage.
struct FreeOrder {
  Tombstone tombstone;
  NodeId writer = kNoNode;
  uint32_t origin = 0;  // these two: of that record; else zero
  Copy record{};

  static auto fields(auto& m) {
    return std::tie(m.tombstone, m.writer, m.origin, m.record.offset, m.record.generation,
                    m.record.slot);
  }
  friend bool operator==(const FreeOrder&, const FreeOrder&) = default;
};

// The directory asks the holder to keep this generation of its copy as a primary: its put has none
// any more.
struct PromoteOrder {
  ObjectId id;
  uint64_t generation = 0;
  uint32_t slot = 0;

  friend bool operator==(const PromoteOrder&, const PromoteOrder&) = default;
};

struct NodeLoad {
  uint64_t used_bytes = 0;  // of the arena
  uint32_t load = 0;        // the node's own measure; larger is busier

  friend bool operator==(const NodeLoad&, const NodeLoad&) = default;
};

inline constexpr size_t kAddressBytesMax = 255;

struct NodeInfo {
  NodeRef node;
  std::string address;       // "host:port" for other nodes: 1..255 printable bytes
  uint64_t arena_bytes = 0;  // no copy lies beyond it

  static auto fields(auto& m) {
    return std::tie(m.node.node, m.node.incarnation, m.arena_bytes, m.address);
  }
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};

// Names a put by its first copy. 32 bits: two puts of the *same* id share it with odds of 2^-32.
inline uint32_t origin_of(const NodeRef& node, uint32_t slot, uint64_t generation) {
  return put_origin(node.node, node.incarnation, slot, generation);
}

// The subscriptions of one client. The directory hangs up on a client with more, so the client
// holds further ones back.
inline constexpr uint32_t kSubscriptionsMax = 1u << 17;

// From this size on, the directory assigns senders to simultaneous readers.
inline constexpr uint64_t kBroadcastBytesMin = uint64_t{4} << 20;

}  // namespace obj::directory
