// SPDX-License-Identifier: Apache-2.0
#include "client/calls/range_batch.hh"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/containers/seeded_id_hash.hh"
#include "base/cpu/streaming_copy.hh"
#include "base/object_id.hh"

namespace obj::client {
namespace {

using session::RangeVerdict;

constexpr uint32_t kPieceAlignment = 64;
constexpr Window kNoWindow{UINT64_MAX, 0};
// A round that begins this close to the deadline may lack the time for a lookup.
constexpr uint64_t kLastMomentNs = 100'000'000;

bool has_no_copy(RangeVerdict verdict) {
  return verdict == RangeVerdict::kAbsent || verdict == RangeVerdict::kHolderDied ||
         verdict == RangeVerdict::kMissing || verdict == RangeVerdict::kLost;
}

bool is_cut_short(RangeVerdict verdict) {
  return verdict == RangeVerdict::kLate || verdict == RangeVerdict::kNoDirectory ||
         verdict == RangeVerdict::kBusy || verdict == RangeVerdict::kNoLease;
}

int status_of(RangeVerdict verdict, bool is_final) {
  if (!is_final) {
    const bool is_absent = verdict == RangeVerdict::kAbsent || verdict == RangeVerdict::kHolderDied;
    return is_absent ? OBJ_ENOTFOUND : OBJ_ETIMEOUT;
  }
  if (verdict == RangeVerdict::kBadBuffer) return OBJ_EINVAL;
  if (verdict == RangeVerdict::kDamaged) return OBJ_EDAMAGED;
  return verdict == RangeVerdict::kLost ? OBJ_ELOST : OBJ_EUNAVAILABLE;
}

// A ticket is tried again while the directory is away, and after its read was put off.
session::RangeResult before_attempt(const session::RangeFailure& last,
                                    const session::RangeAdvice& advice) {
  const bool is_advised =
      last.verdict == RangeVerdict::kOk || (is_cut_short(last.verdict) && advice.ticket.node != 0);
  return is_advised ? std::bit_cast<session::RangeResult>(advice)
                    : std::bit_cast<session::RangeResult>(last);
}

// The part of a piece that lies in the range's window.
uint64_t bytes_inside(const RangeBatch::Piece& piece, const Window& window) {
  return std::min<uint64_t>(piece.size_bytes,
                            window.size_bytes - std::min(window.size_bytes, piece.begin));
}

}  // namespace

std::vector<obj_range*> grouped_by_id(std::span<obj_range> ranges) {
  std::vector<obj_range*> grouped(ranges.size());
  std::ranges::transform(ranges, grouped.begin(), [](obj_range& range) { return &range; });
  if (ranges.size() < 3) return grouped;
  // A hash table of the first range of each id, with linear probing. It needs no keys of its own.
  std::vector<const obj_range*> table(std::bit_ceil(4 * ranges.size()));
  std::vector<const obj_range*> firsts(ranges.size());
  const SeededIdHash hash_of;
  const size_t mask = table.size() - 1;
  std::ranges::transform(ranges, firsts.begin(), [&](const obj_range& range) {
    size_t place = hash_of(std::bit_cast<ObjectId>(range.id)) & mask;
    while (table[place] != nullptr && !has_same_id(*table[place], range))
      place = (place + 1) & mask;
    return table[place] != nullptr ? table[place] : table[place] = &range;
  });
  if (std::ranges::is_sorted(firsts)) return grouped;
  std::ranges::sort(grouped, {}, [&](const obj_range* range) {
    return std::pair(firsts[static_cast<size_t>(range - ranges.data())], range);
  });
  return grouped;
}

void RangeBatch::add(obj_range& range, BufferPlace place, uint64_t if_version) {
  range.status = OBJ_ETIMEOUT;
  if (entries_.empty() || !has_same_id(*entries_.back().range, range)) {
    objects_.push_back({entries_.size()});
  }
  objects_.back().entry_count++;
  round_.push_back(entries_.size());
  entries_.push_back({&range, objects_.size() - 1, first_window(range), place, if_version});
}

void RangeBatch::resume(const DirectAttempt& attempt) {
  Object& object = objects_.back();
  object.advice.follows_hint = 0;
  object.holder = attempt.holder;
  if (attempt.version != 0) object.put = Put{attempt.object_bytes, attempt.version, attempt.origin};
  if (!attempt.is_absent) return;
  take_failure(entries_.back(), {0, 0, 0, RangeVerdict::kAbsent, {}});
  skip_inactive();
}

// A range whose pieces cannot be placed is asked for without bytes, which tells the size.
Window RangeBatch::first_window(const obj_range& range) const {
  const uint64_t bytes_max =
      counts_from_end(range) ? session::kLaneDataBytes : UINT64_MAX - range.offset;
  return range.size_bytes <= bytes_max ? Window{range.offset, range.size_bytes} : kNoWindow;
}

void RangeBatch::skip_inactive() {
  while (has_unsent() && entries_[round_[next_]].state != State::kActive) next_++;
}

uint32_t RangeBatch::fill(session::RangeLane& lane, std::vector<Piece>& pieces) {
  pieces.clear();
  uint32_t at = 0;
  uint64_t direct_bytes = 0;
  for (; has_unsent() && pieces.size() < session::kLaneRangesMax; skip_inactive()) {
    Entry& entry = entries_[round_[next_]];
    const obj_range& range = *entry.range;
    const std::optional<Put>& put = objects_[entry.object].put;
    // objd cannot place a range in a put that was replaced.
    if (put) entry.window = window_of(range, put->object_bytes, flags_).value_or(kNoWindow);
    const Window& window = entry.window;
    const bool is_direct = entry.place.number != 0;
    const uint64_t left_bytes = window.size_bytes - std::min(window.size_bytes, entry.sent_bytes);
    const uint32_t room_bytes = session::kLaneDataBytes - (is_direct ? 0 : at);
    if (is_direct ? direct_bytes >= kDirectBytesMax : left_bytes > room_bytes && at > 0) break;
    const auto size_bytes = static_cast<uint32_t>(std::min<uint64_t>(left_bytes, room_bytes));
    session::RangeRequest& request = lane.requests[pieces.size()];
    request = {{}, window.offset + entry.sent_bytes, size_bytes,
               at, objects_[entry.object].holder,    0};
    std::memcpy(request.id, range.id.bytes, sizeof request.id);
    lane.results[pieces.size()] = before_attempt(entry.failure, objects_[entry.object].advice);
    lane.results[pieces.size()].origin = put ? put->origin : 0;
    pieces.push_back(
        {round_[next_], &range, entry.sent_bytes, size_bytes, at, is_direct, put.has_value()});
    if (is_direct) {
      request.at = entry.place.number;
      request.in_buffer = session::kInBuffer | (entry.place.offset + entry.sent_bytes);
      direct_bytes += size_bytes;
    } else {
      at += (size_bytes + kPieceAlignment - 1) / kPieceAlignment * kPieceAlignment;
    }
    entry.sent_bytes += size_bytes;
    if (size_bytes == left_bytes) next_++;
  }
  return at;
}

uint32_t RangeBatch::request_flags() const {
  return ((flags_ & (OBJ_RANGE_CLIP | OBJ_RANGE_FROM_END)) != 0 ? session::kRangesClip : 0) |
         ((flags_ & OBJ_RANGE_METADATA) != 0 ? session::kRangesInMetadata : 0) |
         (has_unsent() ? 0 : session::kRangesEndRound);
}

// Bytes that take() rejects are written again, or belong to a range that fails.
void RangeBatch::copy(const session::RangeLane& lane, std::span<const Piece> pieces) const {
  for (size_t i = 0; i < pieces.size(); i++) {
    const Piece& piece = pieces[i];
    const session::RangeResult result = lane.results[i];
    const bool is_replaced = result.verdict == RangeVerdict::kReplaced;
    if (piece.is_direct || (!is_replaced && result.verdict != RangeVerdict::kOk)) continue;
    const Window window = window_of(*piece.range, result.object_bytes, flags_).value_or(kNoWindow);
    // The result of a piece that names a replaced put has the size of the next put.
    const uint64_t size_bytes =
        is_replaced && piece.is_placed ? piece.size_bytes : bytes_inside(piece, window);
    if (size_bytes == 0) continue;
    streaming_copy(static_cast<std::byte*>(piece.range->buffer) + piece.begin, lane.data + piece.at,
                   size_bytes);
  }
}

void RangeBatch::take(const session::RangeResult* results, std::span<const Piece> pieces) {
  for (size_t i = 0; i < pieces.size(); i++) {
    Entry& entry = entries_[pieces[i].entry];
    if (entry.state != State::kActive) continue;
    if (results == nullptr) {
      conclude(entry, is_last_moment_ ? entry.range->status : OBJ_ETIMEOUT, false);
      continue;
    }
    const session::RangeResult result = results[i];
    if (result.holder.node != 0) objects_[entry.object].holder = result.holder;
    if (result.verdict == RangeVerdict::kReplaced) {
      take_replaced(entry, pieces[i], result.origin);
    } else if (session::names_put(result.verdict)) {
      take_bytes(entry, pieces[i], result);
    } else {
      take_failure(entry, std::bit_cast<session::RangeFailure>(result));
    }
  }
  skip_inactive();
}

void RangeBatch::take_bytes(Entry& entry, const Piece& piece, const session::RangeResult& result) {
  Object& object = objects_[entry.object];
  const Put put{result.object_bytes, result.version, result.origin};
  entry.failure = {};
  if (object.put.value_or(put) != put) return start_again(object);
  object.put = put;
  if (entry.if_version != 0 && entry.if_version != put.version) {
    return conclude(entry, OBJ_EEXISTS, true);
  }
  obj_range& range = *entry.range;
  range.object_bytes = result.object_bytes;
  range.status = OBJ_ETIMEOUT;
  const std::optional<Window> window = window_of(range, result.object_bytes, flags_);
  if (!window) return conclude(entry, OBJ_ERANGE, true);
  entry.window = *window;
  if (result.verdict == RangeVerdict::kOk) entry.done_bytes += bytes_inside(piece, *window);
  if (entry.done_bytes == window->size_bytes) return conclude(entry, OBJ_OK, true);
  if (result.verdict == RangeVerdict::kOk) return;
  has_learned_size_ = true;
  conclude(entry, OBJ_ETIMEOUT, false);
}

// A call may begin only with a put that a holder still shows.
void RangeBatch::take_replaced(Entry& entry, const Piece& piece, uint32_t origin) {
  const std::optional<Put>& put = objects_[entry.object].put;
  if (!put || put->origin != origin) return conclude(entry, OBJ_ETIMEOUT, false);
  take_bytes(entry, piece, {put->object_bytes, put->version, origin, RangeVerdict::kOk, {}});
}

void RangeBatch::start_again(Object& object) {
  object.put.reset();
  object.advice.follows_hint = 0;
  for (Entry& entry : entries_of(object)) {
    entry.window = first_window(*entry.range);
    entry.done_bytes = 0;
    entry.failure = {};
    conclude(entry, OBJ_ETIMEOUT, false);
  }
}

void RangeBatch::take_failure(Entry& entry, session::RangeFailure failure) {
  Object& object = objects_[entry.object];
  if ((failure.flags & session::kRangeForgetsHolder) != 0) object.holder = {};
  // A request that is sent at the call's deadline has a timeout of 0 too.
  if (failure.verdict == RangeVerdict::kNotHere) {
    failure.verdict = is_local_ ? RangeVerdict::kAbsent : RangeVerdict::kLate;
  }
  const RangeVerdict verdict = failure.verdict;
  if (is_cut_short(verdict) && is_last_moment_) return conclude(entry, entry.range->status, false);
  if ((flags_ & OBJ_RANGE_NO_WAIT) == 0 || !has_no_copy(verdict)) {
    const bool is_final = (failure.flags & session::kRangeIsFinal) != 0;
    entry.failure = failure;
    return conclude(entry, status_of(verdict, is_final), is_final);
  }
  const bool was_kept = verdict == RangeVerdict::kMissing || verdict == RangeVerdict::kLost;
  const int status = was_kept && (flags_ & OBJ_RANGE_MISS_FAST) == 0 ? OBJ_ELOST : OBJ_ENOTFOUND;
  // This covers all ranges of the id, so that a caller that repeats only the missing ones does not
  // mix two puts.
  for (Entry& each : entries_of(object)) {
    each.failure = failure;
    conclude(each, status, true);
  }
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
  const auto entry = std::ranges::find(entries_, &range, &Entry::range);
  if (entry == entries_.end()) return {};
  return {entry->failure.verdict, entry->failure.holder.node};
}

}  // namespace obj::client
