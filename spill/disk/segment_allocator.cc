// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/segment_allocator.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"

namespace obj {
namespace {

// A nearly full file system is not split into smaller segments than this.
constexpr uint64_t kSegmentBytesMin = uint64_t{16} << 20;
constexpr uint64_t kFullPauseNs = 1'000'000'000;

// A quarantine ends because the whole disk may only have been away for a while.
constexpr uint64_t kQuarantineNs = 3600'000'000'000;
constexpr uint32_t kSegmentFailuresMax = 2;
// If writes still fail after so many segments were closed, the disk is at fault.
constexpr uint32_t kClosedInARowMax = 4;

}  // namespace

uint64_t SegmentAllocator::available_bytes(uint64_t hole_bytes) const {
  if (now_ns_ < paused_until_ns_) return 0;
  const auto room = files_.io.room(files_.directory);
  if (!room) return 0;
  const auto excess = [](uint64_t bytes, uint64_t over) { return bytes - std::min(bytes, over); };
  return std::min(
      excess(room->available_bytes, files_.guard_bytes(*room)),
      excess(files_.options.capacity_bytes, files_.segments.ledger().size_bytes - hole_bytes));
}

std::optional<SegmentShape> SegmentAllocator::plan(RecordLayout layout, uint64_t bytes,
                                                   uint64_t record_bytes) const {
  const uint64_t bytes_a_record = SegmentSet::bytes_a_record(layout, record_bytes);
  const uint64_t segment_bytes = files_.options.segment_bytes;
  // The index also has entries for its own bytes; twice the records' entries covers them.
  const uint64_t needed = round_up(
      bytes + 4 * kSpillBlock + bytes / bytes_a_record * 2 * sizeof(IndexEntry), kSpillBlock);
  const uint64_t wanted = std::max(segment_bytes, needed);
  const uint64_t least = std::max(needed, std::min(segment_bytes, kSegmentBytesMin));
  const uint64_t possible = std::min(wanted, available_bytes()) / kSpillBlock * kSpillBlock;
  if (possible < least) return std::nullopt;
  return SegmentShape::with(possible, bytes_a_record);
}

void SegmentAllocator::report_full() {
  if (std::exchange(has_reported_full_, true)) return;
  log::warn("spill_directory_full", {{"directory", files_.options.path},
                                     {"bytes", files_.segments.ledger().size_bytes},
                                     {"free", available_bytes()},
                                     {"threshold", files_.options.capacity_threshold}});
}

void SegmentAllocator::on_error(const Error& error) {
  if (error.code == ErrorCode::kLimit) {
    paused_until_ns_ = now_ns_ + kFullPauseNs;
  } else {
    health_.on_failure(error);
  }
}

void SegmentAllocator::grow(const SegmentShape& shape) {
  const SegmentNumber number = uint64_t{files_.options.owner} << 32 | next_number_++;
  growth_.emplace(Growth{.segment = Segment(number, shape), .name = segment_name(number)});
  DiskOrder order{.kind = DiskOrder::Kind::kCreate, .file = files_.directory};
  order.name = growth_->name.c_str();
  order.opened = &growth_->file;
  files_.work.post(order, *this, kCreated);
}

void SegmentAllocator::on_work_done(uint64_t tag, const Result<void>& result) {
  if (tag == kCreated) return on_created(result);
  if (tag == kAllocated) return on_allocated(result);
  // If the unlink failed, recovery finds the file without a header and removes it.
  fail(*growth_->error);
}

void SegmentAllocator::on_created(const Result<void>& result) {
  if (!result) return fail(result.error());
  DiskOrder order{.kind = DiskOrder::Kind::kAllocate, .file = growth_->file};
  order.size_bytes = growth_->segment.shape().segment_bytes;
  files_.work.post(order, *this, kAllocated);
}

void SegmentAllocator::on_allocated(const Result<void>& result) {
  if (!result) {
    files_.io.close_file(growth_->file);
    growth_->error = result.error();
    DiskOrder order{.kind = DiskOrder::Kind::kRemove, .file = files_.directory};
    order.name = growth_->name.c_str();
    return files_.work.post(order, *this, kUnlinked);
  }
  const SegmentNumber number = growth_->segment.number();
  files_.open.emplace(number, growth_->file);
  files_.segments.add(std::move(growth_->segment));
  growth_.reset();
  has_reported_full_ = false;
  (void)files_.io.room(files_.directory);  // refreshes the cached answer for the next call
  committer_.add_segment(number);
}

void SegmentAllocator::fail(Error error) {
  growth_.reset();
  on_error(error);
}

void SegmentQuarantine::on_write_failed(SegmentNumber segment) {
  Suspect& suspect = suspects_[segment];
  suspect.until_ns = now_ns_ + kQuarantineNs;
  if (++suspect.failures < kSegmentFailuresMax || suspect.is_closed) return;
  if (closed_in_a_row_ == kClosedInARowMax) return;
  closed_in_a_row_++;
  suspect.is_closed = true;
  segments_.find(segment)->close_room();
}

void SegmentQuarantine::lift() {
  for (auto& [number, suspect] : suspects_) {
    if (std::exchange(suspect.is_closed, false)) segments_.find(number)->open_room();
  }
}

void SegmentQuarantine::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  std::erase_if(suspects_, [this](const auto& each) {
    const auto& [number, suspect] = each;
    if (now_ns_ < suspect.until_ns) return false;
    if (suspect.is_closed) segments_.find(number)->open_room();
    return true;
  });
}

}  // namespace obj
