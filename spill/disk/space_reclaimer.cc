// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/space_reclaimer.hh"

#include "base/clock.hh"
#include "base/log.hh"

namespace obj {
namespace {

constexpr uint64_t kPassIntervalNs = 1'000'000'000;
// The limit of one pass, so that discards do not starve reads and writes.
constexpr uint64_t kPassBytesMax = uint64_t{256} << 20;
constexpr uint64_t kHoleBytesMin = uint64_t{1} << 20;
constexpr uint64_t kHoleBytesMax = uint64_t{64} << 20;

}  // namespace

void SpaceReclaimer::step(uint64_t now_ns) {
  if (now_ns < next_pass_ns_ || !health_.is_working() || !can_punch_) return;
  next_pass_ns_ = now_ns + kPassIntervalNs;
  has_work_ = false;
  const auto room = files_.io.room(files_.directory);
  if (!room) return;
  const uint64_t guard_bytes = files_.guard_bytes(*room);
  uint64_t moved = 0;
  while (moved < kPassBytesMax && room->available_bytes + moved < guard_bytes) {
    const auto extent =
        files_.segments.reserve(RecordLayout::kInPlace, kHoleBytesMin, kHoleBytesMax, 0);
    if (!extent) break;
    post(DiskOrder::Kind::kPunch, *extent);
    moved += extent->run.size_bytes;
    has_work_ = true;
  }
  // The margin keeps the next pass from punching the same extent again.
  while (moved < kPassBytesMax && !holes_.empty() &&
         room->available_bytes > guard_bytes + moved + 2 * holes_.back().run.size_bytes) {
    const SpillExtent extent = holes_.back();
    holes_.pop_back();
    hole_bytes_ -= extent.run.size_bytes;
    post(DiskOrder::Kind::kAllocate, extent);
    moved += extent.run.size_bytes;
  }
}

uint64_t SpaceReclaimer::next_deadline_ns() const {
  return has_work_ && health_.is_working() && can_punch_ ? next_pass_ns_ : kForeverNs;
}

void SpaceReclaimer::post(DiskOrder::Kind kind, const SpillExtent& extent) {
  DiskOrder order{.kind = kind, .file = files_.open.at(extent.segment)};
  order.offset = extent.run.offset;
  order.size_bytes = extent.run.size_bytes;
  in_flight_.emplace(next_tag_, Call{kind, extent});
  files_.work.post(order, *this, next_tag_++);
}

void SpaceReclaimer::on_work_done(uint64_t tag, const Result<void>& result) {
  const Call call = in_flight_.extract(tag).mapped();
  const bool is_punch = call.kind == DiskOrder::Kind::kPunch;
  const bool is_hole = is_punch == result.has_value();
  if (is_hole) {
    holes_.push_back(call.extent);
    hole_bytes_ += call.extent.run.size_bytes;
  } else {
    files_.segments.find(call.extent.segment)->finish(call.extent.run, 0);
  }
  if (!result && is_punch) {
    can_punch_ = false;
    log::warn("spill_room_not_given_back",
              {{"directory", files_.options.path},
               {"cause", result.error()},
               {"then", "the room of removed objects stays with objd though the disk is full"}});
  }
}

}  // namespace obj
