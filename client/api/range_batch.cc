// SPDX-License-Identifier: Apache-2.0
#include "client/api/range_batch.hh"

#include <algorithm>
#include <cstring>

namespace obj::client {
namespace {

using session::RangeVerdict;

constexpr uint32_t kPieceAlignment = 64;
// A round that begins this close to the deadline may lack the time for a lookup.
constexpr uint64_t kLastMomentNs = 100'000'000;

// Such a range is asked for without its bytes, which tells the object's size.
bool overflows(const obj_range& range) { return range.size_bytes > UINT64_MAX - range.offset; }

}  // namespace

void RangeBatch::add(obj_range& range) {
  range.status = OBJ_ETIMEOUT;
  round_.push_back(entries_.size());
  entries_.push_back({&range});
}

void RangeBatch::skip_inactive() {
  while (has_unsent() && entries_[round_[next_]].state != State::kActive) next_++;
}

void RangeBatch::fill(session::RangeLane& lane, std::vector<Piece>& pieces) {
  pieces.clear();
  for (uint32_t at = 0; has_unsent() && pieces.size() < session::kLaneRangesMax; skip_inactive()) {
    Entry& entry = entries_[round_[next_]];
    const obj_range& range = *entry.range;
    const uint64_t left_bytes = overflows(range) ? 0 : range.size_bytes - entry.sent_bytes;
    const uint32_t room_bytes = session::kLaneDataBytes - at;
    if (left_bytes > room_bytes && at > 0) break;
    const auto size_bytes = static_cast<uint32_t>(std::min<uint64_t>(left_bytes, room_bytes));
    session::RangeRequest& request = lane.requests[pieces.size()];
    request = {{}, range.offset + entry.sent_bytes, size_bytes, at};
    std::memcpy(request.id, range.id.bytes, sizeof request.id);
    pieces.push_back({round_[next_], entry.sent_bytes, size_bytes, at});
    entry.sent_bytes += size_bytes;
    at += (size_bytes + kPieceAlignment - 1) / kPieceAlignment * kPieceAlignment;
    if (size_bytes == left_bytes) next_++;
  }
}

void RangeBatch::take(const session::RangeLane* lane, std::span<const Piece> pieces,
                      uint64_t now_ns) {
  for (size_t i = 0; i < pieces.size(); i++) {
    Entry& entry = entries_[pieces[i].entry];
    if (entry.state != State::kActive) continue;
    if (lane == nullptr) {
      take_failure(entry, {}, now_ns);
      continue;
    }
    const session::RangeResult result = lane->results[i];
    if (result.verdict == RangeVerdict::kOk || result.verdict == RangeVerdict::kOutside) {
      take_bytes(entry, pieces[i], result, *lane);
    } else {
      take_failure(entry, {result.verdict, result.node}, now_ns);
    }
  }
  skip_inactive();
}

void RangeBatch::take_bytes(Entry& entry, const Piece& piece, const session::RangeResult& result,
                            const session::RangeLane& lane) {
  obj_range& range = *entry.range;
  const bool is_same_put = entry.origin == result.origin && entry.version == result.version &&
                           range.object_bytes == result.object_bytes;
  entry.origin = result.origin;
  entry.version = result.version;
  entry.failing_since_ns = 0;
  entry.failure = {};
  range.object_bytes = result.object_bytes;
  range.status = OBJ_ETIMEOUT;
  if (result.verdict == RangeVerdict::kOutside || !is_inside(range)) {
    range.status = OBJ_ERANGE;
    entry.state = State::kFinal;
  } else if (piece.begin > 0 && !is_same_put) {
    entry.done_bytes = 0;
    entry.state = State::kWaiting;
  } else {
    std::copy_n(lane.data + piece.at, piece.size_bytes,
                static_cast<std::byte*>(range.buffer) + piece.begin);
    entry.done_bytes += piece.size_bytes;
    if (entry.done_bytes < range.size_bytes) return;
    range.status = OBJ_OK;
    entry.state = State::kFinal;
  }
}

void RangeBatch::take_failure(Entry& entry, Failure failure, uint64_t now_ns) const {
  // A request that is sent at the call's deadline has a timeout of 0 too.
  if (failure.verdict == RangeVerdict::kNotHere) {
    failure.verdict = is_local_ ? RangeVerdict::kAbsent : RangeVerdict::kLate;
  }
  const RangeVerdict verdict = failure.verdict;
  const bool is_cut_short = verdict == RangeVerdict::kLate || verdict == RangeVerdict::kNoDirectory;
  if (is_cut_short && is_last_moment_) return conclude(entry, entry.range->status, false);
  if (verdict == RangeVerdict::kMissing || verdict == RangeVerdict::kLost) {
    return take_loss(entry, failure, now_ns);
  }
  const bool has_no_source =
      verdict == RangeVerdict::kAbsent || verdict == RangeVerdict::kNotReady || is_cut_short;
  if (!has_no_source) {
    if (entry.failure.verdict == RangeVerdict::kLost) entry.failing_since_ns = 0;
    entry.failure = failure;
  } else if (!entry.is_cut_off()) {
    entry.failure = failure;
    entry.failing_since_ns = 0;
    if (verdict == RangeVerdict::kAbsent) return conclude(entry, OBJ_ENOTFOUND, !waits_);
    return conclude(entry, OBJ_ETIMEOUT, false);
  }
  if (verdict == RangeVerdict::kDamaged) return conclude(entry, OBJ_EDAMAGED, true);
  if (entry.failing_since_ns == 0) entry.failing_since_ns = now_ns;
  // The directory drops the copies of a node that has died.
  const bool is_hopeless =
      verdict == RangeVerdict::kAbsent || now_ns - entry.failing_since_ns >= kGiveUpNs;
  conclude(entry, is_hopeless ? OBJ_EUNAVAILABLE : OBJ_ETIMEOUT, is_hopeless);
}

void RangeBatch::take_loss(Entry& entry, Failure failure, uint64_t now_ns) const {
  const bool is_lost = failure.verdict == RangeVerdict::kLost;
  if (entry.failure.verdict != failure.verdict) entry.failing_since_ns = is_lost ? now_ns : 0;
  entry.failure = failure;
  if (!waits_) return conclude(entry, OBJ_ENOTFOUND, true);
  const bool is_confirmed = is_lost && now_ns - entry.failing_since_ns >= kConfirmLossNs;
  conclude(entry, is_confirmed ? OBJ_ELOST : OBJ_ETIMEOUT, is_confirmed);
}

void RangeBatch::conclude(Entry& entry, int status, bool is_final) {
  entry.range->status = status;
  entry.state = is_final ? State::kFinal : State::kWaiting;
}

bool RangeBatch::has_open() const {
  return std::ranges::any_of(round_,
                             [&](size_t index) { return entries_[index].state != State::kFinal; });
}

void RangeBatch::next_round(uint64_t now_ns) {
  std::erase_if(round_, [&](size_t index) { return entries_[index].state == State::kFinal; });
  next_ = 0;
  is_last_moment_ = now_ns + kLastMomentNs >= deadline_ns_;
  for (const size_t index : round_) {
    entries_[index].state = State::kActive;
    entries_[index].sent_bytes = entries_[index].done_bytes;
  }
}

void RangeBatch::fail_open(int status) {
  for (Entry& entry : entries_) {
    if (entry.state != State::kFinal) entry.range->status = status;
    entry.state = State::kFinal;
  }
  next_ = round_.size();
}

RangeBatch::Failure RangeBatch::failure_of(const obj_range& range) const {
  return std::ranges::find(entries_, &range, &Entry::range)->failure;
}

}  // namespace obj::client
