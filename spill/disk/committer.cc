// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/committer.hh"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/clock.hh"

namespace obj {
namespace {

// A commit waits for the writes in flight, so that they share its sync, up to these limits.
constexpr uint64_t kCommitBytes = uint64_t{64} << 20;
constexpr uint64_t kCommitNs = 20'000'000;
// Removals wait for a commit of writes, which carries them for free, up to these limits.
constexpr uint64_t kRemovalNs = 100'000'000;
constexpr size_t kRemovalsMax = 4096;
constexpr uint64_t kCheckpointNs = 1'000'000'000;
constexpr uint64_t kPageRunBytesMax = uint64_t{256} << 10;
// Each call may occupy a kernel thread while it waits for a server.
constexpr uint32_t kSyncCallsMax = 64;
constexpr Error kSyncFailed{ErrorCode::kSystem, EIO, "spill: a sync failed during the write"};

}  // namespace

Committer::Committer(SegmentFiles& files, Staging& staging, DiskHealth& health, SpillCounts& counts,
                     CommitBacklog backlog, OnCommit on_commit)
    : files_(files),
      staging_(staging),
      health_(health),
      counts_(counts),
      on_commit_(std::move(on_commit)),
      removals_(std::move(backlog.removals)),
      headers_(std::move(backlog.headers)),
      sequences_(std::max(backlog.durable_sequence, backlog.last_sequence) + 1),
      sequence_on_disk_(backlog.durable_sequence) {}

// ---- writes and removals

void Committer::begin_write(SpillExtent& extent) {
  extent.era = era_;
  groups_writing_++;
  bytes_in_flight_ += extent.run.size_bytes;
}

void Committer::cancel_write(const SpillExtent& extent) {
  groups_writing_--;
  bytes_in_flight_ -= extent.run.size_bytes;
  files_.segments.find(extent.segment)->finish(extent.run, 0);
}

void Committer::add(CommitGroup group) {
  groups_writing_--;
  if (!health_.is_working()) return fail_group(group, *health_.failure());
  if (group.extent.era != era_) return fail_group(group, kSyncFailed);
  if (waiting_.empty()) waiting_since_ns_ = now_ns_;
  waiting_bytes_ += group.extent.run.size_bytes;
  waiting_.push_back(std::move(group));
}

void Committer::fail_write(const CommitGroup& group, const Error& error) {
  groups_writing_--;
  counts_.write_errors++;
  fail_group(group, error);
}

void Committer::fail_waiting(const Error& error) {
  for (const CommitGroup& group : std::exchange(waiting_, {})) fail_group(group, error);
  waiting_bytes_ = 0;
}

// REQUIRES: no index names a record of the group.
void Committer::fail_group(const CommitGroup& group, const Error& error) {
  bytes_in_flight_ -= group.extent.run.size_bytes;
  Segment* const segment = files_.segments.find(group.extent.segment);
  segment->finish(group.extent.run, group.slots());
  for (const CommitRecord& each : group.records) sequences_.close(each.entry.sequence);
  group.listener->on_committed(files_.store, group, std::unexpected(error));
}

bool Committer::remove(SegmentNumber number, uint64_t offset) {
  Segment* const segment = files_.segments.find(number);
  if (segment == nullptr || segment->find(offset) == nullptr) return false;
  const IndexEntry entry = segment->retract(offset);
  if (removals_.empty()) removals_since_ns_ = now_ns_;
  removals_.push_back({number, entry.offset(), entry.size_bytes(), 0});
  last_removal_++;
  counts_.records_removed++;
  return true;
}

bool Committer::flush_removals() {
  is_flush_wanted_ = !removals_.empty() || !commit_.removals.empty();
  return is_flush_wanted_;
}

uint64_t Committer::removing_bytes() const {
  uint64_t sum = 0;
  for (const PendingRemoval& each : removals_) sum += each.size_bytes;
  for (const PendingRemoval& each : commit_.removals) sum += each.size_bytes;
  return sum;
}

// ---- when to commit

void Committer::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (is_committing()) {
    post_index();
  } else if (is_due()) {
    begin_commit();
  }
}

bool Committer::is_due() const {
  if (!health_.is_working()) return false;
  if (!are_removals_synced()) return true;
  if (!waiting_.empty() && (groups_writing_ == 0 || waiting_bytes_ >= kCommitBytes ||
                            now_ns_ - waiting_since_ns_ >= kCommitNs)) {
    return true;
  }
  if (!removals_.empty() && (is_flush_wanted_ || is_stopped_ || removals_.size() >= kRemovalsMax ||
                             now_ns_ - removals_since_ns_ >= kRemovalNs)) {
    return true;
  }
  return needs_checkpoint() && (is_stopped_ || now_ns_ - committed_ns_ >= kCheckpointNs);
}

// Recovery reads and verifies every record that no index page states to be durable. An idle
// directory commits once more to save it that work.
bool Committer::needs_checkpoint() const {
  return groups_writing_ == 0 && waiting_.empty() && removals_.empty() &&
         sequence_on_disk_ < sequences_.durable();
}

uint64_t Committer::next_deadline_ns() const {
  // A completion wakes the reactor in the first and the last case.
  if (is_committing() || health_.is_gone() || health_.is_silent()) return kForeverNs;
  uint64_t due_ns = kForeverNs;
  if (!waiting_.empty()) due_ns = std::min(due_ns, waiting_since_ns_ + kCommitNs);
  if (!removals_.empty()) due_ns = std::min(due_ns, removals_since_ns_ + kRemovalNs);
  if (needs_checkpoint()) due_ns = committed_ns_ + kCheckpointNs;
  if (!are_removals_synced()) due_ns = 0;
  return health_.failure() ? std::max(due_ns, health_.retry_ns()) : due_ns;
}

// ---- one commit

void Committer::begin_commit() {
  commit_ = Commit{};
  commit_.phase = Phase::kIndex;
  commit_.groups = std::exchange(waiting_, {});
  commit_.removals = std::exchange(removals_, {});
  commit_.last_removal = last_removal_;
  commit_.headers = std::exchange(headers_, {});
  commit_.durable_sequence = sequences_.durable();
  waiting_bytes_ = 0;
  flushes_in_a_row_ = std::exchange(is_flush_wanted_, false) ? flushes_in_a_row_ + 1 : 0;
  counts_.commits++;

  SegmentSet& segments = files_.segments;
  for (const CommitGroup& group : commit_.groups) {
    Segment* const segment = segments.find(group.extent.segment);
    bool is_upgraded = false;
    for (const CommitRecord& each : group.records)
      is_upgraded |= segment->upgrade(each.entry, each.attributes);
    if (is_upgraded) commit_.headers.push_back(segment->number());
    for (const CommitRecord& each : group.records) segment->publish(each.entry, each.attributes);
    segment->finish(group.extent.run, 0);
  }
  const bool is_checkpoint = commit_.groups.empty() && commit_.removals.empty();
  if (is_checkpoint && segments.count() > 0) segments.begin()->second.touch_page(0);
  for (auto& [number, segment] : segments) {
    for (const uint32_t page : segment.take_dirty_pages()) commit_.pages.push_back({number, page});
  }
  post_index();
}

// Stops when the staging buffer is exhausted; step() resumes after a completion has freed some.
void Committer::post_index() {
  if (commit_.phase != Phase::kIndex) return;
  while (!commit_.error && commit_.next_header < commit_.headers.size()) {
    if (!post_header(commit_.headers[commit_.next_header])) return;
    commit_.next_header++;
  }
  while (!commit_.error && commit_.next_page < commit_.pages.size()) {
    if (!post_pages()) return;
  }
  if (commit_.in_flight > 0) return;
  if (commit_.error) return end_commit();
  begin_syncs();
}

bool Committer::post_header(SegmentNumber number) {
  if (bad_headers_.contains(number)) return true;
  const auto memory = staging_.take(kSpillBlock);
  if (memory.empty()) return false;
  const SegmentHeader header = files_.segments.find(number)->header();
  std::memset(memory.data(), 0, memory.size());
  std::memcpy(memory.data(), &header, sizeof header);
  post_write(number, 0, memory);
  return true;
}

// Adjacent pages go in one write.
bool Committer::post_pages() {
  const DirtyPage first = commit_.pages[commit_.next_page];
  const size_t count_max = writes_pages_singly_ ? 1 : kPageRunBytesMax / kSpillBlock;
  size_t count = 1;
  while (count < count_max && commit_.next_page + count < commit_.pages.size()) {
    const DirtyPage& next = commit_.pages[commit_.next_page + count];
    if (next.segment != first.segment || next.page != first.page + count) break;
    count++;
  }
  const auto memory = staging_.take(count * kSpillBlock);
  if (memory.empty()) return false;
  files_.segments.find(first.segment)->fill_pages(first.page, commit_.durable_sequence, memory);
  post_write(first.segment, kSpillBlock + first.page * kSpillBlock, memory);
  commit_.next_page += count;
  return true;
}

void Committer::post_write(SegmentNumber segment, uint64_t offset, std::span<std::byte> memory) {
  DiskOrder order{.kind = DiskOrder::Kind::kWrite, .file = files_.open.at(segment)};
  order.offset = offset;
  order.size_bytes = memory.size();
  order.memory = memory.data();
  commit_.writes.push_back({segment, offset, memory});
  commit_.in_flight++;
  files_.work.post(order, *this, commit_.writes.size() - 1);
}

void Committer::begin_syncs() {
  commit_.phase = Phase::kSync;
  std::set<DiskFile> dirty;
  for (const CommitGroup& group : commit_.groups)
    dirty.insert(files_.open.at(group.extent.segment));
  for (const DirtyPage& page : commit_.pages) dirty.insert(files_.open.at(page.segment));
  for (const SegmentNumber number : commit_.headers) dirty.insert(files_.open.at(number));
  if (!commit_.headers.empty()) dirty.insert(files_.directory);
  if (dirty.empty()) return end_commit();
  commit_.unsynced.assign(dirty.begin(), dirty.end());
  commit_.in_flight = 1;
  files_.work.post(files_.path_check(), *this, 0);
  post_syncs();
}

void Committer::post_syncs() {
  while (!commit_.unsynced.empty() && commit_.in_flight < kSyncCallsMax) {
    const DiskFile file = commit_.unsynced.back();
    commit_.unsynced.pop_back();
    commit_.in_flight += 2;
    files_.work.post({.kind = DiskOrder::Kind::kSync, .file = file}, *this, 0);
    // The sync of an unlinked file succeeds, but its data does not survive.
    files_.work.post({.kind = DiskOrder::Kind::kCheckName, .file = file}, *this, 0);
  }
}

void Committer::on_work_done(uint64_t tag, const Result<void>& result) {
  if (commit_.phase == Phase::kIndex) {
    staging_.give_back(commit_.writes[tag].memory);
    commit_.has_written |= result.has_value();
    if (!result && is_of_medium(result.error())) commit_.failed_writes.push_back(tag);
  }
  // A removed file explains every other error.
  if (!result && (!commit_.error || is_removed(result.error()))) commit_.error = result.error();
  commit_.in_flight--;
  if (commit_.phase == Phase::kIndex) return post_index();
  post_syncs();
  if (commit_.in_flight == 0) end_commit();
}

// Listeners may begin new writes, but only step() begins a commit.
void Committer::end_commit() {
  const Commit commit = std::exchange(commit_, {});
  Result<void> result;
  if (commit.error) {
    result = std::unexpected(*commit.error);
    roll_back(commit);
    isolate_bad_blocks(commit);
    // Also after ENOSPC: removals cannot free space then, and would be retried for ever.
    health_.on_failure(*commit.error);
    // The sync also covered these, and the kernel reports its error only once.
    fail_waiting(kSyncFailed);
  } else {
    succeed(commit);
  }
  for (const CommitGroup& group : commit.groups) {
    group.listener->on_committed(files_.store, group, result);
  }
}

void Committer::succeed(const Commit& commit) {
  writes_pages_singly_ = false;
  sequence_on_disk_ = commit.durable_sequence;
  durable_removal_ = commit.last_removal;
  committed_ns_ = now_ns_;
  std::set<SegmentNumber> rolled_back;
  for (const PendingRemoval& each : commit.removals) {
    files_.segments.find(each.segment)->settle(each.offset, each.size_bytes);
    if (each.sequence_to_close == 0) continue;
    sequences_.close(each.sequence_to_close);
    if (!files_.can_preallocate) rolled_back.insert(each.segment);
  }
  // Through the page cache, only the sync has told that their blocks found no space.
  for (const SegmentNumber each : rolled_back) files_.segments.find(each)->make_unwritten_holes();
  for (const CommitGroup& group : commit.groups) {
    bytes_in_flight_ -= group.extent.run.size_bytes;
    Segment& segment = *files_.segments.find(group.extent.segment);
    for (const CommitRecord& each : group.records) {
      if (!files_.can_preallocate)
        segment.note_written(each.entry.offset(), each.entry.size_bytes());
      sequences_.close(each.entry.sequence);
      counts_.records_written++;
      counts_.bytes_written += each.entry.size_bytes();
    }
  }
  health_.on_commit_succeeded();
  on_commit_(!commit.groups.empty(), !commit.removals.empty());
}

// Some of the pages may have reached the disk. So the new entries become removals, which keep their
// blocks until a later commit succeeds.
void Committer::roll_back(const Commit& commit) {
  counts_.write_errors++;
  era_++;
  if (removals_.empty()) removals_since_ns_ = now_ns_;
  removals_.insert(removals_.end(), commit.removals.begin(), commit.removals.end());
  headers_.insert(headers_.end(), commit.headers.begin(), commit.headers.end());
  // A start may have found a header as a hole, and removals must not wait for its space.
  if (files_.has_overrun(*commit.error)) bad_headers_.insert(headers_.begin(), headers_.end());
  for (const DirtyPage& page : commit.pages) {
    files_.segments.find(page.segment)->touch_page(page.page);
  }
  for (const CommitGroup& group : commit.groups) {
    bytes_in_flight_ -= group.extent.run.size_bytes;
    if (files_.has_overrun(*commit.error)) {
      files_.segments.find(group.extent.segment)->note_refused(group.extent.run);
    }
    for (const CommitRecord& each : group.records) {
      const IndexEntry& entry = each.entry;
      files_.segments.find(group.extent.segment)->retract(entry.offset());
      removals_.push_back(
          {group.extent.segment, entry.offset(), entry.size_bytes(), entry.sequence});
      last_removal_++;
    }
  }
}

// An index block is bad if its write fails while other writes of the same commit succeed. So the
// commit after a failure writes each page singly, and the segment's header as a second witness.
void Committer::isolate_bad_blocks(const Commit& commit) {
  const bool wrote_singly = std::exchange(writes_pages_singly_, !commit.failed_writes.empty());
  for (const uint64_t tag : commit.failed_writes) {
    const IndexWrite& write = commit.writes[tag];
    if (std::ranges::count(headers_, write.segment) == 0) headers_.push_back(write.segment);
    if (!wrote_singly || !commit.has_written) continue;
    if (write.offset == 0) {
      bad_headers_.insert(write.segment);
    } else {
      // If writes in flight need the page's slots, the next failure retires it.
      const uint64_t page = write.offset / kSpillBlock - 1;
      (void)files_.segments.find(write.segment)->leave_page(static_cast<uint32_t>(page));
    }
  }
}

}  // namespace obj
