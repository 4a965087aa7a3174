// SPDX-License-Identifier: Apache-2.0
// How what was written becomes durable, all or nothing of a commit: pages of the index, then syncs.
#include <algorithm>
#include <cstring>
#include <set>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "spill/disk/spill_directory.hh"

namespace obj {
namespace {

// A commit waits for writes in flight, so that they share its sync, but not longer or for more.
constexpr uint64_t kCommitBytes = uint64_t{64} << 20;
constexpr uint64_t kCommitNs = 20'000'000;
// Removals wait for a commit of writes, which costs them nothing, up to:
constexpr uint64_t kRemovalNs = 100'000'000;
constexpr size_t kRemovalsMax = 4096;
constexpr uint64_t kMarkNs = 1'000'000'000;
constexpr uint64_t kPageRunBytesMax = uint64_t{256} << 10;
// Each may wait for a server in a thread of the kernel, and others need some as well.
constexpr uint32_t kSyncCallsMax = 64;

}  // namespace

bool SpillDirectory::is_commit_due() const {
  if (!is_working()) return false;
  if (!written_.empty() && (groups_writing_ == 0 || written_bytes_ >= kCommitBytes ||
                            now_ns_ - written_since_ns_ >= kCommitNs)) {
    return true;
  }
  if (!removals_.empty() && (wants_room_ || is_hurried_ || removals_.size() >= kRemovalsMax ||
                             now_ns_ - removals_since_ns_ >= kRemovalNs)) {
    return true;
  }
  return is_mark_wanted() && (is_hurried_ || now_ns_ - committed_ns_ >= kMarkNs);
}

// The next start reads what no page calls durable, and believes it only if it is whole. So that it
// need not, a quiet directory commits once more.
bool SpillDirectory::is_mark_wanted() const {
  return groups_writing_ == 0 && written_.empty() && removals_.empty() &&
         promised_ < sequences_.durable();
}

uint64_t SpillDirectory::due_ns() const {
  return std::min({answers_.due_ns(), next_commit_ns(), next_look_ns()});
}

// Or when the file system is to be looked at, after removals.
uint64_t SpillDirectory::next_commit_ns() const {
  // The first answer of one that is silent is an event.
  if (commit_.phase != Phase::kNone || is_gone_ || is_silent()) return kForeverNs;
  uint64_t due_ns = kForeverNs;
  if (!written_.empty()) due_ns = std::min(due_ns, written_since_ns_ + kCommitNs);
  if (!removals_.empty()) due_ns = std::min(due_ns, removals_since_ns_ + kRemovalNs);
  if (is_mark_wanted()) due_ns = committed_ns_ + kMarkNs;
  if (has_freed_ && is_working() && !cannot_punch_) due_ns = std::min(due_ns, look_again_ns_);
  return failure_ && due_ns != kForeverNs ? std::max(due_ns, retry_ns_) : due_ns;
}

bool SpillDirectory::is_idle() const {
  return is_at_rest() && (failure_ || (removals_.empty() && !is_commit_due()));
}

bool SpillDirectory::is_at_rest() const {
  return commit_.phase == Phase::kNone && !growth_ && punching_.empty() && groups_writing_ == 0 &&
         written_.empty() && !is_checking_place_;
}

void SpillDirectory::begin_commit() {
  commit_ = Commit{};
  commit_.phase = Phase::kIndex;
  commit_.groups = std::exchange(written_, {});
  commit_.removals = std::exchange(removals_, {});
  commit_.new_segments = std::exchange(new_segments_, {});
  commit_.promised = sequences_.durable();
  written_bytes_ = 0;
  commits_for_room_ = std::exchange(wants_room_, false) ? commits_for_room_ + 1 : 0;
  counts_.commits++;

  for (const CommitGroup& group : commit_.groups) {
    Segment* const segment = segments_.find(group.extent.segment);
    for (const CommitRecord& each : group.records) segment->publish(each.entry);
    segment->finish(group.extent.run, 0);
  }
  const bool has_nothing = commit_.groups.empty() && commit_.removals.empty();
  if (has_nothing && segments_.count() > 0) segments_.begin()->second.touch_page(0);
  for (auto& [number, segment] : segments_) {
    for (const uint32_t page : segment.take_dirty_pages()) commit_.pages.push_back({number, page});
  }
  post_commit();
}

void SpillDirectory::post_commit() {
  if (commit_.phase != Phase::kIndex) return;
  while (!commit_.error && commit_.next_header < commit_.new_segments.size()) {
    if (!post_header(commit_.new_segments[commit_.next_header])) return;
    commit_.next_header++;
  }
  while (!commit_.error && commit_.next_page < commit_.pages.size()) {
    if (!post_pages()) return;  // no staging: somebody's I/O gives some back
  }
  if (commit_.pending > 0) return;
  if (commit_.error) return end_commit();
  begin_syncs();
}

bool SpillDirectory::post_header(SegmentNumber number) {
  if (headless_.contains(number)) return true;
  const auto memory = staging_.take(kSpillBlock);
  if (memory.empty()) return false;
  const SegmentHeader header = segments_.find(number)->header();
  std::memset(memory.data(), 0, memory.size());
  std::memcpy(memory.data(), &header, sizeof header);
  stage_write(number, 0, memory);
  return true;
}

// Neighbours go in one write.
bool SpillDirectory::post_pages() {
  const DirtyPage first = commit_.pages[commit_.next_page];
  const size_t count_max = is_careful_ ? 1 : kPageRunBytesMax / kSpillBlock;
  size_t count = 1;
  while (count < count_max && commit_.next_page + count < commit_.pages.size()) {
    const DirtyPage& next = commit_.pages[commit_.next_page + count];
    if (next.segment != first.segment || next.page != first.page + count) break;
    count++;
  }
  const auto memory = staging_.take(count * kSpillBlock);
  if (memory.empty()) return false;
  const Segment* const segment = segments_.find(first.segment);
  for (size_t i = 0; i < count; i++) {
    segment->fill_page(first.page + static_cast<uint32_t>(i), commit_.promised,
                       memory.subspan(i * kSpillBlock, kSpillBlock));
  }
  stage_write(first.segment, kSpillBlock + first.page * kSpillBlock, memory);
  commit_.next_page += count;
  return true;
}

void SpillDirectory::stage_write(SegmentNumber segment, uint64_t offset,
                                 std::span<std::byte> memory) {
  DiskOrder order{.kind = DiskOrder::Kind::kWrite, .file = files_.at(segment)};
  order.offset = offset;
  order.size_bytes = memory.size();
  order.memory = memory.data();
  commit_.staged.push_back({segment, offset, memory});
  commit_.pending++;
  work_.post(order, *this, commit_.staged.size() - 1);
}

void SpillDirectory::begin_syncs() {
  commit_.phase = Phase::kSync;
  std::set<DiskFile> files;
  for (const CommitGroup& group : commit_.groups) files.insert(files_.at(group.extent.segment));
  for (const DirtyPage& page : commit_.pages) files.insert(files_.at(page.segment));
  for (const SegmentNumber number : commit_.new_segments) files.insert(files_.at(number));
  if (!commit_.new_segments.empty()) files.insert(directory_);
  if (files.empty()) return end_commit();
  commit_.unsynced.assign(files.begin(), files.end());
  commit_.pending = 1;
  check_place(kNameChecked);
  post_syncs();
}

void SpillDirectory::post_syncs() {
  while (!commit_.unsynced.empty() && commit_.pending < kSyncCallsMax) {
    const DiskFile file = commit_.unsynced.back();
    commit_.unsynced.pop_back();
    commit_.pending += 2;
    work_.post({.kind = DiskOrder::Kind::kSync, .file = file}, *this, kSynced);
    // A sync of what was removed succeeds, and keeps nothing.
    work_.post({.kind = DiskOrder::Kind::kCheckName, .file = file}, *this, kNameChecked);
  }
}

void SpillDirectory::on_commit_work(uint64_t tag, const Result<void>& result) {
  if (commit_.phase == Phase::kIndex) {
    staging_.give_back(commit_.staged[tag].memory);
    commit_.has_written |= result.has_value();
    if (!result && is_of_medium(result.error())) commit_.unwritten.push_back(tag);
  }
  // That a file was removed explains all else.
  if (!result && (!commit_.error || is_removed(result.error()))) commit_.error = result.error();
  commit_.pending--;
  if (commit_.phase == Phase::kIndex) return post_commit();
  post_syncs();
  if (commit_.pending == 0) end_commit();
}

void SpillDirectory::end_commit() {
  // What is told to the listener may begin new work, but no commit: only step() does.
  Commit commit = std::exchange(commit_, {});
  commit.error ? fail(commit) : succeed(commit);
}

void SpillDirectory::succeed(Commit& commit) {
  is_careful_ = false;
  if (!commit.groups.empty()) closed_in_a_row_ = 0;
  promised_ = commit.promised;
  committed_ns_ = now_ns_;
  has_freed_ |= !commit.removals.empty();
  for (const Removal& each : commit.removals) {
    segments_.find(each.segment)->settle(each.offset, each.size_bytes);
    if (each.sequence_to_close > 0) sequences_.close(each.sequence_to_close);
  }
  for (const CommitGroup& group : commit.groups) {
    writing_bytes_ -= group.extent.run.size_bytes;
    for (const CommitRecord& each : group.records) {
      sequences_.close(each.entry.sequence);
      counts_.records_written++;
      counts_.bytes_written += each.entry.size_bytes();
    }
  }
  recover_health();
  for (const CommitGroup& group : commit.groups) group.listener->on_committed(store_, group, {});
}

// The disk may have some of the pages: the entries are cleared again, and their room is kept until
// that is durable.
void SpillDirectory::fail(Commit& commit) {
  counts_.write_errors++;
  era_++;
  if (removals_.empty()) removals_since_ns_ = now_ns_;
  removals_.insert(removals_.end(), commit.removals.begin(), commit.removals.end());
  new_segments_.insert(new_segments_.end(), commit.new_segments.begin(), commit.new_segments.end());
  for (const DirtyPage& page : commit.pages) segments_.find(page.segment)->touch_page(page.page);
  for (const CommitGroup& group : commit.groups) {
    writing_bytes_ -= group.extent.run.size_bytes;
    for (const CommitRecord& each : group.records) {
      const IndexEntry& entry = each.entry;
      segments_.find(group.extent.segment)->retract(entry.offset());
      removals_.push_back(
          {group.extent.segment, entry.offset(), entry.size_bytes(), entry.sequence});
    }
  }
  note_unwritten(commit);
  const Error error = *commit.error;
  // Also when the disk is full: removals cannot make room there, and would be tried for ever.
  leave_alone(error);
  for (const CommitGroup& group : commit.groups) {
    group.listener->on_committed(store_, group, std::unexpected(error));
  }
}

}  // namespace obj
