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
enum class ReadFault : uint8_t { kDamaged, kMoved, kUnreachable, kBusy, kNoAnswer };
[[nodiscard]] ReadFault fault_of(const Error& error, bool is_record);

// See "Verification" in docs/internals/reads.md.
struct CopyRead {
  // What a check says of the bytes that had arrived when it was posted.
  enum class Check : uint8_t {
    kVerified,
    kPending,  // the holder is still reading its record: check again
    kNewPass,  // they do not count, and later reads use the new pass
  };

  // A check must name a pass before the first read, and confirm it after the last.
  [[nodiscard]] bool needs_pass(const ObjectShape& shape) const {
    return source.is_record() && shape.transfer_bytes > kVerifiedRecordBytes;
  }
  // The bytes of this read count without a check.
  [[nodiscard]] bool is_proven(const Result<ReadProof>& read, const ObjectShape& shape) const {
    return read && *read == ReadProof::kSameGeneration && !needs_pass(shape);
  }
  // An error: the holder has not the copy that the location promised, so no unverified byte counts.
  [[nodiscard]] Result<Check> on_check(const SlotSighting& seen, const ObjectId& id,
                                       const ObjectShape& shape);
  // The copy as reads and checks name it.
  [[nodiscard]] Source address() const {
    Source named = source;
    if (source.is_record()) named.offset = pass;
    return named;
  }

  Source source;
  uint64_t pass = 0;  // of a large record, once a check has named it
};

}  // namespace obj
