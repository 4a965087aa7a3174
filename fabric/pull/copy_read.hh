// SPDX-License-Identifier: Apache-2.0
// fabric/pull/copy_read.hh -- the reads of one holder's copy: when their bytes count, and what a
// failure means. Pulls, staged fetches and byte ranges all use it. Pure.
#pragma once

#include <cstdint>

#include "base/result.hh"
#include "fabric/pull/source.hh"

namespace obj {

// What the data plane says of a read that succeeded.
enum class ReadProof : uint8_t {
  kNone,            // the bytes arrived
  kAccepted,        // and the holder showed the copy after the post, so the read has begun
  kSameGeneration,  // and all were taken while the source held that copy fast, as it told us itself
};

// Why a read or a check has failed. After the first two, no retry of that copy can succeed.
// kVerifying is progress, as in RecordFault.
enum class ReadFault : uint8_t { kDamaged, kMoved, kUnreachable, kBusy, kNoAnswer, kVerifying };
[[nodiscard]] ReadFault fault_of(const Error& error, bool is_record);

// The bytes of this read count without a check. See "Verification" in docs/internals/reads.md.
[[nodiscard]] inline bool is_proven(const Result<ReadProof>& read) {
  return read && *read == ReadProof::kSameGeneration;
}

// A success verifies the bytes that had arrived when the check was posted. An error: the holder has
// not the copy that the location promised, so no unverified byte counts.
[[nodiscard]] Result<void> check_copy(const Source& source, const SlotSighting& seen,
                                      const ObjectId& id, const ObjectShape& shape);

}  // namespace obj
