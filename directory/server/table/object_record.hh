// SPDX-License-Identifier: Apache-2.0
// directory/server/table/object_record.hh -- how one object is kept: 80 bytes, and more for further
// copies.
//
// Tens of millions of these are the directory's memory, hence the packing.
#pragma once

#include <cstdint>

#include "directory/location.hh"

namespace obj::directory {

// Number of a tenure (directory/server/table/tenures.hh), which names the node. 0: no copy.
using TenureNumber = uint32_t;
inline constexpr TenureNumber kNoTenure = 0;

struct CopyEntry {
  uint64_t offset;
  uint64_t generation_and_flags;  // generation in bits 16..63, flags below
  uint32_t slot;
  TenureNumber tenure;

  static constexpr uint64_t kSealed = 1;
  static constexpr uint64_t kPrimary = 2;
  static constexpr uint64_t kSpilled = 8;
  static constexpr uint64_t kFreeing = 4;     // the holder was told to delete it: shown to nobody
  static constexpr uint64_t kShared = 16;     // its tenure is that of a writer's records
  static constexpr uint64_t kPromoting = 32;  // the holder was told to keep it as a primary
  // Only in a record's first copy: nothing is shown, because another put may come first.
  static constexpr uint64_t kHeldBack = 64;
  // With kFreeing: another put has the name, and the holder was told to withhold this one instead.
  static constexpr uint64_t kGivingWay = 128;

  static CopyEntry of(const Copy& copy, TenureNumber tenure) {
    return {copy.offset,
            copy.generation << 16 | (copy.state == CopyState::kSealed ? kSealed : 0) |
                (copy.state == CopyState::kSpilled ? kSpilled : 0) |
                (copy.state == CopyState::kShared ? kShared : 0) |
                (copy.role == CopyRole::kPrimary ? kPrimary : 0),
            copy.slot, tenure};
  }
  Copy copy() const {
    return {offset, generation(), slot,
            generation_and_flags & kSealed    ? CopyState::kSealed
            : generation_and_flags & kSpilled ? CopyState::kSpilled
            : generation_and_flags & kShared  ? CopyState::kShared
                                              : CopyState::kPartial,
            generation_and_flags & kPrimary ? CopyRole::kPrimary : CopyRole::kSecondary};
  }
  uint64_t generation() const { return generation_and_flags >> 16; }
  bool is_shared() const { return (generation_and_flags & kShared) != 0; }
  bool is_sealed() const { return (generation_and_flags & kSealed) != 0; }
  bool freeing() const { return (generation_and_flags & kFreeing) != 0; }
  bool gives_way() const { return (generation_and_flags & kGivingWay) != 0; }
  bool is_deleted() const { return freeing() && !gives_way(); }
  bool promoting() const { return (generation_and_flags & kPromoting) != 0; }
  bool is_held_back() const { return (generation_and_flags & kHeldBack) != 0; }
  // Its holder was told something that it has not done yet, as far as we know.
  bool is_ordered() const { return (generation_and_flags & (kFreeing | kPromoting)) != 0; }
  // Memory has room for it as long as it has for anything, or will have when it is told so.
  bool is_kept() const { return (generation_and_flags & (kPrimary | kPromoting)) != 0; }
};
static_assert(sizeof(CopyEntry) == 24);

// See Copies (directory/server/table/copies.hh) for the order of copies and which of them are
// shown.
struct ObjectRecord {
  ObjectId id;
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  uint32_t origin;
  CopyEntry first;
  uint32_t more;     // number of a MoreCopy; 0: none
  uint32_t watches;  // number of a Watch; 0: nobody subscribed
  Version version;
  AttributesRef attributes;

  ObjectShape shape() const { return {data_bytes, metadata_bytes, origin, version, attributes}; }
  void set_shape(const ObjectShape& shape) {
    data_bytes = shape.data_bytes;
    metadata_bytes = shape.metadata_bytes;
    origin = shape.origin;
    version = shape.version;
    attributes = shape.attributes;
  }
  bool has_copies() const { return first.tenure != kNoTenure; }
  // Only then it is worth its memory. A released record is not.
  bool in_use() const { return has_copies() || watches != 0; }
};
static_assert(sizeof(ObjectRecord) == 80);

struct MoreCopy {
  uint32_t next;  // number of a MoreCopy; 0: the last
  uint32_t unused;
  ObjectShape shape;  // of this copy: another put's, or one that is being freed
  CopyEntry entry;
};
static_assert(sizeof(MoreCopy) == 64);

}  // namespace obj::directory
