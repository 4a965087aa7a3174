// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/space_reclaimer.hh"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "base/log.hh"

namespace obj {
namespace {

constexpr uint64_t kPassIntervalNs = 1'000'000'000;
// A job that spills, deletes and spills again within this time keeps its space.
constexpr uint64_t kSurplusAgeNs = 5'000'000'000;
// The limits of one pass, so that discards do not starve reads and writes.
constexpr size_t kPassUnlinksMax = 16;
constexpr size_t kPassCallsMax = 1024;
constexpr uint64_t kPassPunchBytesMax = uint64_t{1} << 30;
// The Cleaner merges the gaps that smaller records leave.
constexpr uint64_t kHoleBytesMin = kInPlaceMin;
// Writes wait for a pass that one of them has asked for, so it returns this share of a segment.
constexpr uint64_t kAheadShare = 8;

// No record, pending removal, read, write or quarantine holds a block of it.
bool is_unused(const Segment& segment) {
  return segment.shape().records_begin() + segment.room().free_bytes() ==
         segment.shape().segment_bytes;
}

uint64_t spare_bytes(const Segment& segment) {
  return segment.free_bytes() + (is_unused(segment) ? segment.shape().records_begin() : 0);
}

}  // namespace

// A commit under way may write to any segment. Its end is an event, and a step follows.
bool SpaceReclaimer::may_begin_pass() const {
  return health_.is_working() && !committer_.is_committing() && in_flight_.empty();
}

uint64_t SpaceReclaimer::next_deadline_ns() const {
  if (!may_begin_pass()) return kForeverNs;
  return wanted_bytes_ > 0 ? 0 : std::max(due_ns_, next_pass_ns_);
}

void SpaceReclaimer::stop() {
  is_stopped_ = true;
  due_ns_ = 0;
}

void SpaceReclaimer::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (wanted_bytes_ > 0 && may_begin_pass()) return pass_for_write();
  const bool is_time = is_stopped_ ? has_work() : now_ns >= next_pass_ns_;
  if (!is_time || !may_begin_pass()) return;
  next_pass_ns_ = now_ns + kPassIntervalNs;
  due_ns_ = kForeverNs;
  const auto room = files_.io.room(files_.directory);
  if (!room) return;
  const uint64_t guard_bytes = files_.guard_bytes(*room);
  uint64_t spare = 0;
  for (const auto& [number, segment] : files_.segments) spare += spare_bytes(segment);

  const uint64_t wanted =
      std::max(aged_surplus(spare), bytes_above(guard_bytes, room->available_bytes));
  if (wanted == 0) return;
  is_credited_ = false;
  const uint64_t rest = bytes_above(wanted, unlink_segments(wanted));
  if (rest > 0 && !is_stopped_ && in_flight_.size() < kPassUnlinksMax) {
    const bool keeps_spare = room->available_bytes >= guard_bytes;
    punch_holes(keeps_spare ? round_up(rest, kHoleBytesMin) : kPassPunchBytesMax, kHoleBytesMin);
  }
  if (!in_flight_.empty()) due_ns_ = 0;  // there may be more
}

void SpaceReclaimer::give_back(uint64_t bytes, bool is_allocated) {
  wanted_bytes_ = round_up(bytes, kSpillBlock);
  is_credited_ = is_allocated;
}

// Short runs go last, and only as far as they must, because each is a call.
void SpaceReclaimer::pass_for_write() {
  if (is_credited_) allocator_.on_returned(0);
  const uint64_t wanted = std::exchange(wanted_bytes_, 0);
  const uint64_t ahead = round_up(files_.options.segment_bytes / kAheadShare, kSpillBlock);
  uint64_t returned = unlink_segments(wanted);
  returned += punch_holes(bytes_above(std::max(wanted, ahead), returned), kHoleBytesMin);
  punch_holes(bytes_above(wanted, returned), kSpillBlock);
}

// The spare bytes beyond one segment, once there have been some for long enough.
uint64_t SpaceReclaimer::aged_surplus(uint64_t spare) {
  const uint64_t surplus = bytes_above(spare, files_.options.segment_bytes);
  surplus_since_ns_ = surplus == 0 ? kForeverNs : std::min(surplus_since_ns_, now_ns_);
  if (surplus == 0 || is_stopped_ || now_ns_ - surplus_since_ns_ >= kSurplusAgeNs) return surplus;
  due_ns_ = surplus_since_ns_ + kSurplusAgeNs;
  return 0;
}

// Recovery may discard a segment whose header is not durable, so that one is not the newest yet.
bool SpaceReclaimer::may_unlink(SegmentNumber number) const {
  if (committer_.has_pending_header(number)) return false;
  for (const auto& [other, segment] : files_.segments | std::views::reverse) {
    if (!committer_.has_pending_header(other)) return other != number;
  }
  return false;
}

uint64_t SpaceReclaimer::returnable_bytes() const {
  uint64_t sum = 0;
  for (const auto& [number, segment] : files_.segments) {
    if (is_unused(segment) && may_unlink(number)) {
      sum += spare_bytes(segment);
    } else if (allocator_.can_punch()) {
      sum += segment.free_bytes();
    }
  }
  return sum;
}

// Returns the spare bytes of the segments that it unlinks.
uint64_t SpaceReclaimer::unlink_segments(uint64_t wanted_bytes) {
  uint64_t freed = 0;
  for (auto at = files_.segments.begin(); at != files_.segments.end();) {
    if (freed >= wanted_bytes || in_flight_.size() == kPassUnlinksMax) break;
    const SegmentNumber number = at->first;
    const Segment& segment = (at++)->second;
    if (!is_unused(segment) || !may_unlink(number)) continue;
    const uint64_t bytes = spare_bytes(segment);
    freed += bytes;
    files_.segments.erase(number);
    files_.io.close_in_background(files_.open.extract(number).mapped());
    post({.kind = DiskOrder::Kind::kRemove, .name = segment_name(number), .bytes = bytes});
  }
  // The last checkpoint may have been in one of these segments.
  if (freed > 0) committer_.renew_checkpoint();
  return freed;
}

// From the end, because writes take the first run that fits. Returns the bytes that it punches.
uint64_t SpaceReclaimer::punch_holes(uint64_t wanted_bytes, uint64_t least_bytes) {
  const uint64_t goal = allocator_.can_punch() ? std::min(wanted_bytes, kPassPunchBytesMax) : 0;
  uint64_t punched = 0;
  for (auto& [number, segment] : files_.segments | std::views::reverse) {
    if (segment.free_bytes() == 0 || segment.largest_free_bytes_max() < least_bytes) continue;
    const auto parts = segment.room().parts(false, least_bytes);
    for (const SegmentRoom::Run& part : parts | std::views::reverse) {
      if (punched == goal || in_flight_.size() == kPassCallsMax) return punched;
      const uint64_t bytes = std::min(part.size_bytes, goal - punched);
      const SegmentRoom::Run tail{part.offset + part.size_bytes - bytes, bytes};
      segment.begin_change(tail, false);
      post({.kind = DiskOrder::Kind::kPunch, .extent = {number, tail}, .bytes = bytes});
      punched += bytes;
    }
  }
  return punched;
}

void SpaceReclaimer::refill(SegmentNumber number, uint64_t least_bytes, uint64_t bytes) {
  // After a start, other blocks may be holes too, and need the file system's space.
  const uint64_t unsure = files_.segments.ledger().free_bytes + committer_.bytes_in_flight();
  const uint64_t ahead = std::min({files_.options.segment_bytes, allocator_.available_bytes(),
                                   bytes_above(allocator_.file_system_bytes(), unsure)});
  uint64_t left = std::max(bytes, ahead / kSpillBlock * kSpillBlock);
  Segment& segment = *files_.segments.find(number);
  for (SegmentRoom::Run hole : segment.room().parts(true, least_bytes)) {
    if (left == 0 || in_flight_.size() == kPassCallsMax) break;
    hole.size_bytes = std::min(hole.size_bytes, left);
    left -= hole.size_bytes;
    allocator_.on_taken(hole.size_bytes);
    segment.begin_change(hole, true);
    post({.kind = DiskOrder::Kind::kAllocate, .extent = {number, hole}});
  }
  surplus_since_ns_ = kForeverNs;
  due_ns_ = 0;  // the writer may leave a surplus
}

void SpaceReclaimer::post(Call call) {
  const Call& kept = in_flight_.emplace(next_tag_, std::move(call)).first->second;
  DiskOrder order{.kind = kept.kind};
  if (kept.kind == DiskOrder::Kind::kRemove) {
    order.file = files_.directory;
    order.name = kept.name.c_str();
  } else {
    order.file = files_.open.at(kept.extent.segment);
    order.offset = kept.extent.run.offset;
    order.size_bytes = kept.extent.run.size_bytes;
  }
  files_.work.post(order, *this, next_tag_++);
}

void SpaceReclaimer::on_work_done(uint64_t tag, const Result<void>& result) {
  const Call call = std::move(in_flight_.extract(tag).mapped());
  if (in_flight_.empty()) (void)files_.io.room(files_.directory);  // refreshes the cached answer
  const bool is_refill = call.kind == DiskOrder::Kind::kAllocate;
  const bool is_punch = call.kind == DiskOrder::Kind::kPunch;
  if (result && is_credited_ && !is_refill) allocator_.on_returned(call.bytes);
  // Without preallocation, the write finds out whether there is space.
  const bool is_done = result || (is_refill && is_unsupported(result.error()));
  if (!is_done && is_refill) allocator_.on_error(result.error());
  if (!result && is_punch) allocator_.on_punch_failed(result.error());
  if (!result && !is_refill) {
    log::remind(log::Level::kWarn, "spill_room_not_given_back",
                {{"directory", files_.options.path},
                 {"cause", result.error()},
                 {"then", is_punch ? "free space stays allocated until its whole segment is empty"
                                   : "the next start removes the empty segment"}},
                files_.options.path);
  }
  if (call.kind == DiskOrder::Kind::kRemove) return;
  const bool is_hole = is_punch == is_done;
  files_.segments.find(call.extent.segment)->end_change(call.extent.run, is_hole);
}

}  // namespace obj
