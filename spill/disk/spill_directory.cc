// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/spill_directory.hh"

#include <algorithm>
#include <functional>
#include <string>

#include "base/check.hh"
#include "base/log.hh"

namespace obj {

SpillDirectory::SpillDirectory(SegmentFiles files, Staging& staging, RecoveredDirectory recovered)
    : files_(std::move(files)),
      staging_(staging),
      mark_(recovered.mark),
      unread_segments_(recovered.unread_segments),
      health_(files_, std::bind_front(&SpillDirectory::on_suspended, this)),
      committer_(files_, staging, health_, counts_, std::move(recovered.backlog),
                 std::bind_front(&SpillDirectory::on_commit, this)),
      ballast_(files_),
      allocator_(files_, health_, committer_, ballast_, recovered.next_number),
      reclaimer_(files_, health_, committer_, allocator_),
      quarantine_(files_.segments),
      foreign_(files_.io) {}

SpillDirectory::~SpillDirectory() { OBJ_CHECK(is_at_rest()); }

// ---- writes

std::optional<SpillExtent> SpillDirectory::reserve(RecordLayout layout, uint64_t least_bytes,
                                                   uint64_t most_bytes, uint32_t slots) {
  is_held_up_ = (is_held_up_ && is_making_room()) || ballast_.is_giving_up();
  if (!is_working() || is_held_up_) return std::nullopt;
  may_write_ = may_write_ || find_holes(0);
  if (!may_write_) return std::nullopt;
  auto extent = files_.segments.reserve(layout, least_bytes, most_bytes, slots);
  if (!extent && !quarantine_.is_empty() && allocator_.available_bytes() < least_bytes) {
    quarantine_.lift();
    extent = files_.segments.reserve(layout, least_bytes, most_bytes, slots);
  }
  if (!extent) return std::nullopt;
  Segment& segment = *files_.segments.find(extent->segment);
  const uint64_t hole_bytes = segment.room().hole_bytes_in(extent->run);
  if (hole_bytes == 0) {
    committer_.begin_write(*extent);
    return extent;
  }
  segment.finish(extent->run, slots);
  // Without preallocation only a write would show whether the hole can be filled.
  if (!files_.can_preallocate) {
    if (auto allocated = files_.segments.reserve_allocated(least_bytes, most_bytes, slots)) {
      committer_.begin_write(*allocated);
      return allocated;
    }
  }
  // The write waits for this run although a later one may be allocated. Otherwise new records would
  // spread over ever more segments, and keep each from running empty.
  // The run's allocated part may be punched too, so the return must pay for all of the run.
  if (!is_making_room() && pay_for(hole_bytes, extent->run.size_bytes)) {
    reclaimer_.refill(extent->segment, least_bytes, hole_bytes);
  }
  is_held_up_ = is_making_room();
  return std::nullopt;
}

// A start does not know which free blocks are holes, and counts all as allocated. If writes to them
// and `more_bytes` could pass a limit, they are punched first. False: that is under way.
bool SpillDirectory::find_holes(uint64_t more_bytes) {
  if (are_holes_known_) return true;
  if (is_making_room()) return false;
  are_holes_known_ =
      !allocator_.can_punch() || reclaimer_.returnable_bytes() + bytes_in_flight() == 0;
  const uint64_t at_most = files_.segments.ledger().free_bytes + bytes_in_flight() + more_bytes;
  const uint64_t excess =
      std::max(allocator_.lacking_bytes(0), bytes_above(at_most, allocator_.file_system_bytes()));
  if (are_holes_known_ || excess == 0) return true;
  reclaimer_.give_back(excess, false);
  return false;
}

SpillDirectory::Hope SpillDirectory::want_room(RecordLayout layout, uint64_t bytes,
                                               uint64_t record_bytes) {
  if (!is_working()) return Hope::kNever;
  if (!is_making_room()) {
    // If one flush did not free enough, a steady stream of removals may never do so.
    if (committer_.flush_removals() && committer_.flushes_in_a_row() <= 1) return Hope::kSoon;
    const SegmentAllocator::Plan plan = allocator_.plan(layout, bytes, record_bytes);
    if (!plan.shape.is_sound()) return Hope::kNever;
    if (pay_for(plan.allocated_bytes, plan.allocated_bytes)) allocator_.grow(plan);
    // The write does wait for removals that will pay for the segment.
    const uint64_t shortfall = shortfall_bytes(plan.allocated_bytes);
    if (!is_making_room() && shortfall > 0 && shortfall <= committer_.removing_bytes()) {
      return Hope::kSoon;
    }
  }
  is_writer_waiting_ = is_making_room();
  if (is_writer_waiting_ || is_being_cleaned_) return Hope::kSoon;
  allocator_.report_full();
  return Hope::kNever;
}

// True: `bytes` may be allocated now. Otherwise it begins to return free space for `most_bytes`, if
// there is enough, and holds other writes up so that they do not take it.
bool SpillDirectory::pay_for(uint64_t bytes, uint64_t most_bytes) {
  if (find_holes(bytes)) {
    if (allocator_.lacking_bytes(bytes) == 0) return hold_ballast();
    const uint64_t lacking = allocator_.lacking_bytes(most_bytes);
    if (lacking <= reclaimer_.returnable_bytes()) reclaimer_.give_back(lacking, true);
  }
  is_held_up_ = is_making_room();
  return false;
}

// False: it is being taken, or the removals of a failed commit need its space first.
bool SpillDirectory::hold_ballast() {
  if (ballast_.is_held()) return true;
  if (!failure() || committer_.removing_bytes() == 0) ballast_.take();
  return false;
}

bool SpillDirectory::may_release_ballast() const {
  return ballast_.is_draining() && bytes_in_flight() == 0 && !allocator_.has_io_in_flight() &&
         !reclaimer_.has_io_in_flight();
}

uint64_t SpillDirectory::shortfall_bytes(const RecordShape& record) const {
  const uint64_t bytes = round_up(record.size_bytes(), kSpillBlock);
  // What is left of the capacity then cannot pay for a new segment's index, so it does not count.
  if (record.layout == RecordLayout::kPacked && files_.segments.ledger().free_bytes == 0)
    return bytes;
  const uint64_t needed = record.layout == RecordLayout::kPacked
                              ? bytes
                              : allocator_.plan(record.layout, bytes, bytes).allocated_bytes;
  return shortfall_bytes(needed);
}

uint64_t SpillDirectory::shortfall_bytes(uint64_t allocated_bytes) const {
  return bytes_above(allocator_.lacking_bytes(allocated_bytes), reclaimer_.returnable_bytes());
}

void SpillDirectory::abandon(const CommitGroup& group, const Error& error) {
  if (is_of_medium(error)) quarantine_.on_write_failed(group.extent.segment);
  if (files_.has_overrun(error)) {
    files_.segments.find(group.extent.segment)->note_refused(group.extent.run);
  }
  committer_.fail_write(group, error);
  allocator_.on_error(error);
}

void SpillDirectory::on_suspended(const Error& error) {
  committer_.fail_waiting(error);
  if (files_.has_overrun(error)) ballast_.give_up();
}

bool SpillDirectory::may_removed_return() const {
  return std::any_of(files_.segments.begin(), files_.segments.end(),
                     [](const auto& numbered) { return numbered.second.has_left_page(); });
}

void SpillDirectory::on_commit(bool has_records, bool has_removals) {
  if (has_records) quarantine_.on_records_committed();
  if (has_removals) reclaimer_.on_space_freed();
}

// ---- reads

const IndexEntry* SpillDirectory::find(SegmentNumber number, uint64_t offset) {
  const Segment* const segment = files_.segments.find(number);
  return segment == nullptr ? nullptr : segment->find(offset);
}

Result<std::optional<DiskFile>> SpillDirectory::file_for_read(SegmentNumber segment) const {
  const auto known = files_.open.find(segment);
  if (known != files_.open.end()) return known->second;
  if (is_own(segment) || !files_.options.is_shared) {
    return std::unexpected(Error{ErrorCode::kNotFound, 0, "no such segment"});
  }
  return foreign_.find(segment);
}

void SpillDirectory::pin(SegmentNumber segment, uint64_t offset, uint64_t size_bytes) {
  if (!is_own(segment)) return foreign_.pin(segment);
  files_.segments.find(segment)->pin(offset, size_bytes);
}

void SpillDirectory::unpin(SegmentNumber segment, uint64_t offset, uint64_t size_bytes) {
  if (!is_own(segment)) return foreign_.unpin(segment);
  files_.segments.find(segment)->unpin(offset, size_bytes);
}

void SpillDirectory::on_restored(const Result<void>& result, uint64_t size_bytes) {
  const std::string& path = files_.options.path;
  if (result) {
    counts_.records_restored++;
    counts_.bytes_restored += size_bytes;
  } else if (result.error().code == ErrorCode::kInvalid) {
    counts_.damaged_records++;
    log::remind(log::Level::kError, "spill_record_damaged",
                {{"directory", path}, {"cause", result.error()}}, path);
  } else if (result.error().code != ErrorCode::kNotFound) {
    counts_.read_errors++;
    log::remind(log::Level::kError, "spill_read_failed",
                {{"directory", path}, {"cause", result.error()}}, path);
  }
}

// ---- driving it

bool SpillDirectory::step(uint64_t now_ns) {
  const bool is_answering = health_.step(now_ns);
  allocator_.step(now_ns);
  if (may_release_ballast()) {
    ballast_.release();
    allocator_.pause();
  }
  reclaimer_.step(now_ns);
  quarantine_.step(now_ns);
  foreign_.step(now_ns);
  committer_.step(now_ns);
  return is_answering;
}

uint64_t SpillDirectory::due_ns() const {
  if (may_release_ballast()) return 0;
  return std::min({health_.next_deadline_ns(), committer_.next_deadline_ns(),
                   reclaimer_.next_deadline_ns(), foreign_.next_deadline_ns()});
}

bool SpillDirectory::is_at_rest() const {
  return !committer_.is_busy() && !allocator_.has_io_in_flight() &&
         !reclaimer_.has_io_in_flight() && !health_.has_io_in_flight() &&
         !ballast_.has_io_in_flight();
}

bool SpillDirectory::is_idle() const {
  return is_at_rest() && (failure() || (!committer_.has_work() && !reclaimer_.has_work()));
}

void SpillDirectory::hurry() {
  health_.stop();
  committer_.stop();
  reclaimer_.stop();
}

void SpillDirectory::close_files() {
  OBJ_CHECK(is_at_rest());
  foreign_.close_all();
  files_.close();
}

// ---- status

uint64_t SpillDirectory::room_bytes() const {
  if (!is_working()) return 0;
  const uint64_t excess = allocator_.can_punch() ? allocator_.lacking_bytes(0) : 0;
  return bytes_above(files_.segments.usable_bytes(), excess) + allocator_.available_bytes();
}

SpillDirectoryStatus SpillDirectory::status() const {
  SpillDirectoryStatus status;
  status.path = files_.options.path;
  status.is_shared = files_.options.is_shared;
  status.is_working = is_working();
  if (failure()) {
    status.failure = std::string(to_string(failure()->code)) + " in " + failure()->where;
  } else if (!is_all_read()) {
    status.failure = "unreadable segments: " + std::to_string(unread_segments_) +
                     "; repair or remove the files that the log names, and restart objd";
  }
  status.segments = files_.segments.count();
  status.ledger = files_.segments.ledger();
  status.room_bytes = room_bytes();
  status.queued_bytes = bytes_in_flight();
  for (const auto& [number, segment] : files_.segments) {
    status.punched_bytes += segment.room().hole_bytes();
  }
  status.counts = counts_;
  status.counts.write_errors += files_.work.repeated_writes();
  return status;
}

}  // namespace obj
