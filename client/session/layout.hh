// SPDX-License-Identifier: Apache-2.0
// client/session/layout.hh -- the session segment that one client and the daemon share.
//
// Byte offsets, a session's life and who may write what: docs/internals/session_protocol.md. The
// daemon makes the segment, sized as the client asked, and treats all of its content as hostile.
// A change of these bytes raises kProtocol (base/protocol.hh).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <type_traits>

#include "base/containers/spsc_ring.hh"
#include "client/session/range_lane.hh"
#include "store/shared/pin_cell.hh"

namespace obj::session {

inline constexpr uint32_t kPinsDefault = 16384;
inline constexpr uint32_t kPinsMax = 1u << 20;
inline constexpr uint32_t kRequestsDefault = 4096;
inline constexpr uint32_t kRequestsMax = 65536;
inline constexpr uint32_t kRequestsMin = 16;
inline constexpr uint32_t kStagingBlocksMax = 256;
inline constexpr uint32_t kStagingBlockBytes = 4096;
// Each tag has a block for the options of a put: its encoded Attributes, then its scope's name.
inline constexpr uint32_t kOptionsBlockBytes = 1408;
inline constexpr uint32_t kTouchLanes = 16;
inline constexpr uint32_t kTouchesPerRing = 65536;
// objd takes so many of a lane's touches at each look, and more only as its budget allows.
inline constexpr uint32_t kTouchesPerLane = 256;
inline constexpr uint32_t kDetailSlots = 16;
inline constexpr uint32_t kDetailBytes = 1024;
inline constexpr uint32_t kOwnerBytesMax = 31;

enum class RequestOp : uint16_t {
  kCreate = 1,     // answered when there is room: where to fill in
  kPutInline = 2,  // the bytes are in a staging block; answered when sealed, or kNoRoom at once
  kSeal = 3,
  kAbort = 4,
  kGet = 5,     // answered when sealed here, with the pin cell already set by the daemon
  kWait = 6,    // like kGet, without a pin
  kDelete = 7,  // with the PutTerms of a put
  kPin = 8,     // by owner name; answered when the object is in memory, as kRestore
  kUnpin = 9,
  kStat = 10,
  kCancel = 11,    // has no completion of its own; the operation named by `target_tag` gets one
  kPrefetch = 12,  // answered at once; the object comes, if it is anywhere, until the timeout
  kPush = 13,      // another node is to prefetch it; answered when that node was asked
  kSpill = 14,     // answered when the object is durable in this node's storage
  kRestore = 15,   // like kWait, but the object must be in memory, and not only in storage
  // A long multi-get: see "Multi-gets" in docs/internals/session_protocol.md.
  kCallAdd = 16,    // adds an id to the call; answered at once
  kCallWait = 17,   // answered when its objects are in memory or have failed, or at the deadline
  kCallEnd = 18,    // the client has taken its views; answered at once
  kOpenScope = 24,  // the name is in the tag's options block; answered when the client is a member
  kCloseScope = 25,
  kEndScope = 26,  // answered when all connected nodes have freed its objects
  kDrain = 30,
  kForget = 31,       // answered when the leader has removed that member; node 0: all gaps
  kReadRanges = 32,   // answered when each range in the lane has a result, or at the timeout
  kLookup = 34,       // the ids are in the tag's options block, and a Presence replaces each
  kViewVersion = 35,  // answered at once, also if the object was replaced or deleted
};

enum class DrainAction : uint32_t {
  kStart = 0,          // answered at once
  kWait = 1,           // answered when the drain has ended, or at the timeout
  kCancel = 2,         // answered at once
  kStartEvicting = 3,  // as kStart, and the heirs evict for room
};

// Request.flags, kGet and kPrefetch only: the session's next request belongs to the same call.
inline constexpr uint16_t kMore = 1;
// The daemon takes so many such requests as one call.
inline constexpr uint32_t kMoreRequestsMax = kRequestsDefault;
// Request.flags, kGet and kWait only: it waits for a version above Request::Get::after. Such a
// kWait is answered when any node has that version, and fetches nothing.
inline constexpr uint16_t kNewer = 0x100;

// The ids of one kLookup. Two such requests fill a message to the directory.
inline constexpr uint32_t kLookupIdsMax = 64;

// The values of obj.h's enum obj_place.
enum class Place : uint32_t {
  kUnknown,
  kNowhere,
  kCreating,
  kLocalMemory,
  kLocalStorage,
  kRemoteMemory,
  kRemoteStorage,
  kSharedStorage,
  kLost,
};

// What a kLookup found for one id. With Place::kUnknown or kLost, metadata_bytes is the node that
// had the object and is silent, or 0.
struct Presence {
  // In metadata_bytes: the object may be the manifest of a file in parts.
  static constexpr uint32_t kMayBeManifest = uint32_t{1} << 31;

  [[nodiscard]] bool exists() const { return place > Place::kCreating && place < Place::kLost; }

  uint64_t data_bytes = 0;        // 0
  uint32_t metadata_bytes = 0;    // 8
  Place place = Place::kUnknown;  // 12
};
static_assert(sizeof(Presence) == 16 && kLookupIdsMax * sizeof(Presence) <= kOptionsBlockBytes);

// The same, for a kLookup that asks for versions. Four such requests fill a message.
struct VersionedPresence {
  Presence presence{};   // 0
  uint64_t version = 0;  // 16: 0 unless the object exists
};
inline constexpr uint32_t kVersionedLookupIdsMax = 32;
static_assert(kVersionedLookupIdsMax * sizeof(VersionedPresence) <= kOptionsBlockBytes);

// Follows the results of a kLookup in its options block, if objd has a DirectMode. All are by the
// id's place in the request.
struct LookupHolders {
  uint32_t nodes[kLookupIdsMax];  // 0: another node that has it in memory, or 0
  uint64_t absent;  // 256: a bit for each id that is neither found nor lost; only with a HintTable
};
inline constexpr uint32_t kLookupHoldersOffset = kLookupIdsMax * sizeof(Presence);
static_assert(kLookupHoldersOffset + sizeof(LookupHolders) <= kOptionsBlockBytes);

// What a put asks of its seal, or a delete. Unlike its attributes, the object does not keep it.
struct PutTerms {
  static constexpr uint64_t kMissFast = 1;   // it waits for no leader and no failed node
  static constexpr uint64_t kIfVersion = 2;  // of a replacing put, or of a delete
  static constexpr uint64_t kFile = 4;       // see Claim::is_file
  static constexpr unsigned kInheritsShift = 8;
  static constexpr unsigned kGuardShift = 16;

  [[nodiscard]] bool is_file() const { return (flags & kFile) != 0; }
  // See Claim::guard.
  [[nodiscard]] uint64_t guard() const { return flags >> kGuardShift; }
  [[nodiscard]] bool misses_fast() const { return (flags & kMissFast) != 0; }
  // What a replacing put has not named: see base/inherited_attributes.hh.
  [[nodiscard]] uint8_t inherits() const { return static_cast<uint8_t>(flags >> kInheritsShift); }
  // The version that the object must have; 0: there must be none.
  [[nodiscard]] std::optional<uint64_t> condition() const {
    return (flags & kIfVersion) != 0 ? std::optional(if_version) : std::nullopt;
  }

  uint64_t if_version;  // 0
  uint64_t flags;       // 8
};

// Client to daemon, 64 bytes. Fields that an operation does not use are zero.
struct Request {
  struct Create {
    uint64_t data_bytes;        // 24
    uint32_t metadata_bytes;    // 32
    int32_t timeout_ms;         // 36: < 0: for ever
    uint32_t staging_block;     // 40: kPutInline: data, then metadata at metadata_offset()
    uint16_t attributes_bytes;  // 44: in the options block of the tag; 0: a plain put
    uint16_t scope_bytes;       // 46: behind them
  };
  struct Object {
    uint64_t generation;  // 24
    uint32_t slot;        // 32
    int32_t timeout_ms;   // 36: kSeal: for the leader and other nodes
  };
  struct Put {
    uint8_t create_or_object[24];  // 24
    PutTerms terms;                // 48
  };
  struct Get {
    int32_t timeout_ms;    // 24
    uint32_t pin_cell;     // 28: kGet: a cell that the client holds and that is 0
    uint32_t call;         // 32: kCall...: the client's number for it, not 0; kGet: 0, or that call
    uint32_t member;       // 36: kGet of a call: the object's place among those that were added
    uint32_t holder;       // 40: kGet, kCallAdd, kPrefetch: the node that a ticket names, or 0
    uint32_t if_exists;    // 44: kGet, kCallAdd: 1: do not wait for a put
    uint64_t after;        // 48: with kNewer; else GetHints::scope
    uint32_t is_expected;  // 56: kGet, kCallAdd: 1: OBJ_GET_EXPECTED
  };
  struct Lookup {
    int32_t timeout_ms;      // 24
    uint32_t count;          // 28: 1..kLookupIdsMax
    uint32_t batch;          // 32: the same for all requests of a call with several objects; else 0
    uint32_t with_versions;  // 36: 1: a VersionedPresence replaces each id
    uint32_t misses_fast;    // 40: 1: OBJ_LOOKUP_MISS_FAST
    uint32_t is_for_read;    // 44: 1: a direct read follows, so objd may read ahead
    uint32_t is_no_use;      // 48: 1: OBJ_LOOKUP_NO_USE
  };
  struct Pin {
    char owner[kOwnerBytesMax + 1];  // 24: NUL-terminated, 1..31 bytes
    int32_t timeout_ms;              // 56: kPin
  };
  struct Push {
    uint32_t node;  // 24: not 0
  };
  struct Scope {
    uint64_t id;          // 24: kCloseScope, kEndScope
    int64_t grace_ms;     // 32: kOpenScope: these three are -1 for no change
    int64_t quota_bytes;  // 40
    int32_t lasting;      // 48
    uint32_t name_bytes;  // 52
  };
  struct Drain {
    DrainAction action;  // 24
    int32_t timeout_ms;  // 28: kWait
  };
  struct Ranges {
    int32_t timeout_ms;    // 24: 0: only from this node's memory and fallback file
    uint32_t lane;         // 28
    uint32_t count;        // 32: of the lane's requests
    uint32_t batch;        // 36: as that of Lookup
    uint32_t misses_fast;  // 40: likewise
    uint32_t flags;        // 44: kRangesClip and its like
  };
  struct View {
    uint64_t pin;  // 24: the word in the view's pin cell
  };
  struct Cancel {
    uint32_t target_tag;  // 24
  };

  RequestOp op;     // 0
  uint16_t flags;   // 2: kMore, kNewer or zero
  uint32_t tag;     // 4: < requests_max, not in use by another operation; echoed in the completion
  uint8_t id[16];   // 8
  union {           // 24
    Create create;  // kCreate, kPutInline
    Object object;  // kSeal, kAbort
    Put put;        // kPutInline, kSeal, kDelete
    Get get;        // kGet, kWait, kPrefetch, kRestore, kCall...
    Push push;      // kPush, kForget
    Cancel cancel;
    Ranges ranges;
    Scope scope;
    Drain drain;
    Lookup lookup;
    View view;
    Pin pin;  // kPin, kUnpin
    uint8_t bytes[40];
  };
};
static_assert(sizeof(Request) == 64 && std::is_trivially_copyable_v<Request>);
static_assert(offsetof(Request, id) == 8 && offsetof(Request, create) == 24);

enum class Outcome : uint16_t {
  kOk = 0,
  kNotFound = 1,
  kTimeout = 2,
  kOutOfMemory = 3,
  kExists = 4,
  kTooLarge = 5,
  kNotOwner = 6,
  kReadOnly = 7,
  kCancelled = 8,
  kNoRoom = 9,  // kPutInline only: no room just now; create instead, which waits
  kLimit = 10,
  kUnavailable = 11,  // other nodes or storage are needed and cannot be reached, or failed
  kDamaged = 12,      // it was spilled, and its record is damaged or gone
  kLost = 13,         // it was kept, and its last copy is gone
  kIsFolder = 14,
  kNotFolder = 15,
  kBusy = 16,  // another put or removal has the folder
};

// Completion.state of an object that is in storage and not in memory: no SlotState has it.
inline constexpr uint16_t kStateSpilled = 4;

// Completion::state of kOutOfMemory: what is full. 0: the arena.
inline constexpr uint16_t kFullTable = 1;
inline constexpr uint16_t kFullMemoryLimit = 2;

// What a request that failed has changed.
enum class Effect : uint32_t {
  kNone = 0,
  kUnknown = 1,  // it may have taken effect, or may yet
};

// Daemon to client, 64 bytes. Fields that an answer does not use are zero.
struct Completion {
  // The answer to a get, wait or put has the version in place of `owner_pins` and `views`.
  uint64_t version() const { return uint64_t{views} << 32 | owner_pins; }
  void set_version(uint64_t version) {
    owner_pins = static_cast<uint32_t>(version);
    views = static_cast<uint32_t>(version >> 32);
  }

  uint32_t tag;             // 0
  Outcome outcome;          // 4
  uint16_t state;           // 6: kStat: SlotState, or kStateSpilled; kOutOfMemory: see above
  uint64_t generation;      // 8: kViewVersion: the version
  uint64_t offset;          // 16: of the data in the arena; kOutOfMemory: the largest gap
  uint64_t data_bytes;      // 24: kOutOfMemory: the free and evictable bytes
  uint32_t metadata_bytes;  // 32
  uint32_t slot;            // 36
  uint32_t detail;          // 40: 0, or the number of a text in the detail slots
  uint32_t owner_pins;      // 44: kStat
  uint32_t views;           // 48: kStat: pin cells that name it, in all sessions
  int32_t creator_pid;      // 52: kStat
  Effect effect;            // 56: of a failure
  uint32_t reserved;        // 60
};
static_assert(sizeof(Completion) == 64 && std::is_trivially_copyable_v<Completion>);

// Where a range was found. A client does not learn whether objd has read it from another node or
// from storage.
enum class RangePlace : uint32_t { kLocalMemory, kElsewhere, kNowhere, kUnknown };
inline constexpr uint32_t kRangePlaces = 4;
inline constexpr uint32_t kPlaces = static_cast<uint32_t>(Place::kSharedStorage) + 1;

// What one group of threads has read, for the daemon's metrics. The counts wrap, and threads may
// overwrite each other's steps without harm.
struct TouchLane {
  alignas(64) std::atomic<uint32_t> written;   // 0: touches ever logged in its TouchRing
  std::atomic<uint32_t> other_touches;         // 4: those that are no hits of gets
  std::atomic<uint32_t> lookups[kPlaces];      // 8: ids, by Place
  std::atomic<uint32_t> ranges[kRangePlaces];  // 40: by RangePlace
  uint32_t reserved[2];                        // 56
};
static_assert(sizeof(TouchLane) == 64);

// The slots that the threads of a lane used, for the daemon's choice of victims. Lossy: an entry
// may be overwritten. Zero means empty. It lies apart from its lane, so that only used pages take
// memory.
struct TouchRing {
  std::atomic<uint32_t> slot_plus_1[kTouchesPerRing];
};

// Why an operation failed, as a sentence. Text `n` (from 1, never 0) lies in slot n % kDetailSlots
// until text n + kDetailSlots replaces it; `number` tells whether it still is the one meant.
struct DetailSlot {
  std::atomic<uint32_t> number;  // 0
  char text[kDetailBytes - 4];   // 4: NUL-terminated
};
static_assert(sizeof(DetailSlot) == kDetailBytes);

// What would wake a client: see "Doorbells" in docs/internals/session_protocol.md.
inline constexpr uint32_t kClientAwake = 0;
inline constexpr uint32_t kClientSleepsOnBell = 1;
inline constexpr uint32_t kClientSleepsOnRing = 2;  // on the position of the completions: futex(2)

// What a client has read straight from other nodes, for objd's status. Relaxed.
struct DirectCounts {
  std::atomic<uint64_t> reads;  // ranges
  std::atomic<uint64_t> bytes;
};

// The first page of the segment.
struct SegmentHeader {
  RingPositions requests;     // 0: client produces
  RingPositions completions;  // 128: daemon produces
  // Stored (seq_cst) by a client that is about to sleep, which then looks at the completions once
  // more; the daemon publishes completions, then loads it (seq_cst) and wakes the client.
  alignas(64) std::atomic<uint32_t> client_sleeps;  // 256
  // Cells at and above this index were never used: the daemon scans only below. Raised (seq_cst)
  // before the first use of a cell, never lowered.
  alignas(64) std::atomic<uint32_t> pin_cells_used;  // 320
  alignas(64) DirectCounts direct_tcp;               // 384
  DirectCounts direct_verbs;                         // 400
  std::atomic<uint64_t> hints_right;                 // 416: of direct reads; relaxed
  std::atomic<uint64_t> hints_wrong;                 // 424
};
static_assert(sizeof(SegmentHeader) == 448 && std::is_standard_layout_v<SegmentHeader>);

// Where the parts lie. A pure function of the two numbers in the welcome message, so neither side
// reads an offset from shared memory. All parts start on a 4096-byte boundary.
struct Layout {
  uint32_t requests_max;    // a power of two, kRequestsMin..kRequestsMax
  uint32_t pins_max;        // 1..kPinsMax
  uint32_t request_slots;   // 2 * requests_max: each operation may also be cancelled once
  uint32_t staging_blocks;  // min(requests_max, kStagingBlocksMax)
  uint32_t range_lanes;     // min(requests_max / 4, kRangeLanesMax)
  uint64_t requests_offset, completions_offset, staging_offset, touches_offset, details_offset,
      pins_offset, options_offset, ranges_offset, touch_rings_offset, segment_bytes;

  // REQUIRES: both in range.
  static constexpr Layout of(uint32_t requests_max, uint32_t pins_max) {
    Layout layout{};
    layout.requests_max = requests_max;
    layout.pins_max = pins_max;
    layout.request_slots = 2 * requests_max;
    layout.staging_blocks = requests_max < kStagingBlocksMax ? requests_max : kStagingBlocksMax;
    uint64_t end = 4096;  // after the header's page
    const auto take = [&end](uint64_t bytes) {
      const uint64_t start = end;
      end += (bytes + 4095) & ~uint64_t{4095};
      return start;
    };
    layout.requests_offset = take(uint64_t{layout.request_slots} * sizeof(Request));
    layout.completions_offset = take(uint64_t{requests_max} * sizeof(Completion));
    layout.staging_offset = take(uint64_t{layout.staging_blocks} * kStagingBlockBytes);
    layout.touches_offset = take(kTouchLanes * sizeof(TouchLane));
    layout.details_offset = take(kDetailSlots * sizeof(DetailSlot));
    layout.pins_offset = take(uint64_t{pins_max} * sizeof(PinCell));
    layout.options_offset = take(uint64_t{requests_max} * kOptionsBlockBytes);
    layout.range_lanes = requests_max / 4 < kRangeLanesMax ? requests_max / 4 : kRangeLanesMax;
    layout.ranges_offset = take(layout.range_lanes * sizeof(RangeLane));
    layout.touch_rings_offset = take(kTouchLanes * sizeof(TouchRing));
    layout.segment_bytes = end;
    return layout;
  }
};

// Reads a byte of each page, which changes none. libobj has two reasons to do so:
// - The kernel charges a page of shared memory to the control group that touches it first. So
//   libobj touches what objd will write, and sessions take nothing from objd's memory_limit.
// - A virtual machine's host may have tables of its own for each mapping, which it fills when a
//   page is used; and a kernel that cannot map pages ahead maps them now.
// REQUIRES: `pages` begins at a multiple of `page_bytes`.
inline void touch_first(std::span<const std::byte> pages, uint64_t page_bytes = 4096) {
  const volatile std::byte* const bytes = pages.data();
  for (size_t at = 0; at < pages.size(); at += page_bytes) {
    [[maybe_unused]] const std::byte first = bytes[at];
  }
}

}  // namespace obj::session
