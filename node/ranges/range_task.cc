// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_task.hh"

#include <cstring>
#include <utility>

#include "store/shared/slot.hh"

namespace obj {

using session::RangeVerdict;

void RangeTask::begin(const session::RangeRequest& request) {
  request_ = request;
  result_ = {};
  result_.verdict = RangeVerdict::kAbsent;
  std::memcpy(copy_.id.bytes.data(), request_.id, sizeof request_.id);
  copy_.node = {};
  has_failed_ = false;
}

bool RangeTask::set_put(uint64_t data_bytes, uint32_t metadata_bytes, uint32_t origin,
                        Version version) {
  result_.object_bytes = data_bytes;
  result_.origin = origin;
  result_.version = version;
  metadata_bytes_ = metadata_bytes;
  const bool is_inside =
      request_.offset <= data_bytes && request_.size_bytes <= data_bytes - request_.offset;
  if (is_inside && request_.size_bytes > 0) return true;
  result_.verdict = is_inside ? RangeVerdict::kOk : RangeVerdict::kOutside;
  return false;
}

RangeTask::Next RangeTask::use(SourceNode node, uint32_t slot, uint64_t generation,
                               uint64_t offset) {
  copy_.node = node;
  copy_.slot = slot;
  copy_.generation = generation;
  copy_.offset = copy_.is_record() ? 0 : offset;
  has_bytes_ = false;
  return needs_pass() ? Next::kPostCheck : Next::kPostRead;
}

bool RangeTask::needs_pass() const {
  return copy_.is_record() &&
         transfer_bytes(result_.object_bytes, metadata_bytes_) > kVerifiedRecordBytes;
}

ReadOrder RangeTask::order(ReadCookie cookie, std::byte* destination) const {
  return {.cookie = cookie,
          .copy = copy_,
          .object_offset = request_.offset,
          .size_bytes = request_.size_bytes,
          .destination = destination,
          .data_bytes = result_.object_bytes,
          .metadata_bytes = metadata_bytes_};
}

RangeTask::Next RangeTask::on_read_done(const Result<ReadProof>& result) {
  if (!result) return fail(result.error());
  if (*result == ReadProof::kSameGeneration && !needs_pass()) return succeed();
  has_bytes_ = true;
  return Next::kPostCheck;
}

RangeTask::Next RangeTask::on_check_done(const Result<SlotSighting>& result) {
  constexpr Error kOtherCopy{ErrorCode::kStale, 0, "the holder has another copy"};
  if (!result) return fail(result.error());
  const SlotSighting& seen = *result;
  if (seen.generation != copy_.generation || seen.id != copy_.id ||
      seen.data_bytes != result_.object_bytes || seen.metadata_bytes != metadata_bytes_) {
    return fail(kOtherCopy);
  }
  const bool is_whole = seen.ready_bytes >= transfer_bytes(seen.data_bytes, seen.metadata_bytes);
  if (!needs_pass()) {
    const bool is_in_place = copy_.is_record() || seen.offset == copy_.offset;
    return is_in_place && is_whole ? succeed() : fail(kOtherCopy);
  }
  if (seen.offset == 0) return fail(kOtherCopy);
  // The first check names the pass. Another pass does not cover the bytes that were read.
  const bool is_same_pass = std::exchange(copy_.offset, seen.offset) == seen.offset;
  if (!is_same_pass || !has_bytes_) {
    has_bytes_ = false;
    return Next::kPostRead;
  }
  return is_whole ? succeed() : Next::kPostCheck;
}

RangeTask::Next RangeTask::succeed() {
  set_verdict(RangeVerdict::kOk);
  return Next::kDone;
}

RangeTask::Next RangeTask::fail(const Error& error) {
  const ErrorCode code = error.code;
  if (code == ErrorCode::kInvalid && copy_.is_record()) {
    note_failure(RangeVerdict::kDamaged);
  } else if (code == ErrorCode::kStale || code == ErrorCode::kNotFound ||
             code == ErrorCode::kInvalid) {
    note_failure(RangeVerdict::kMoved);
  } else if (code == ErrorCode::kLimit) {
    note_failure(RangeVerdict::kLate);
  } else if (code == ErrorCode::kDisconnected) {
    note_failure(RangeVerdict::kUnreachable);
  } else {
    note_failure(copy_.is_record() ? RangeVerdict::kUnreadable : RangeVerdict::kStalled);
  }
  return Next::kPickSource;
}

void RangeTask::note_failure(RangeVerdict why) {
  const auto hope = [](RangeVerdict verdict) {
    if (verdict == RangeVerdict::kDamaged) return 0;
    return verdict == RangeVerdict::kUnreachable ? 1 : 2;
  };
  if (!std::exchange(has_failed_, true) || hope(why) >= hope(result_.verdict)) set_verdict(why);
}

void RangeTask::set_verdict(RangeVerdict verdict) {
  result_.verdict = verdict;
  result_.holder = {copy_.node.node, static_cast<uint32_t>(copy_.node.incarnation)};
}

}  // namespace obj
