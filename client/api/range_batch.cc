// SPDX-License-Identifier: Apache-2.0
#include "client/api/range_batch.hh"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/flat_map.hh"
#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"

namespace obj::client {
namespace {

using session::RangeVerdict;

constexpr uint32_t kPieceAlignment = 64;
// A round that begins this close to the deadline may lack the time for a lookup.
constexpr uint64_t kLastMomentNs = 100'000'000;

// The object has a copy, which could not be read.
bool is_fault(RangeVerdict verdict) {
  return verdict == RangeVerdict::kMoved || verdict == RangeVerdict::kUnreachable ||
         verdict == RangeVerdict::kStalled || verdict == RangeVerdict::kUnreadable;
}

bool has_no_copy(RangeVerdict verdict) {
  return verdict == RangeVerdict::kAbsent || verdict == RangeVerdict::kHolderDied ||
         verdict == RangeVerdict::kMissing || verdict == RangeVerdict::kLost;
}

}  // namespace

std::vector<obj_range*> grouped_by_id(std::span<obj_range> ranges) {
  std::vector<obj_range*> grouped(ranges.size());
  std::ranges::transform(ranges, grouped.begin(), [](obj_range& range) { return &range; });
  if (ranges.size() < 3) return grouped;
  FlatMap<ObjectId, const obj_range*, SeededIdHash> first_of_id;
  first_of_id.reserve(ranges.size());
  std::vector<const obj_range*> firsts;
  firsts.reserve(ranges.size());
  for (const obj_range& range : ranges) {
    firsts.push_back(first_of_id.emplace(std::bit_cast<ObjectId>(range.id), &range).first->second);
  }
  if (std::ranges::is_sorted(firsts)) return grouped;
  std::ranges::sort(grouped, {}, [&](const obj_range* range) {
    return std::pair(firsts[static_cast<size_t>(range - ranges.data())], range);
  });
  return grouped;
}

void RangeBatch::add(obj_range& range) {
  range.status = OBJ_ETIMEOUT;
  if (entries_.empty() || !has_same_id(*entries_.back().range, range)) {
    objects_.push_back({entries_.size()});
  }
  objects_.back().entry_count++;
  round_.push_back(entries_.size());
  entries_.push_back({&range, objects_.size() - 1, first_window(range)});
}

// A range whose place is unknown, or overflows, is asked for without bytes, which tells the size.
Window RangeBatch::first_window(const obj_range& range) const {
  const bool overflows = range.size_bytes > UINT64_MAX - range.offset;
  if (overflows || counts_from_end(range)) return {UINT64_MAX, 0};
  return {range.offset, range.size_bytes};
}

void RangeBatch::skip_inactive() {
  while (has_unsent() && entries_[round_[next_]].state != State::kActive) next_++;
}

void RangeBatch::fill(session::RangeLane& lane, std::vector<Piece>& pieces) {
  pieces.clear();
  for (uint32_t at = 0; has_unsent() && pieces.size() < session::kLaneRangesMax; skip_inactive()) {
    Entry& entry = entries_[round_[next_]];
    const obj_range& range = *entry.range;
    const Window& window = entry.window;
    const uint64_t left_bytes = window.size_bytes - std::min(window.size_bytes, entry.sent_bytes);
    const uint32_t room_bytes = session::kLaneDataBytes - at;
    if (left_bytes > room_bytes && at > 0) break;
    const auto size_bytes = static_cast<uint32_t>(std::min<uint64_t>(left_bytes, room_bytes));
    session::RangeRequest& request = lane.requests[pieces.size()];
    request = {{}, window.offset + entry.sent_bytes, size_bytes,
               at, objects_[entry.object].holder,    0};
    std::memcpy(request.id, range.id.bytes, sizeof request.id);
    pieces.push_back({round_[next_], &range, entry.sent_bytes, size_bytes, at});
    entry.sent_bytes += size_bytes;
    at += (size_bytes + kPieceAlignment - 1) / kPieceAlignment * kPieceAlignment;
    if (size_bytes == left_bytes) next_++;
  }
}

// Bytes that take() rejects are written again, or belong to a range that fails.
void RangeBatch::copy(const session::RangeLane& lane, std::span<const Piece> pieces) const {
  for (size_t i = 0; i < pieces.size(); i++) {
    const Piece& piece = pieces[i];
    const session::RangeResult result = lane.results[i];
    if (result.verdict != RangeVerdict::kOk ||
        !window_of(*piece.range, result.object_bytes, flags_))
      continue;
    std::copy_n(lane.data + piece.at, piece.size_bytes,
                static_cast<std::byte*>(piece.range->buffer) + piece.begin);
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
    note_holder(objects_[entry.object], result, now_ns);
    if (result.verdict == RangeVerdict::kOk || result.verdict == RangeVerdict::kOutside) {
      take_bytes(entry, pieces[i], result);
    } else {
      take_failure(entry, {result.verdict, result.holder.node}, now_ns);
    }
  }
  skip_inactive();
}

void RangeBatch::note_holder(Object& object, const session::RangeResult& result, uint64_t now_ns) {
  if (result.verdict == RangeVerdict::kAbsent) {
    if (object.absent_since_ns == 0) object.absent_since_ns = now_ns;
    if (now_ns - object.absent_since_ns >= kDeathIsToldNs) object.holder = {};
  } else if (result.verdict == RangeVerdict::kMissing || result.verdict == RangeVerdict::kLost ||
             result.verdict == RangeVerdict::kSilent) {
    object.holder = {};  // the directory judges that holder
  } else if (result.holder.node != 0) {
    object.holder = result.holder;
    object.absent_since_ns = 0;
  }
}

void RangeBatch::take_bytes(Entry& entry, const Piece& piece, const session::RangeResult& result) {
  Object& object = objects_[entry.object];
  const Put put{result.object_bytes, result.version, result.origin};
  entry.failure = {};
  if (object.put.value_or(put) != put) return start_again(object);
  object.put = put;
  obj_range& range = *entry.range;
  range.object_bytes = result.object_bytes;
  range.status = OBJ_ETIMEOUT;
  const std::optional<Window> window = window_of(range, result.object_bytes, flags_);
  if (!window) return conclude(entry, OBJ_ERANGE, true);
  entry.window = *window;
  if (result.verdict == RangeVerdict::kOk) entry.done_bytes += piece.size_bytes;
  if (entry.done_bytes == window->size_bytes) return conclude(entry, OBJ_OK, true);
  if (result.verdict == RangeVerdict::kOk) return;
  has_learned_size_ = true;
  conclude(entry, OBJ_ETIMEOUT, false);
}

void RangeBatch::start_again(Object& object) {
  object.put.reset();
  for (Entry& entry : entries_of(object)) {
    entry.window = first_window(*entry.range);
    entry.done_bytes = 0;
    entry.failure = {};
    conclude(entry, OBJ_ETIMEOUT, false);
  }
}

void RangeBatch::take_failure(Entry& entry, Failure failure, uint64_t now_ns) {
  // A request that is sent at the call's deadline has a timeout of 0 too.
  if (failure.verdict == RangeVerdict::kNotHere) {
    failure.verdict = is_local_ ? RangeVerdict::kAbsent : RangeVerdict::kLate;
  }
  const RangeVerdict verdict = failure.verdict;
  const bool is_cut_short = verdict == RangeVerdict::kLate || verdict == RangeVerdict::kNoDirectory;
  if (is_cut_short && is_last_moment_) return conclude(entry, entry.range->status, false);
  if ((flags_ & OBJ_RANGE_NO_WAIT) == 0 || !has_no_copy(verdict)) {
    note_failure(entry, failure, now_ns);
    return judge(entry, now_ns);
  }
  // All of them, so that a caller who repeats only the missing ranges does not mix two puts.
  for (Entry& each : entries_of(objects_[entry.object])) {
    each.failure = failure;
    conclude(each, OBJ_ENOTFOUND, true);
  }
}

// A verdict that does not show the object to be back leaves the failure of its source in place.
void RangeBatch::note_failure(Entry& entry, Failure failure, uint64_t now_ns) {
  using enum RangeVerdict;
  const RangeVerdict before = entry.failure.verdict;
  const RangeVerdict verdict = failure.verdict;
  const bool was_cut_off = (is_fault(before) && before != kMoved) || before == kHolderDied;
  if (was_cut_off && (verdict == kNotReady || verdict == kNoDirectory)) return;
  if (verdict != before) entry.verdict_since_ns = now_ns;
  if (was_cut_off && verdict == kLate) return;
  if (!is_fault(before)) entry.faults_since_ns = now_ns;
  entry.failure = failure;
}

void RangeBatch::judge(Entry& entry, uint64_t now_ns) {
  using enum RangeVerdict;
  const RangeVerdict verdict = entry.failure.verdict;
  const uint64_t lasted_ns = now_ns - entry.verdict_since_ns;
  if (verdict == kDamaged) return conclude(entry, OBJ_EDAMAGED, true);
  if (verdict == kLost && lasted_ns >= kConfirmLossNs) return conclude(entry, OBJ_ELOST, true);
  const bool has_no_source = verdict == kUnreachable || verdict == kHolderDied;
  if ((has_no_source && lasted_ns >= kNoSourceGraceNs) ||
      (is_fault(verdict) && now_ns - entry.faults_since_ns >= kGiveUpNs)) {
    return conclude(entry, OBJ_EUNAVAILABLE, true);
  }
  const bool is_absent = verdict == kAbsent || verdict == kHolderDied;
  conclude(entry, is_absent ? OBJ_ENOTFOUND : OBJ_ETIMEOUT, false);
}

void RangeBatch::conclude(Entry& entry, int status, bool is_final) {
  entry.range->status = status;
  entry.state = is_final ? State::kFinal : State::kWaiting;
}

bool RangeBatch::has_open() const {
  return std::ranges::any_of(entries_,
                             [](const Entry& entry) { return entry.state != State::kFinal; });
}

void RangeBatch::next_round(uint64_t now_ns) {
  round_.clear();
  next_ = 0;
  is_last_moment_ = now_ns + kLastMomentNs >= deadline_ns_;
  for (size_t index = 0; index < entries_.size(); index++) {
    Entry& entry = entries_[index];
    if (entry.state == State::kFinal) continue;
    entry.state = State::kActive;
    entry.sent_bytes = entry.done_bytes;
    round_.push_back(index);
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
