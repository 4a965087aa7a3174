// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_task.hh"

#include <cstring>
#include <utility>

#include "fabric/pull/pull_options.hh"
#include "store/shared/slot.hh"

namespace obj {

using session::RangeVerdict;

void RangeTask::begin(const session::RangeRequest& request, std::optional<uint32_t> begun) {
  begun_ = begun;
  request_ = request;
  asked_ = {request.offset, request.size_bytes};
  std::memcpy(id_.bytes.data(), request_.id, sizeof request_.id);
  forget_failures();
}

void RangeTask::forget_failures() {
  result_ = {};
  result_.verdict = RangeVerdict::kAbsent;
  source_ = {};
  has_failed_ = false;
}

bool RangeTask::set_put(const ObjectShape& shape, Placing placing) {
  shape_ = shape;
  const uint64_t whole_bytes = result_.object_bytes =
      placing.in_metadata ? shape.metadata_bytes : shape.data_bytes;
  result_.origin = shape.origin;
  result_.version = shape.version;
  // The client has placed the pieces of a put that it has begun.
  const auto [offset, size_bytes] =
      placing.clips && asked_.size_bytes > 0 && !has_begun()
          ? direct::extent_of({.offset = asked_.offset, .size_bytes = asked_.size_bytes},
                              whole_bytes)
          : asked_;
  request_.offset = offset + (placing.in_metadata ? metadata_offset(shape.data_bytes) : 0);
  request_.size_bytes = static_cast<uint32_t>(size_bytes);
  const bool is_inside = offset <= whole_bytes && size_bytes <= whole_bytes - offset;
  if (is_inside && request_.size_bytes > 0) return true;
  result_.verdict = is_inside ? RangeVerdict::kOk : RangeVerdict::kOutside;
  return false;
}

RangeTask::Next RangeTask::use(const Source& source) {
  source_ = source;
  source_.has_begun = has_begun() && begun_ == shape_.origin;
  return Next::kPostRead;
}

RangeTask::Next RangeTask::use_replaced(SourceNode holder, const ObjectShape& successor) {
  result_ = {successor.data_bytes, successor.version, successor.origin, RangeVerdict::kOutside, {}};
  shape_ = {};  // the sizes of the replaced put are unknown
  source_ = replaced_put_at(holder, std::exchange(begun_, 0).value_or(0), 0);
  return request_.size_bytes > 0 ? Next::kPostRead : end_replaced(true);
}

RangeTask::Next RangeTask::end_replaced(bool is_read) {
  if (!is_read) return has_failed_ ? Next::kPickSource : Next::kDone;
  result_.origin = static_cast<uint32_t>(source().generation);
  set_verdict(RangeVerdict::kReplaced);
  return Next::kDone;
}

ReadOrder RangeTask::order(ReadCookie cookie, std::byte* destination) const {
  return {.cookie = cookie,
          .copy = remote_copy(id_, source_),
          .object_offset = request_.offset,
          .size_bytes = request_.size_bytes,
          .destination = destination,
          .data_bytes = shape_.data_bytes,
          .metadata_bytes = shape_.metadata_bytes};
}

RangeTask::Next RangeTask::on_read_done(const Result<ReadProof>& result) {
  if (source().is_replaced_put()) return end_replaced(is_proven(result));
  if (!result) return fail(fault_of(result.error(), source().is_record()));
  source_.has_begun |= *result == ReadProof::kAccepted;
  return is_proven(result) ? succeed() : Next::kPostCheck;
}

RangeTask::Next RangeTask::on_check_done(const Result<SlotSighting>& result) {
  if (!result) return fail(fault_of(result.error(), source().is_record()));
  return check_copy(source_, *result, id_, shape_) ? succeed() : fail(ReadFault::kMoved);
}

RangeTask::Next RangeTask::succeed() {
  set_verdict(RangeVerdict::kOk);
  return Next::kDone;
}

RangeTask::Next RangeTask::fail(ReadFault fault) {
  switch (fault) {
    case ReadFault::kVerifying: return Next::kPostRead;
    case ReadFault::kDamaged: note_failure(RangeVerdict::kDamaged); break;
    case ReadFault::kMoved: note_failure(RangeVerdict::kMoved); break;
    case ReadFault::kUnreachable: note_failure(RangeVerdict::kUnreachable); break;
    case ReadFault::kBusy: note_failure(RangeVerdict::kBusy); break;
    case ReadFault::kNoAnswer:
      note_failure(source().is_record() ? RangeVerdict::kUnreadable : RangeVerdict::kStalled);
  }
  if (fault != ReadFault::kMoved || source().is_record() || !begun_) return Next::kPickSource;
  // The put may have been replaced since the lookup.
  source_ = replaced_put_at(source().node, shape_.origin, 0);
  return Next::kPostRead;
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
  result_.holder = {source().node.node, static_cast<uint32_t>(source().node.incarnation)};
}

namespace {

// An object whose holder outlives it by so long was deleted or evicted.
constexpr uint64_t kDeathIsToldMs = 5'000;
// A range of a lost object fails after this time, in which the report of a new put can arrive.
constexpr uint64_t kConfirmLossMs = 50;

// The object has a copy, which could not be read.
bool is_read_fault(session::RangeVerdict verdict) {
  using enum session::RangeVerdict;
  return verdict == kMoved || verdict == kUnreachable || verdict == kStalled ||
         verdict == kUnreadable;
}

// A verdict that does not show the object to be back leaves the failure of its source in place.
session::RangeFailure after_attempt(session::RangeFailure failure,
                                    const session::RangeResult& attempt, uint64_t now_ns) {
  using enum session::RangeVerdict;
  const session::RangeVerdict before = failure.verdict;
  const session::RangeVerdict verdict = attempt.verdict;
  if (before == kBusy && verdict == kLate) return failure;
  const bool was_cut_off = (is_read_fault(before) && before != kMoved) || before == kHolderDied;
  if (was_cut_off && (verdict == kNotReady || verdict == kNoDirectory)) return failure;
  if (verdict != before) failure.verdict_since_ns = now_ns;
  if (was_cut_off && (verdict == kLate || verdict == kNotHere)) return failure;
  if (!is_read_fault(before)) failure.faults_since_ns = now_ns;
  failure.verdict = verdict;
  failure.holder = attempt.holder;
  return failure;
}

}  // namespace

session::RangeFailure judge_range(const session::RangeFailure& before,
                                  const session::RangeResult& attempt, uint64_t now_ns) {
  using enum session::RangeVerdict;
  constexpr PullOptions kPull;
  constexpr uint64_t kNsPerMs = 1'000'000;
  session::RangeFailure failure = after_attempt(before, attempt, now_ns);
  const session::RangeVerdict verdict = failure.verdict;
  const uint64_t lasted_ms = (now_ns - failure.verdict_since_ns) / kNsPerMs;
  const uint64_t faults_ms = (now_ns - failure.faults_since_ns) / kNsPerMs;
  const bool has_no_source = verdict == kUnreachable || verdict == kHolderDied || verdict == kMoved;
  const bool is_final = verdict == kDamaged || verdict == kBadBuffer ||
                        (verdict == kLost && lasted_ms >= kConfirmLossMs) ||
                        (has_no_source && lasted_ms >= kPull.no_source_grace_ms) ||
                        (is_read_fault(verdict) && faults_ms >= kPull.give_up_ms);
  // The directory itself judges the holder of an object that is missing, lost or silent.
  const bool is_holder_past = verdict == kMissing || verdict == kLost || verdict == kSilent ||
                              (verdict == kAbsent && lasted_ms >= kDeathIsToldMs);
  failure.flags =
      (is_final ? session::kRangeIsFinal : 0) | (is_holder_past ? session::kRangeForgetsHolder : 0);
  return failure;
}

}  // namespace obj
