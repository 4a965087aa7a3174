// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/space_reclaimer.hh"

#include <algorithm>
#include <iterator>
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
constexpr uint64_t kHoleBytesMax = uint64_t{64} << 20;

uint64_t bytes_above(uint64_t bytes, uint64_t limit) { return bytes - std::min(bytes, limit); }

}  // namespace

// A commit under way may write to any segment. Its end is an event, and a step follows.
bool SpaceReclaimer::may_begin_pass() const {
  return health_.is_working() && !committer_.is_committing() && in_flight_.empty();
}

uint64_t SpaceReclaimer::next_deadline_ns() const {
  return may_begin_pass() ? std::max(due_ns_, next_pass_ns_) : kForeverNs;
}

void SpaceReclaimer::stop() {
  is_stopped_ = true;
  due_ns_ = 0;
}

void SpaceReclaimer::step(uint64_t now_ns) {
  now_ns_ = now_ns;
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
  if (wanted > 0) {
    const uint64_t unlinked = unlink_segments(wanted);
    const bool may_punch = can_punch_ && !is_stopped_ && in_flight_.size() < kPassUnlinksMax;
    if (may_punch) punch_holes(bytes_above(wanted, unlinked), room->available_bytes >= guard_bytes);
    if (!in_flight_.empty()) due_ns_ = 0;  // there may be more
  } else if (!is_stopped_) {
    // The margin to the guard keeps the next pass from punching the same extents again.
    refill(0, std::min(bytes_above(files_.options.segment_bytes, spare),
                       bytes_above(room->available_bytes, guard_bytes) / 2));
  }
}

// The spare bytes beyond one segment, once there have been some for long enough.
uint64_t SpaceReclaimer::aged_surplus(uint64_t spare) {
  const uint64_t surplus = bytes_above(spare, files_.options.segment_bytes);
  surplus_since_ns_ = surplus == 0 ? kForeverNs : std::min(surplus_since_ns_, now_ns_);
  if (surplus == 0 || is_stopped_ || now_ns_ - surplus_since_ns_ >= kSurplusAgeNs) return surplus;
  due_ns_ = surplus_since_ns_ + kSurplusAgeNs;
  return 0;
}

// No record, pending removal, read, write or quarantine holds a block of it.
bool SpaceReclaimer::is_empty(const Segment& segment) const {
  const SpillLedger ledger = segment.ledger();
  const auto holes = hole_bytes_of_.find(segment.number());
  const uint64_t in_holes = holes == hole_bytes_of_.end() ? 0 : holes->second;
  return ledger.overhead_bytes + ledger.free_bytes + in_holes == ledger.size_bytes;
}

uint64_t SpaceReclaimer::spare_bytes(const Segment& segment) const {
  return segment.free_bytes() + (is_empty(segment) ? segment.shape().records_begin() : 0);
}

// Returns the spare bytes of the segments that it unlinks.
uint64_t SpaceReclaimer::unlink_segments(uint64_t wanted_bytes) {
  // Recovery may discard a segment whose header is not durable, so that one is not the newest yet.
  std::vector<SegmentNumber> candidates;
  for (const auto& [number, segment] : files_.segments) {
    if (!committer_.has_pending_header(number)) candidates.push_back(number);
  }
  if (!candidates.empty()) candidates.pop_back();

  uint64_t freed = 0;
  for (const SegmentNumber number : candidates) {
    if (freed >= wanted_bytes || in_flight_.size() == kPassUnlinksMax) break;
    const Segment& segment = *files_.segments.find(number);
    if (!is_empty(segment)) continue;
    freed += spare_bytes(segment);
    files_.segments.erase(number);
    files_.io.close_in_background(files_.open.extract(number).mapped());
    if (const auto holes = hole_bytes_of_.extract(number)) hole_bytes_ -= holes.mapped();
    post({.kind = DiskOrder::Kind::kRemove, .name = segment_name(number)});
  }
  if (in_flight_.empty()) return 0;
  std::erase_if(holes_,
                [this](const auto& hole) { return !hole_bytes_of_.contains(hole.second.segment); });
  committer_.renew_checkpoint();  // the last one may have been in one of these segments
  return freed;
}

void SpaceReclaimer::punch_holes(uint64_t wanted_bytes, bool keeps_spare) {
  const uint64_t goal = std::min(wanted_bytes, kPassPunchBytesMax);
  for (uint64_t punched = 0; punched < goal && in_flight_.size() < kPassCallsMax;) {
    const uint64_t rest = keeps_spare ? round_up(goal - punched, kHoleBytesMin) : kHoleBytesMax;
    const auto extent = files_.segments.reserve(RecordLayout::kInPlace, kHoleBytesMin,
                                                std::min(rest, kHoleBytesMax), 0);
    if (!extent) return;
    post({.kind = DiskOrder::Kind::kPunch, .extent = *extent});
    punched += extent->run.size_bytes;
  }
}

bool SpaceReclaimer::refill_for_write(uint64_t least_bytes) {
  if (holes_.empty()) return false;
  const auto room = files_.io.room(files_.directory);
  if (!room) return false;
  const uint64_t available = bytes_above(room->available_bytes, files_.guard_bytes(*room));
  const uint64_t wanted = std::max(files_.options.segment_bytes, holes_.rbegin()->first);
  if (!refill(least_bytes, std::min(available, wanted))) return false;
  surplus_since_ns_ = kForeverNs;
  due_ns_ = 0;  // the writer may leave a surplus
  return true;
}

bool SpaceReclaimer::unlink_for_write(uint64_t bytes) {
  if (files_.options.capacity_bytes == UINT64_MAX || bytes < files_.options.segment_bytes / 2)
    return false;
  return !may_begin_pass() || unlink_segments(bytes) > 0;
}

// The largest holes come first.
bool SpaceReclaimer::refill(uint64_t least_bytes, uint64_t total_bytes_max) {
  if (now_ns_ < refill_paused_until_ns_) return false;
  uint64_t left = total_bytes_max;
  while (refills_in_flight_ < kPassCallsMax) {
    const auto too_large = holes_.upper_bound(left);
    if (too_large == holes_.begin() || std::prev(too_large)->first < least_bytes) break;
    const SpillExtent extent = holes_.extract(std::prev(too_large)).mapped();
    left -= extent.run.size_bytes;
    hole_bytes_ -= extent.run.size_bytes;
    hole_bytes_of_.at(extent.segment) -= extent.run.size_bytes;
    refills_in_flight_++;
    post({.kind = DiskOrder::Kind::kAllocate, .extent = extent});
  }
  return left < total_bytes_max;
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
  if (is_refill) refills_in_flight_--;
  if (!result && is_refill) refill_paused_until_ns_ = now_ns_ + kPassIntervalNs;
  if (!result && is_punch && !is_of_medium(result.error())) can_punch_ = false;
  if (!result && !is_refill) {
    log::remind(log::Level::kWarn, "spill_room_not_given_back",
                {{"directory", files_.options.path},
                 {"cause", result.error()},
                 {"then", is_punch ? "free space stays allocated until its whole segment is empty"
                                   : "the next start removes the empty segment"}},
                files_.options.path);
  }
  if (call.kind == DiskOrder::Kind::kRemove) return;
  const SpillExtent& extent = call.extent;
  const bool is_hole = is_punch == result.has_value();
  if (!is_hole) return files_.segments.find(extent.segment)->finish(extent.run, 0);
  holes_.emplace(extent.run.size_bytes, extent);
  hole_bytes_of_[extent.segment] += extent.run.size_bytes;
  hole_bytes_ += extent.run.size_bytes;
}

}  // namespace obj
