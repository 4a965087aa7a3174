// SPDX-License-Identifier: Apache-2.0
// spill/disk/committer.hh -- makes the writes and removals of one spill directory durable.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_files.hh"
#include "spill/disk/staging.hh"
#include "spill/driven_tier.hh"
#include "spill/spill_tier.hh"

namespace obj {

class CommitListener;

struct CommitRecord {
  SpillCookie cookie = 0;
  IndexEntry entry{};
  AttributesRef attributes{};
  // What SpillWriter needs to write the record again.
  std::span<const std::byte> payload{};
  uint16_t avoided_store = 0;
  uint8_t failures = 0;
};
// Records that are written together.
struct CommitGroup {
  CommitListener* listener = nullptr;  // is called once, and must live until then
  SpillExtent extent;
  std::vector<CommitRecord> records;

  uint32_t slots() const {
    uint32_t sum = 0;
    for (const CommitRecord& each : records) sum += slots_for(each.attributes);
    return sum;
  }
};

class CommitListener {
 public:
  virtual ~CommitListener() = default;
  virtual void on_committed(uint16_t store, const CommitGroup& group,
                            const Result<void>& result) = 0;
};

// A record whose index entry is cleared in memory only. Its blocks stay allocated.
struct PendingRemoval {
  SegmentNumber segment = 0;
  uint64_t offset = 0;
  uint64_t size_bytes = 0;
  uint64_t sequence_to_close = 0;  // 0: none
};

// The state in which recovery leaves the indexes.
struct CommitBacklog {
  uint64_t durable_sequence = 0;  // the greatest in any index page
  uint64_t last_sequence = 0;     // the greatest of any record
  std::vector<PendingRemoval> removals;
  std::vector<SegmentNumber> headers;  // segments whose header must be written
};

// Group commit: one commit at a time writes the dirty index pages and then syncs each file, for
// everything written or removed since the previous commit began. The spill format's page explains
// the order.
//
// Lifetime: every reference passed to the constructor must outlive it.
class Committer : public DiskTask {
 public:
  // Called after a commit has succeeded, before the listeners of its groups.
  using OnCommit = std::function<void(bool has_records, bool has_removals)>;

  Committer(SegmentFiles& files, Staging& staging, DiskHealth& health, SpillCounts& counts,
            CommitBacklog backlog, OnCommit on_commit);

  // A write into `extent` begins. It ends with cancel_write(), add() or fail_write().
  void begin_write(SpillExtent& extent);
  // Nothing was written. REQUIRES: the extent's index slots were returned.
  void cancel_write(const SpillExtent& extent);
  // The group's bytes are written; it joins the next commit.
  void add(CommitGroup group);
  void fail_write(const CommitGroup& group, const Error& error);
  // Fails the groups that wait for the next commit.
  void fail_waiting(const Error& error);
  uint64_t open_sequence() { return sequences_.open(); }

  // Returns false if there is no such record.
  bool remove(SegmentNumber segment, uint64_t offset);
  // Makes the next commit due, to free the blocks of removed records. Returns false if there are
  // none.
  bool flush_removals();
  // Of the records whose removal is not durable yet.
  uint64_t removing_bytes() const;
  // Commits are due at once until all removals so far are durable.
  void sync_removals() { awaited_removal_ = last_removal_; }
  bool are_removals_synced() const { return durable_removal_ >= awaited_removal_; }
  // How many commits in a row began because of flush_removals().
  uint32_t flushes_in_a_row() const { return flushes_in_a_row_; }
  // The next commit writes the segment's header and syncs its name.
  void add_segment(SegmentNumber segment) { headers_.push_back(segment); }
  // REQUIRES: !is_committing().
  bool has_pending_header(SegmentNumber segment) const {
    return std::ranges::count(headers_, segment) > 0;
  }
  // The durable sequence is written again, as if no index page stated it.
  void renew_checkpoint() { sequence_on_disk_ = 0; }

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  // The directory is closing: every commit is due at once.
  void stop() { is_stopped_ = true; }
  bool is_committing() const { return commit_.phase != Phase::kNone; }
  // A group is being written, waits for a commit, or a commit is under way.
  bool is_busy() const { return is_committing() || groups_writing_ > 0 || !waiting_.empty(); }
  bool has_work() const { return !removals_.empty() || is_due(); }
  // The bytes of the groups that are not durable yet.
  uint64_t bytes_in_flight() const { return bytes_in_flight_; }
  const std::vector<CommitGroup>& committing() const { return commit_.groups; }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  struct DirtyPage {
    SegmentNumber segment = 0;
    uint32_t page = 0;
  };
  struct IndexWrite {
    SegmentNumber segment = 0;
    uint64_t offset = 0;
    std::span<std::byte> memory;
  };
  enum class Phase : uint8_t { kNone, kIndex, kSync };
  struct Commit {
    Phase phase = Phase::kNone;
    std::vector<CommitGroup> groups;
    std::vector<PendingRemoval> removals;
    std::vector<SegmentNumber> headers;
    std::vector<DirtyPage> pages;
    size_t next_page = 0;
    size_t next_header = 0;
    uint64_t durable_sequence = 0;  // as written into its pages
    uint64_t last_removal = 0;
    uint32_t in_flight = 0;
    std::vector<IndexWrite> writes;       // by tag
    std::vector<uint64_t> failed_writes;  // tags of those that ended with a medium error
    bool has_written = false;             // at least one of the writes succeeded
    std::vector<DiskFile> unsynced;       // files whose sync is not posted yet
    std::optional<Error> error;
  };

  bool is_due() const;
  bool needs_checkpoint() const;
  void begin_commit();
  void post_index();
  bool post_header(SegmentNumber segment);
  bool post_pages();
  void post_write(SegmentNumber segment, uint64_t offset, std::span<std::byte> memory);
  void begin_syncs();
  void post_syncs();
  void end_commit();
  void succeed(const Commit& commit);
  void roll_back(const Commit& commit);
  void isolate_bad_blocks(const Commit& commit);
  void fail_group(const CommitGroup& group, const Error& error);

  // Fixed after construction.
  SegmentFiles& files_;
  Staging& staging_;
  DiskHealth& health_;
  SpillCounts& counts_;
  const OnCommit on_commit_;

  // For the next commit.
  std::vector<CommitGroup> waiting_;
  uint64_t waiting_bytes_ = 0;
  uint64_t waiting_since_ns_ = 0;
  std::vector<PendingRemoval> removals_;
  uint64_t removals_since_ns_ = 0;
  std::vector<SegmentNumber> headers_;
  bool is_flush_wanted_ = false;

  // Removals are numbered from 1.
  uint64_t last_removal_ = 0;
  uint64_t awaited_removal_ = 0;
  uint64_t durable_removal_ = 0;

  Commit commit_;
  SequenceLine sequences_;
  uint64_t sequence_on_disk_;  // the durable sequence that the index pages state
  uint64_t committed_ns_ = 0;
  uint32_t flushes_in_a_row_ = 0;
  uint32_t groups_writing_ = 0;
  uint64_t bytes_in_flight_ = 0;
  // Each failed commit ends an era. A failed sync also covers the writes then in flight, and the
  // kernel reports the error only once.
  uint64_t era_ = 0;
  bool writes_pages_singly_ = false;
  std::set<SegmentNumber> bad_headers_;  // cannot be written; recovery rebuilds them
  bool is_stopped_ = false;
  uint64_t now_ns_ = 0;
};

}  // namespace obj
