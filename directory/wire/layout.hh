// SPDX-License-Identifier: Apache-2.0
// directory/wire/layout.hh -- the fixed structs of the directory's messages, as bytes.
//
// Little-endian; offsets and meaning: docs/internals/directory.md, "Messages". Messages are copied
// in and out of these structs (they may lie anywhere), so a big-endian machine would need a swap in
// two places.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "base/object_id.hh"

namespace obj::directory::wire {

static_assert(std::endian::native == std::endian::little);

inline constexpr uint32_t kMagic = 0x52444a4f;  // "OJDR" as bytes

enum class Type : uint16_t {
  kRegister = 1,
  kHeartbeat = 2,
  kReport = 3,
  kInventoryBegin = 4,
  kInventoryEnd = 5,
  kLookup = 6,
  kSubscribe = 7,
  kUnsubscribe = 8,
  kNodeQuery = 10,
  kNodeList = 11,
  kTopic = 13,  // in both directions
  kBriefLookup = 14,
  kBundle = 16,

  kRegistered = 129,
  kReported = 131,
  kLocated = 134,
  kSubscribed = 135,
  kChanges = 136,
  kNodes = 139,
  kPromoteOrders = 140,
  kStoreTrouble = 141,
  kBriefLocated = 142,
};

struct Header {
  uint32_t magic;
  uint16_t reserved;
  uint16_t type;
  uint32_t message_bytes;  // with the header
  uint32_t count;
  uint64_t sequence;
  uint64_t clock;  // the sender's version clock
};
static_assert(sizeof(Header) == 32 && offsetof(Header, sequence) == 16);

struct HeartbeatBody {
  uint64_t used_bytes;
  uint32_t load;
  uint32_t reserved;
};
static_assert(sizeof(HeartbeatBody) == 16);

struct ReportRecord {
  ObjectId id;
  uint64_t data_bytes;
  uint64_t offset;
  uint64_t generation_and_flags;
  uint32_t metadata_bytes;
  uint32_t origin;
  uint32_t slot;
  uint16_t kind;
  uint16_t attribute_bytes;
  uint64_t version;
};
static_assert(sizeof(ReportRecord) == 64 && offsetof(ReportRecord, generation_and_flags) == 32 &&
              offsetof(ReportRecord, slot) == 48);

struct NodeListBody {
  uint32_t after;
  uint32_t reserved;
};
static_assert(sizeof(NodeListBody) == 8);

struct ReportedBody {
  uint32_t refused;
  uint32_t reserved;
};
static_assert(sizeof(ReportedBody) == 8);

struct CopyRecord {
  uint64_t offset;
  uint64_t generation_and_flags;
  uint64_t incarnation;
  uint32_t node;
  uint32_t slot;
};
static_assert(sizeof(CopyRecord) == 32 && offsetof(CopyRecord, node) == 24);

struct AnswerRecord {
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  uint32_t origin;  // of a missing or lost object: its last holder
  uint32_t copies_known;
  uint8_t status;
  uint8_t copies_shown;
  uint16_t attribute_bytes;  // in a brief answer: brief_code()
  uint64_t version;
};
static_assert(sizeof(AnswerRecord) == 32 && offsetof(AnswerRecord, status) == 20);

struct ChangeRecord {
  ObjectId id;
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  uint32_t origin;
  CopyRecord copy;
  uint16_t kind;
  uint16_t marks;
  uint16_t attribute_bytes;
  uint16_t reserved;
  uint64_t version;
};
static_assert(sizeof(ChangeRecord) == 80 && offsetof(ChangeRecord, copy) == 32 &&
              offsetof(ChangeRecord, kind) == 64);

struct PromoteRecord {
  ObjectId id;
  uint64_t generation;
  uint32_t slot;
  uint32_t reserved;
};
static_assert(sizeof(PromoteRecord) == 32 && offsetof(PromoteRecord, slot) == 24);

// ReportRecord::kind.
inline constexpr uint16_t kKindHeld = 1;
inline constexpr uint16_t kKindRemoved = 2;
inline constexpr uint16_t kKindStored =
    3;  // generation_and_flags: writer in bits 32..63, size below
inline constexpr uint16_t kKindUnstored = 4;
inline constexpr uint16_t kKindUnconfirmed = 5;

// generation_and_flags: generation in bits 16..63.
inline constexpr uint64_t kFlagSealed = 1;
inline constexpr uint64_t kFlagPrimary = 2;
inline constexpr uint64_t kFlagSpilled = 4;
inline constexpr uint64_t kFlagShared = 8;
inline constexpr uint64_t kFlagsKnown = kFlagSealed | kFlagPrimary | kFlagSpilled | kFlagShared;
inline constexpr uint64_t kFlagsMask = 0xffff;
// Bits 4 and 5 hold a SourceUse in a copy record, and are zero in a report.
inline constexpr uint64_t kUseShift = 4;
inline constexpr uint64_t kUseMask = uint64_t{3} << kUseShift;

inline constexpr uint16_t kMarkFirst = 1;
inline constexpr uint16_t kMarkLast = 2;

}  // namespace obj::directory::wire
