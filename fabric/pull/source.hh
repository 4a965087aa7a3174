// SPDX-License-Identifier: Apache-2.0
// fabric/pull/source.hh -- where an object's bytes can be had, and what a look at a holder shows.
//
// All of it was said by other nodes: a location may be out of date or a lie. Nothing here is
// believed before the generation check (fabric/pull/pull.hh).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"
#include "fabric/source_node.hh"

namespace obj {

// What all copies of one object have in common. How data and metadata lie in an extent is the
// store's business: the driver computes the last two numbers.
struct ObjectShape {
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  // Names the put that made the bytes, and is inherited by every copy. Copies of different origin
  // are never mixed in one pull: an id that two nodes put at once may have two contents.
  uint32_t origin = 0;
  uint64_t transfer_bytes = 0;  // data, padding and metadata, as they lie in the extent
  uint64_t extent_bytes = 0;    // what a copy takes of an arena; >= transfer_bytes
  Version version = 0;          // these two are handed on to the copy
  AttributesRef attributes{};

  friend bool operator==(const ObjectShape&, const ObjectShape&) = default;
};

// The slot of a copy that is outside its holder's arena: in storage or in the fallback file. The
// generation of such a *record* is the origin of its put. Only the holder's process can serve it.
inline constexpr uint32_t kRecordSlot = UINT32_MAX;

// A check of a record may be a *claim*: it tells the holder that the reader waits for the object,
// or has stopped. The reply's ready_bytes is 0 if that holder needs no claims.
enum class ClaimKind : uint8_t { kNone, kEnd, kByHigherNode, kByLowerNode, kLast = kByLowerNode };

// Added to the generation of a record, it names a put that was replaced while it was read. The
// holder serves that from its arena. No directory gives such a location, so no later read finds it.
inline constexpr uint64_t kReplacedPut = uint64_t{1} << 32;

// One holder's copy. The same node, slot and generation always mean the same bytes.
struct Source {
  SourceNode node;
  uint32_t slot = 0;
  uint64_t generation = 0;
  uint64_t offset = 0;       // of the extent, in the holder's arena
  uint64_t ready_bytes = 0;  // valid from the start: transfer_bytes once the copy is whole
  SourceUse use = SourceUse::kAny;
  bool has_begun = false;  // set by the reader: it asks as AskKind::kBegun

  bool is_standby() const { return use == SourceUse::kStandby; }
  bool is_record() const { return slot == kRecordSlot; }
  bool is_replaced_put() const { return is_record() && generation >= kReplacedPut; }
  bool same_copy(const Source& other) const {
    return node == other.node && slot == other.slot && generation == other.generation &&
           offset == other.offset;
  }
  friend bool operator==(const Source&, const Source&) = default;
};

inline Source replaced_put_at(SourceNode node, uint32_t origin, uint64_t transfer_bytes) {
  return {node, kRecordSlot, kReplacedPut + origin, 0, transfer_bytes};
}

// What the directory says about one object, whole: it replaces what was said before.
struct ObjectRecord {
  std::optional<ObjectShape> shape{};  // nothing: nobody ever reported the object
  bool being_made = false;  // its copies are lost, and whoever makes it works on it again
  // This node, if it restores the object from shared storage. That takes memory apart from a
  // pull's.
  std::optional<SourceNode> spilled_at{};
  std::vector<Source> sources{};  // copies of this shape, also partial ones
  // There are no sources because this holder is absent from the cluster. It may return, or die.
  std::optional<SourceNode> absent_holder{};

  bool is_to_be_had() const { return shape && !being_made && (!sources.empty() || spilled_at); }

  // These two keep the capacity of `sources` for the next object.
  void clear() {
    shape.reset();
    being_made = false;
    spilled_at.reset();
    sources.clear();
    absent_holder.reset();
  }
  void take(ObjectRecord& other) {
    shape = std::move(other.shape);
    being_made = other.being_made;
    spilled_at = other.spilled_at;
    sources.swap(other.sources);
    absent_holder = other.absent_holder;
  }

  friend bool operator==(const ObjectRecord&, const ObjectRecord&) = default;
};

// A holder's slot as it was after the data completions were polled.
struct SlotSighting {
  ObjectId id;
  uint64_t generation = 0;
  uint64_t offset = 0;
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  uint64_t ready_bytes = 0;  // as in Source: transfer_bytes once the copy is whole
};

}  // namespace obj
