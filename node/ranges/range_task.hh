// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_task.hh -- one attempt to read a byte range, and its verdict. Pure.
//
//   a copy in memory, a small record    Reading -> (Checking, if the read proved nothing) -> Done
//   a large record                      Opening -> Reading -> Checking -> Done
//
// After a failure the range needs another source, and is read from the start.
#pragma once

#include <cstddef>
#include <cstdint>

#include "client/session/range_lane.hh"
#include "fabric/pull/copy_read.hh"
#include "fabric/read_transport.hh"

namespace obj {

class RangeTask {
 public:
  // What the driver must do next.
  enum class Next : uint8_t { kPickSource, kPostRead, kPostCheck, kDone };

  // The verdict is kAbsent until more is known.
  void begin(const session::RangeRequest& request);

  // False, and the verdict is final: the range is outside the object or empty, so nothing is read.
  bool set_put(const ObjectShape& shape);
  // REQUIRES, for both: set_put() has returned true for the put of this copy.
  Next use(const Source& source);
  // A record in storage that this node reaches, or an object in its fallback file.
  Next use_own_record() {
    return use({.node = {}, .slot = kRecordSlot, .generation = shape_.origin});
  }

  Next on_read_done(const Result<ReadProof>& result);
  Next on_check_done(const Result<SlotSighting>& result);
  // The current source has failed. The most hopeful failure among the sources is the verdict.
  void note_failure(session::RangeVerdict why);

  ReadOrder order(ReadCookie cookie, std::byte* destination) const;
  const ObjectId& id() const { return id_; }
  const Source& source() const { return read_.source; }
  const session::RangeRequest& request() const { return request_; }
  session::RangeResult& result() { return result_; }
  bool has_failed() const { return has_failed_; }

 private:
  Next fail(ReadFault fault);
  Next succeed();
  void set_verdict(session::RangeVerdict verdict);

  session::RangeRequest request_{};
  session::RangeResult result_{};
  ObjectId id_;
  ObjectShape shape_;
  CopyRead read_;
  bool has_failed_ = false;
};

}  // namespace obj
