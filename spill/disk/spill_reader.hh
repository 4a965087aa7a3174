// SPDX-License-Identifier: Apache-2.0
// spill/disk/spill_reader.hh -- restore orders on their way from the disk into the arena.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "spill/checksum.hh"
#include "spill/compression.hh"
#include "spill/segment_format.hh"
#include "spill/disk/record_twins.hh"
#include "spill/disk/spill_directory.hh"
#include "spill/tier_jobs.hh"

namespace obj {

// Reads in the order of the disk, as an elevator: up through what waits, then again from the start.
// Small records come through staging, neighbours in one read; large ones straight to where they
// belong. What is in flight is bounded for each directory, so that one that does not answer keeps
// no other waiting; the rest waits here. Jobs verify and decompress the bytes.
class SpillReader : public DiskTask {
 public:
  using Directories = std::vector<std::unique_ptr<SpillDirectory>>;  // null: not usable

  SpillReader(Directories& directories, const RecordTwins& twins, TierJobs& jobs)
      : directories_(directories), twins_(twins), jobs_(jobs) {}
  ~SpillReader() override;

  void set_completions(SpillCompletions& completions) { completions_ = &completions; }
  void restore(std::span<const RestoreOrder> orders);
  void read_ranges(std::span<const RangeOrder> orders);
  // What waits for a record goes where that is now.
  void follow(const SpillPlace& from, const SpillPlace& to);
  // Posts what there is room for. True if there is more to do at once.
  bool step();
  // What is not begun ends with kCancelled.
  void cancel_waiting();
  size_t waiting() const;
  bool is_reading(uint16_t store) const;
  bool is_idle() const {
    return waiting() == 0 && ended_.empty() && reads_.size() == free_.size() && openings_.empty();
  }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  using Position = std::pair<SegmentNumber, uint64_t>;
  struct Job {
    RangeOrder order;
    bool is_alone = false;   // a read of several failed: this time each by itself
    bool is_second = false;  // the first copy failed
  };
  using Waiting = std::multimap<Position, Job>;
  // Of one directory.
  struct Lane {
    Waiting waiting;
    Position next{};                   // where the elevator is
    std::optional<uint64_t> unposted;  // a read in place, with pieces left
  };
  // One record in place, or a run of packed ones.
  struct Read {
    uint16_t store = 0;
    DiskFile file = 0;
    uint64_t begin = 0;  // of what is staged, in the segment
    std::span<std::byte> staged;
    std::vector<Job> jobs;
    std::vector<Result<void>> results;  // of those, unless there is an `error`
    uint32_t pending = 0;               // reads and sums
    bool is_posted = false;
    std::optional<Error> error;
    // In place:
    bool is_in_place = false;
    RecordShape shape;
    std::span<std::byte> body;  // the part of the destination that the body fills
    uint64_t next_piece = 0;    // of that
    PieceSums sums{0};
    std::span<std::byte> table;  // the end of `staged`: the blocks with the sums of a range
    uint64_t table_begin = 0;    // of those, in the record's table
  };
  // A segment of another node that nobody has read from yet, and who waits for it.
  struct Opening {
    uint16_t store = 0;
    SegmentNumber segment = 0;
    std::string name;
    DiskFile file = 0;
    std::vector<Job> jobs;
  };
  struct Ended {
    Job job;
    Result<void> result;
  };

  bool is_silent(uint16_t store) const;
  bool may_post(uint16_t store) const;
  bool post_next(Lane& lane);
  Result<std::optional<DiskFile>> admit(const RangeOrder& order) const;
  void open_for(const Job& job);
  void on_opened(uint64_t tag, const Result<void>& result);
  bool start_packed(Lane& lane, Waiting::iterator first, DiskFile file);
  bool start_in_place(Lane& lane, Waiting::iterator at, DiskFile file);
  void post_pieces(Lane& lane);
  void post_read(uint64_t tag, const Read& read, uint64_t offset, std::span<std::byte> memory);
  void take(Lane& lane, Waiting::iterator at, Read& read);
  uint64_t add(std::unique_ptr<Read> read);
  void on_part_done(uint64_t index);
  void verify(uint64_t index);
  void end(uint64_t index);
  static Result<void> unpack(const Read& read, const RangeOrder& order);
  static Result<void> finish_in_place(Read& read);
  static RangeSums::Blocks check_blocks(Read& read);
  void add_job(const RangeOrder& order);
  void tell(const Job& job, const Result<void>& result);
  void wait(const Job& job);

  // Fixed after construction.
  Directories& directories_;
  const RecordTwins& twins_;
  TierJobs& jobs_;
  SpillCompletions* completions_ = nullptr;

  std::map<uint16_t, Lane> lanes_;  // by store
  std::vector<std::unique_ptr<Read>> reads_;
  std::vector<uint64_t> free_;
  std::map<uint64_t, Opening> openings_;  // by tag
  uint64_t next_opening_ = 0;
  std::vector<Ended> ended_;  // to be told at the next step
};

}  // namespace obj
