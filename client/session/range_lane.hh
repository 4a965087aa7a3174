// SPDX-License-Identifier: Apache-2.0
// client/session/range_lane.hh -- the part of the session segment that one kReadRanges uses.
//
// See docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>

namespace obj::session {

inline constexpr uint32_t kRangeLanesMax = 16;
inline constexpr uint32_t kLaneRangesMax = 256;
inline constexpr uint32_t kLaneDataBytes = 1u << 20;

// The flags of a kReadRanges.
inline constexpr uint32_t kRangesClip = 1;  // objd may cut a range as direct::extent_of() does
inline constexpr uint32_t kRangesInMetadata = 2;  // OBJ_RANGE_METADATA
inline constexpr uint32_t kRangesEndRound = 4;    // a pause follows, so objd may wait for a put

// Another node. Both fields are 0 if there is none.
struct RangeHolder {
  uint32_t node;
  uint32_t life;  // the lower half of its incarnation
};

struct RangeRequest {
  uint8_t id[16];       // 0
  uint64_t offset;      // 16: in the object's data
  uint32_t size_bytes;  // 24: 0 asks only for the object's size
  uint32_t at;         // 28: where the bytes go in RangeLane::data, or a registered buffer's number
  RangeHolder holder;  // 32: where the call last found the object
  uint64_t in_buffer;  // 40: 0, or kInBuffer plus where the bytes go in that buffer
};
inline constexpr uint64_t kInBuffer = uint64_t{1} << 63;
static_assert(sizeof(RangeRequest) == 48);

enum class RangeVerdict : uint32_t {
  kOk = 0,
  kOutside = 1,      // the range does not lie within the object, or within the lane
  kAbsent = 2,       // no node has the object
  kNotReady = 3,     // it is not sealed yet, or no node can read it at the moment
  kNoDirectory = 4,  // the directory has not said where it is
  kLate = 5,         // the request ended before the bytes arrived
  kMoved = 6,        // the copy is not where it was reported
  kUnreachable = 7,  // the connection to its holder has failed
  kUnreadable = 8,   // its storage does not answer, or cannot read it
  kDamaged = 9,      // all its records are damaged
  kNotHere = 10,     // the timeout was 0, so no other node was asked
  kMissing = 11,     // it has no copy, but it may be put again; see also kSilent
  kLost = 12,        // it is kept, and the directory has declared it lost
  kStalled = 13,     // its holder delivers nothing, or its address is unknown
  kHolderDied = 14,  // no node has the object, and the request's holder has ended
  kSilent = 15,      // its last holder is silent
  kBadBuffer = 16,   // its registered buffer is unknown, too small or has shrunk
  kReplaced = 17,    // the bytes are those of a replaced put, which only `origin` names
  kBusy = 18,        // this node or its holder has no room for another connection
  kNoLease = 19,     // this node may have missed a delete or a replace
};

constexpr bool names_put(RangeVerdict verdict) {
  return verdict == RangeVerdict::kOk || verdict == RangeVerdict::kOutside ||
         verdict == RangeVerdict::kReplaced;
}

// If the verdict names_put(), the first three fields identify it.
struct RangeResult {
  uint64_t object_bytes;  // 0
  uint64_t version;       // 8
  uint32_t origin;        // 16
  RangeVerdict verdict;   // 20
  RangeHolder holder;     // 24: the source that the verdict is about, or the last holder
};
static_assert(sizeof(RangeResult) == 32);

// What a RangeResult is after all other verdicts. The client sends it
// back with the range's next attempt, so that objd keeps nothing for a call between two requests.
struct RangeFailure {
  uint64_t verdict_since_ns;  // 0: by objd's clock
  uint64_t faults_since_ns;   // 8: the first of the failed reads in a row
  uint32_t flags;             // 16: from objd
  RangeVerdict verdict;       // 20: kOk before the first failure
  RangeHolder holder;         // 24
};
static_assert(sizeof(RangeFailure) == sizeof(RangeResult));

// What the client sends in its place before the first failure.
struct RangeAdvice {
  uint64_t unused = 0;                       // 0
  uint64_t follows_hint = 0;                 // 8: 1: the call has not tried it yet
  uint32_t origin = 0;                       // 16: see RangeLane
  RangeVerdict verdict = RangeVerdict::kOk;  // 20
  RangeHolder ticket{};                      // 24: only its node
};
static_assert(sizeof(RangeAdvice) == sizeof(RangeResult));

inline constexpr uint32_t kRangeIsFinal = 1;        // it gets no further attempt
inline constexpr uint32_t kRangeForgetsHolder = 2;  // further requests of its id name no holder

// The client writes `requests`, and each range's last failure to `results`. There, `origin` names
// the put that the call has begun to read, or is 0. The daemon writes `results` and `data`.
struct RangeLane {
  RangeRequest requests[kLaneRangesMax];
  RangeResult results[kLaneRangesMax];
  std::byte data[kLaneDataBytes];
};
static_assert(sizeof(RangeLane) % 4096 == 0 && std::is_trivially_copyable_v<RangeLane>);

// Completion::state of a kReadRanges: reads of failed ranges may still write to the lane, and the
// next request on it waits for them. A request with a registered buffer is answered after them.
inline constexpr uint16_t kLaneIsBusy = 1;

}  // namespace obj::session
