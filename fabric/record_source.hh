// SPDX-License-Identifier: Apache-2.0
// fabric/record_source.hh -- seam: serves other nodes' reads of copies that are outside the arena
// (Source::is_record()). Unlike ReadSource it answers later, because the bytes come from storage.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>

#include "base/object_id.hh"
#include "base/result.hh"
#include "fabric/pull/source.hh"

namespace obj {

// Larger reads are refused, so a transport splits them.
inline constexpr uint32_t kRecordReadBytesMax = 4 << 20;

// All fields but `reader` are a peer's input.
struct RecordRequest {
  uint32_t reader = 0;  // readers get equal shares of the window
  ObjectId id;
  uint64_t origin = 0;
  uint64_t offset = 0;
  uint32_t size_bytes = 0;  // 0: a check
  uint64_t data_bytes = 0;  // these two as in ReadOrder
  uint32_t metadata_bytes = 0;
  ClaimKind claim = ClaimKind::kNone;  // of a check
};

struct RecordReply {
  std::span<const std::byte> bytes{};  // of a read; valid until release()
  SlotSighting sighting{};             // of a check
};

// The errors of a RecordSource. A transport carries only their kind. kVerifying is no failure: the
// holder has read more of a record that it must verify whole, and the reader asks again at once.
enum class RecordFault : uint8_t {
  kMissing,
  kDamaged,
  kUnreadable,
  kVerifying,
  kLast = kVerifying
};
constexpr RecordFault record_fault_of(const Error& error) {
  if (error.code == ErrorCode::kTimeout && error.system_errno == EINPROGRESS)
    return RecordFault::kVerifying;
  if (error.code == ErrorCode::kStale || error.code == ErrorCode::kNotFound)
    return RecordFault::kMissing;
  return error.code == ErrorCode::kInvalid ? RecordFault::kDamaged : RecordFault::kUnreadable;
}
constexpr Error error_of(RecordFault fault) {
  if (fault == RecordFault::kMissing)
    return {ErrorCode::kStale, 0, "the holder has no such record"};
  if (fault == RecordFault::kDamaged)
    return {ErrorCode::kInvalid, 0, "its record in storage is damaged"};
  if (fault == RecordFault::kVerifying)
    return {ErrorCode::kTimeout, EINPROGRESS, "the holder is verifying its record"};
  return {ErrorCode::kTimeout, 0, "the holder's storage does not answer or cannot read it"};
}

// Threads: the reactor thread.
class RecordSource {
 public:
  using Ticket = uint64_t;
  // An error is that of a RecordFault. It must not call the RecordSource.
  using Done = std::function<void(const Result<RecordReply>&)>;

  virtual ~RecordSource() = default;

  // `done` is called once, later, unless release() comes first.
  virtual Ticket request(const RecordRequest& request, Done done) = 0;
  // Cancels the request, or gives its bytes back. Each ticket is released exactly once.
  virtual void release(Ticket ticket) = 0;
};

}  // namespace obj
