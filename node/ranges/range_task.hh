// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_task.hh -- the read of one byte range: which copy to try, and when its bytes
// count. Pure.
//
//   a copy in memory, a small record    Reading -> (Checking, if the read proved nothing) -> Done
//   a large record                      Opening -> Reading -> Checking -> Done
//
// After a failure the range needs another source, and is read from the start.
#pragma once

#include <cstddef>
#include <cstdint>

#include "client/session/range_lane.hh"
#include "fabric/read_transport.hh"

namespace obj {

class RangeTask {
 public:
  // What the driver must do next.
  enum class Next : uint8_t { kPickSource, kPostRead, kPostCheck, kDone };

  // The verdict is kAbsent until more is known.
  void begin(const session::RangeRequest& request);

  // False, and the verdict is final: the range is outside the object or empty, so nothing is read.
  bool set_put(uint64_t data_bytes, uint32_t metadata_bytes, uint32_t origin, Version version);
  // REQUIRES: set_put() has returned true for the put of this copy.
  Next use(SourceNode node, uint32_t slot, uint64_t generation, uint64_t offset);

  Next on_read_done(const Result<ReadProof>& result);
  Next on_check_done(const Result<SlotSighting>& result);
  // The current source has failed. The most hopeful failure among the sources is the verdict.
  void note_failure(session::RangeVerdict why);

  ReadOrder order(ReadCookie cookie, std::byte* destination) const;
  const RemoteCopy& copy() const { return copy_; }
  const session::RangeRequest& request() const { return request_; }
  session::RangeResult& result() { return result_; }
  bool has_failed() const { return has_failed_; }

 private:
  bool needs_pass() const;
  Next fail(const Error& error);
  Next succeed();
  void set_verdict(session::RangeVerdict verdict);

  session::RangeRequest request_{};
  session::RangeResult result_{};
  RemoteCopy copy_;
  uint32_t metadata_bytes_ = 0;
  bool has_bytes_ = false;  // from the current source, not verified yet
  bool has_failed_ = false;
};

}  // namespace obj
