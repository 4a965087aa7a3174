// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/segment_allocator.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"

namespace obj {
namespace {

// A nearly full file system is not split into smaller segments than this.
constexpr uint64_t kSegmentBytesMin = uint64_t{16} << 20;
constexpr uint64_t kFullPauseNs = 1'000'000'000;
// Without preallocation, writes wait for a new segment's index. That of small records may be half
// of the segment, so such segments are made smaller.
constexpr uint64_t kWrittenIndexBytesMax = uint64_t{8} << 20;
constexpr uint64_t kIndexPieceBytes = uint64_t{1} << 20;

// A quarantine ends because the whole disk may only have been away for a while.
constexpr uint64_t kQuarantineNs = 3600'000'000'000;
constexpr uint32_t kSegmentFailuresMax = 2;
// If writes still fail after so many segments were closed, the disk is at fault.
constexpr uint32_t kClosedInARowMax = 4;

}  // namespace

uint64_t SegmentAllocator::file_system_bytes() const {
  const uint64_t credit = now_ns_ < credit_until_ns_ ? credit_bytes_ : 0;
  const auto room = files_.io.room(files_.directory);
  if (!room || now_ns_ < paused_until_ns_) return credit;
  return std::max(credit, bytes_above(room->available_bytes, files_.guard_bytes(*room)));
}

uint64_t SegmentAllocator::available_bytes() const {
  const uint64_t used = files_.segments.ledger().size_bytes;
  return std::min(file_system_bytes(), bytes_above(files_.options.capacity_bytes, used));
}

uint64_t SegmentAllocator::lacking_bytes(uint64_t bytes) const {
  const uint64_t used = files_.segments.ledger().size_bytes;
  return std::max(bytes_above(bytes, file_system_bytes()),
                  bytes_above(used + bytes, files_.options.capacity_bytes));
}

void SegmentAllocator::on_returned(uint64_t bytes) {
  credit_bytes_ = bytes == 0 ? available_bytes() : credit_bytes_ + bytes;
  credit_until_ns_ = now_ns_ + kFullPauseNs;
}

void SegmentAllocator::on_punch_failed(const Error& error) {
  const bool may_pass = is_of_medium(error) || error.code == ErrorCode::kLimit;
  punches_from_ns_ = may_pass ? now_ns_ + kFullPauseNs : kForeverNs;
}

// A segment that begins as a hole keeps the number of files low. One for packed records is the
// smallest, because its index is large.
SegmentAllocator::Plan SegmentAllocator::plan(RecordLayout layout, uint64_t bytes,
                                              uint64_t record_bytes) const {
  const uint64_t bytes_a_record = SegmentSet::bytes_a_record(layout, record_bytes);
  const uint64_t most_bytes = files_.can_preallocate
                                  ? UINT64_MAX
                                  : kWrittenIndexBytesMax / sizeof(IndexEntry) * bytes_a_record;
  const uint64_t segment_bytes = std::min(files_.options.segment_bytes, most_bytes);
  // The index also has entries for its own bytes; twice the records' entries covers them.
  const uint64_t needed = round_up(
      bytes + 4 * kSpillBlock + bytes / bytes_a_record * 2 * sizeof(IndexEntry), kSpillBlock);
  const uint64_t wanted = std::max(segment_bytes, needed);
  const uint64_t least = layout == RecordLayout::kInPlace && can_punch()
                             ? wanted
                             : std::max(needed, std::min(segment_bytes, kSegmentBytesMin));
  const uint64_t available = available_bytes();
  const auto shape = SegmentShape::with(std::clamp(available, least, wanted), bytes_a_record);
  const bool is_whole = available >= least || !can_punch();
  return {shape, is_whole ? shape.segment_bytes : shape.records_begin() + bytes};
}

void SegmentAllocator::report_full() {
  if (std::exchange(has_reported_full_, true)) return;
  log::warn("spill_directory_full", {{"directory", files_.options.path},
                                     {"bytes", files_.segments.ledger().size_bytes},
                                     {"free", available_bytes()},
                                     {"threshold", files_.options.capacity_threshold}});
}

void SegmentAllocator::on_error(const Error& error) {
  if (error.code != ErrorCode::kLimit) return health_.on_failure(error);
  pause();
  ballast_.give_up();
}

void SegmentAllocator::pause() {
  paused_until_ns_ = now_ns_ + kFullPauseNs;
  credit_bytes_ = 0;
}

void SegmentAllocator::grow(const Plan& plan) {
  on_taken(plan.allocated_bytes);
  const SegmentNumber number = uint64_t{files_.options.owner} << 32 | next_number_++;
  growth_.emplace(Growth{.segment = Segment(number, plan.shape),
                         .name = segment_name(number),
                         .allocated_bytes = plan.allocated_bytes});
  DiskOrder order{.kind = DiskOrder::Kind::kCreate, .file = files_.directory};
  order.name = growth_->name.c_str();
  order.opened = &growth_->file;
  files_.work.post(order, *this, kCreated);
}

// A segment that is not allocated as a whole gets its size from its last block. If it is to begin
// as a hole, that block is then punched, which proves that the file system has holes.
void SegmentAllocator::on_work_done(uint64_t tag, const Result<void>& result) {
  // If the unlink failed, recovery finds the file without a header and removes it.
  if (tag == kUnlinked) return fail(*growth_->error);
  if (!result && tag == kCreated) return fail(result.error());
  if (!result) {
    if (tag == kPunched) {
      on_punch_failed(result.error());
    } else if (is_unsupported(result.error()) && !std::exchange(files_.can_preallocate, false)) {
      health_.on_failure(result.error());  // of a write or a sync, so a new plan would not help
    }
    return unlink(result.error());
  }
  if (tag == kAllocated) return on_allocated();
  const uint64_t size = growth_->segment.shape().segment_bytes;
  const SegmentRoom::Run last{size - kSpillBlock, kSpillBlock};
  const bool has_hole = growth_->allocated_bytes < size;
  if (tag == kCreated && !files_.can_preallocate) {
    std::ranges::fill(growth_->buffer.emplace(kIndexPieceBytes).bytes(), std::byte{});
    return post(DiskOrder::Kind::kWrite, last, kExtended);
  }
  if (tag == kCreated && has_hole) return post(DiskOrder::Kind::kAllocate, last, kExtended);
  if (tag == kExtended && has_hole) return post(DiskOrder::Kind::kPunch, last, kPunched);
  if (growth_->buffer) return write_front(growth_->buffer->bytes());
  post(DiskOrder::Kind::kAllocate, {0, growth_->allocated_bytes}, kAllocated);
}

// Writes the next piece, and in the end syncs, since a server may refuse the space only then. The
// header stays zero until the first commit. The pages have heads, so a start sees that they have
// space.
void SegmentAllocator::write_front(std::span<std::byte> buffer) {
  const uint64_t at = growth_->written_bytes;
  const uint64_t bytes = std::min(buffer.size(), growth_->segment.shape().records_begin() - at);
  if (bytes == 0) return post(DiskOrder::Kind::kSync, {}, kAllocated);
  const uint64_t header_bytes = at == 0 ? kSpillBlock : 0;
  const auto page = static_cast<uint32_t>((at + header_bytes) / kSpillBlock - 1);
  growth_->segment.fill_pages(page, 0, buffer.first(bytes).subspan(header_bytes));
  growth_->written_bytes += bytes;
  post(DiskOrder::Kind::kWrite, {at, bytes}, kWritten);
}

void SegmentAllocator::post(DiskOrder::Kind kind, const SegmentRoom::Run& run, Tag tag) {
  DiskOrder order{
      .kind = kind, .file = growth_->file, .offset = run.offset, .size_bytes = run.size_bytes};
  if (kind == DiskOrder::Kind::kWrite) order.memory = growth_->buffer->bytes().data();
  files_.work.post(order, *this, tag);
}

void SegmentAllocator::unlink(const Error& error) {
  files_.io.close_file(growth_->file);
  growth_->error = error;
  DiskOrder order{.kind = DiskOrder::Kind::kRemove, .file = files_.directory};
  order.name = growth_->name.c_str();
  files_.work.post(order, *this, kUnlinked);
}

void SegmentAllocator::on_allocated() {
  const uint64_t front = growth_->allocated_bytes;
  const SegmentRoom::Run hole{front, growth_->segment.shape().segment_bytes - front};
  if (hole.size_bytes > 0) {
    growth_->segment.begin_change(hole, false);
    growth_->segment.end_change(hole, true);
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
  if (!is_unsupported(error)) on_error(error);  // otherwise the next plan does without that call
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
