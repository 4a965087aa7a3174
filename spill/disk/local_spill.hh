// SPDX-License-Identifier: Apache-2.0
// spill/disk/local_spill.hh -- the storage tier over directories: segment files, as SpillTier.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "spill/disk/cleaner.hh"
#include "spill/io/disk_work.hh"
#include "spill/driven_tier.hh"
#include "spill/disk/orphaned_records.hh"
#include "spill/disk/spill_directory.hh"
#include "spill/disk/spill_reader.hh"
#include "spill/spill_tier.hh"
#include "spill/disk/spill_writer.hh"
#include "spill/disk/staging.hh"
#include "spill/tier_jobs.hh"
#include "spill/why_away.hh"

namespace obj {

struct LocalSpillOptions {
  std::vector<SpillDirectoryOptions> directories;  // 1 to 65535; their order names the stores
  SpillWriterOptions writer;
  WhyAway why_away = never_away;
  TierWorkers workers{};
};

// Why there is no tier: `sentence` names cause and mend, for people.
struct SpillRefusal {
  Error error;
  std::string sentence;
};

// Writes and restores are driven by step() and by completions of the disk, which come through
// events(): the reactor drains that source, and step() follows.
//
// Threads: one.
class LocalSpill : public DrivenTier {
 public:
  // Whether the directory is there; else the sentence that open() would have for it.
  static std::expected<void, std::string> look_for(const std::string& path,
                                                   const WhyAway& why_away);
  // Opens all directories and reads their indexes; blocks. A directory that cannot be used is left
  // out and said; one that another daemon has, too few descriptors for all segments, or none that
  // can be used, is a refusal.
  static std::expected<std::unique_ptr<LocalSpill>, SpillRefusal> open(
      const LocalSpillOptions& options, std::unique_ptr<DiskIo> io);
  // REQUIRES: is_idle(), or close() before.
  ~LocalSpill() override;

  // What was durable before the start, the newest first; each record once.
  const SpillFindings& findings() const { return findings_; }
  std::vector<FoundRecord> take_found() override { return std::exchange(findings_.records, {}); }

  void set_completions(SpillCompletions& completions) override;
  EventSource& events() { return *io_; }
  std::vector<EventSource*> sources() override { return {io_.get()}; }
  // Posts what was asked for since, begins commits.
  bool step(uint64_t now_ns) override;
  uint64_t due_ns() const override;
  bool is_idle() const override;
  // After the deadline only what the kernel has is waited for.
  bool close(uint64_t deadline_ns) override;

  void write(std::span<const WriteOrder> orders) override { writer_.write(orders); }
  void restore(std::span<const RestoreOrder> orders) override { reader_.restore(orders); }
  void read_ranges(std::span<const RangeOrder> orders) override { reader_.read_ranges(orders); }
  bool has_block_sums(const SpillPlace& place, uint64_t payload_bytes) const override {
    return shape_of(payload_bytes, place.size).has_block_sums();
  }
  bool is_answering(const SpillPlace& place) const override;
  bool pair(const SpillPlace& known, const SpillPlace& found) override;
  void remove(const SpillPlace& place) override;
  bool may_removed_return() const override;
  void sync_removals() override;
  bool are_removals_synced() const override;
  bool are_all_open() const override;
  void remove_left(const LeftRecord& record) override;
  void look_for_left() override;
  bool is_looking_for_left() const override { return orphans_.is_looking(); }
  std::string url(const SpillPlace& place) const override;
  Result<SpillPlace> place(std::string_view url) const override;
  // Of a record with a second copy, whichever lies in a shared directory.
  std::optional<SharedPlace> shared_place(const SpillPlace& place) const override;
  Result<SpillPlace> place(const SharedPlace& shared) const override;
  uint64_t room_bytes() const override;
  uint64_t write_progress() const override { return writer_.progress(); }
  std::vector<size_t> choose_victims(uint64_t payload_bytes, const Candidates& candidates) override;

  SpillStatus status() const override;
  void check_invariants() const;

 private:
  // How long a directory that cannot be opened is left alone, at least and at most.
  static constexpr uint64_t kReopenNs = 1'000'000'000;
  static constexpr uint64_t kReopenNsMax = 60 * kReopenNs;
  struct Absence {
    uint64_t retry_ns = 0;  // 0: not noticed yet
    uint64_t backoff_ns = kReopenNs;
    std::string why_away{};  // at the last attempt to open it
    bool is_opening = false;
  };
  struct Opening;
  using Directories = std::vector<std::unique_ptr<SpillDirectory>>;
  // What a directory works with. It stays when the directory is lost.
  struct Means {
    DiskWork work;
    Staging staging;
  };

  LocalSpill(const LocalSpillOptions& options, std::unique_ptr<DiskIo> io);
  Result<void> take_over(Opening& opening);
  void look_after_directories(uint64_t now_ns);
  void on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to);
  void lose(uint16_t store);
  void reopen(uint16_t store);
  void on_reopened(Opening& opening);
  void match_copies();
  void drop_unread(std::vector<FoundRecord>& records);
  uint32_t mark_of(uint16_t store) const;

  LocalSpillOptions options_;
  std::unique_ptr<DiskIo> io_;
  // By the numbers of the stores:
  std::vector<std::unique_ptr<Means>> means_;
  Directories directories_;                         // null: could not be opened, or is gone
  std::vector<std::unique_ptr<Cleaner>> cleaners_;  // null where there is no directory
  std::vector<Absence> absences_;                   // of those

  RecordTwins twins_;
  TierJobs jobs_;
  std::unique_ptr<JobQueue> openings_;  // null without workers
  SpillWriter writer_;
  SpillReader reader_;
  SpillFindings findings_;
  LateRecords late_;
  OrphanedRecords orphans_;
  SpillCompletions* completions_ = nullptr;
};

}  // namespace obj
