// SPDX-License-Identifier: Apache-2.0
// spill/disk/cleaner.hh -- moves live packed records together, out of blocks that are mostly dead.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "spill/disk/spill_directory.hh"

namespace obj {

// Packed records share blocks, and a block is free when none of them is left. So where many were
// removed, the others hold a multiple of their size, in pieces that no large record fits into. The
// deadest segment is swept run by run: its records are read, packed anew into free room, and given
// up where they were once that is durable. A crash between finds both, of which the newer counts.
// Each directory has its own cleaner.
//
// One run at a time, so many bytes a second; nothing while nothing was removed. Records in place
// have blocks of their own and stay.
class Cleaner : public DiskTask, public CommitListener {
 public:
  // The record is durable in both places, and is removed from the first after this.
  using OnMoved =
      std::function<void(const ObjectId&, const SpillPlace& from, const SpillPlace& to)>;

  // `store`: what `directory` is in places. REQUIRES: `directory` outlives this.
  Cleaner(uint16_t store, SpillDirectory& directory, OnMoved on_moved)
      : store_(store), directory_(directory), on_moved_(std::move(on_moved)) {}
  ~Cleaner() override;

  // Whether a segment with so many dead and live bytes is swept.
  static bool is_wasteful(uint64_t dead_bytes, uint64_t live_bytes);

  void step(uint64_t now_ns);
  // When step() is due without any event.
  uint64_t due_ns() const;
  bool is_idle() const { return !move_; }
  // Looks for dead bytes as soon as the next sync_removals() has ended, so that a write waits for
  // the sweep, and does not evict more.
  void look_soon() { is_look_wanted_ = true; }
  // Ends what is under way, and begins nothing more.
  void stop();
  // A record that was removed during its move can still get a new index entry. The removal of that
  // entry is then synced too.
  void sync_removals();
  bool are_removals_synced() const { return !move_ || !move_->is_awaited; }

  void on_work_done(uint64_t tag, const Result<void>& result) override;
  void on_committed(uint16_t store, const CommitGroup& group, const Result<void>& result) override;

 private:
  struct Sweep {
    SegmentNumber segment = 0;
    uint64_t offset = 0;  // where it goes on
  };
  struct Move {
    SegmentNumber segment = 0;
    uint64_t begin = 0;               // of what is staged, in the segment
    std::vector<IndexEntry> records;  // as they were when it began, ascending
    std::span<std::byte> staged;
    uint32_t slots = 0;       // reserved for them
    CommitGroup group;        // their new places; cookies are indexes of `records`
    bool is_awaited = false;  // by sync_removals()
  };

  bool begin_sweep();
  void end_sweep();
  bool is_worth_sweeping(const Segment& segment) const;
  bool continue_sweep();
  std::vector<IndexEntry> next_run();
  bool begin_move(std::vector<IndexEntry> records, std::span<std::byte> staged);
  std::optional<SpillExtent> reserve(std::span<const IndexEntry> records);
  uint32_t slots_of(std::span<const IndexEntry> records) const;
  void post(uint64_t tag, const SpillExtent& extent);
  void write_anew();
  void give_up();
  void finish_move(const Move& move, const CommitGroup& group);
  uint64_t pack();
  bool is_there(const Move& move, const IndexEntry& was) const;

  // Fixed after construction.
  const uint16_t store_;
  SpillDirectory& directory_;
  const OnMoved on_moved_;

  std::optional<Sweep> sweep_;
  std::optional<Move> move_;
  // Of each segment: what had been removed there when it was last swept.
  std::map<SegmentNumber, uint64_t> swept_;
  uint64_t removals_seen_ = UINT64_MAX;  // when a segment was last looked for
  uint64_t next_ns_ = 0;
  bool is_look_wanted_ = false;
  bool is_stopped_ = false;
};

}  // namespace obj
