// SPDX-License-Identifier: Apache-2.0
#include "node/ranges/range_judge.hh"

#include "fabric/pull/pull_options.hh"

namespace obj {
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
  const bool has_no_source = verdict == kUnreachable || verdict == kHolderDied;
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
