// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_task.hh -- one attempt to read a byte range, and its verdict. Pure.
//
//   Reading -> (Checking, if the read proved nothing) -> Done
//
// After a failure the range needs another source, and is read from the start.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "client/session/range_lane.hh"
#include "fabric/direct/wire.hh"
#include "fabric/pull/copy_read.hh"
#include "fabric/read_transport.hh"

namespace obj {

class RangeTask {
 public:
  // What the driver must do next.
  enum class Next : uint8_t { kPickSource, kPostRead, kPostCheck, kDone };
  // As in session::Request::Ranges.
  struct Placing {
    bool clips;
    bool in_metadata;
  };

  // The verdict is kAbsent until more is known. `begun`: the origin of the put that the call has
  // begun to read, or 0. Nothing: the client does not know kReplaced.
  void begin(const session::RangeRequest& request, std::optional<uint32_t> begun = std::nullopt);

  bool has_begun() const { return begun_.value_or(0) != 0; }
  // Whether this put has replaced the one that the call has begun to read.
  bool is_overtaken_by(const ObjectShape& shape) const {
    return has_begun() && begun_ != shape.origin && shape.attributes.is_replacing();
  }
  // Reads the replaced put from its holder. If that fails, the result names the successor, so the
  // call starts again. REQUIRES: is_overtaken_by(successor).
  Next use_replaced(SourceNode holder, const ObjectShape& successor);
  // The next read repeats one that found its copy gone.
  bool is_repeating() const { return has_failed_ && source().is_replaced_put(); }

  // False, and the verdict is final: the range is outside the object or empty, so nothing is read.
  bool set_put(const ObjectShape& shape, Placing placing);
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
  void forget_failures();

  ReadOrder order(ReadCookie cookie, std::byte* destination) const;
  const ObjectId& id() const { return id_; }
  const Source& source() const { return source_; }
  const session::RangeRequest& request() const { return request_; }
  session::RangeResult& result() { return result_; }
  bool is_whole() const { return request_.size_bytes == shape_.data_bytes; }
  bool has_failed() const { return has_failed_; }

 private:
  Next fail(ReadFault fault);
  Next succeed();
  Next end_replaced(bool is_read);
  void set_verdict(session::RangeVerdict verdict);

  session::RangeRequest request_{};  // as it is read
  direct::Extent asked_{};
  session::RangeResult result_{};
  ObjectId id_;
  ObjectShape shape_;
  Source source_;
  std::optional<uint32_t> begun_;
  bool has_failed_ = false;
};

// The failure that an attempt reports to the client. `before`: what the range's last attempt
// reported, as the client has sent it back; any value is harmless. A range gives up after the same
// times as a pull.
session::RangeFailure judge_range(const session::RangeFailure& before,
                                  const session::RangeResult& attempt, uint64_t now_ns);

}  // namespace obj
