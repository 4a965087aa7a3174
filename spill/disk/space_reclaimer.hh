// SPDX-License-Identifier: Apache-2.0
// spill/disk/space_reclaimer.hh -- returns the free space of segments to the file system.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/clock.hh"
#include "spill/disk/committer.hh"
#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_allocator.hh"
#include "spill/disk/segment_files.hh"

namespace obj {

// A directory keeps one segment's worth of spare space, because overwriting allocated blocks is
// faster than a first write. The reclaimer returns the rest after five seconds, and the spare as
// well while the file system is fuller than its guard allows. It unlinks empty segments first, then
// punches holes into the free extents of the others. It does both at once for a write that
// needs the space elsewhere. A hole is allocated again before it is used.
//
// Space is free only once its removal is durable, so a crash at any point loses nothing. The newest
// segment is never unlinked: recovery numbers new segments after it, and other nodes may still know
// the old numbers.
//
// Lifetime: every reference passed to the constructor must outlive it.
class SpaceReclaimer : public DiskTask {
 public:
  SpaceReclaimer(SegmentFiles& files, const DiskHealth& health, Committer& committer,
                 SegmentAllocator& allocator)
      : files_(files), health_(health), committer_(committer), allocator_(allocator) {}

  void on_space_freed() { due_ns_ = 0; }
  // The allocated bytes that no record needs, and that unlinks and holes could return.
  uint64_t returnable_bytes() const;
  // Whether the segment would be unlinked if it were empty.
  bool may_unlink(SegmentNumber number) const;
  // Begins to return at least `bytes` without delay. `is_allocated`: they are known to be no holes.
  // REQUIRES: !is_busy().
  void give_back(uint64_t bytes, bool is_allocated);
  // Begins to allocate the first `bytes` of holes in the segment's free runs of `least_bytes`, and
  // more if that is available. REQUIRES: !is_busy(), `bytes` are available.
  void refill(SegmentNumber number, uint64_t least_bytes, uint64_t bytes);
  bool is_busy() const { return wanted_bytes_ > 0 || has_io_in_flight(); }

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  bool has_io_in_flight() const { return !in_flight_.empty(); }
  // The directory is closing: surplus segments are unlinked at once, and only a write has holes
  // punched.
  void stop();
  // After stop(): step() has more to do.
  bool has_work() const { return is_stopped_ && due_ns_ != kForeverNs; }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  struct Call {
    DiskOrder::Kind kind = DiskOrder::Kind::kPunch;
    SpillExtent extent{};
    std::string name{};  // of the segment, for kRemove
    uint64_t bytes = 0;  // that it returns
  };

  bool may_begin_pass() const;
  uint64_t aged_surplus(uint64_t spare);
  uint64_t unlink_segments(uint64_t wanted_bytes);
  uint64_t punch_holes(uint64_t wanted_bytes, uint64_t least_bytes);
  void pass_for_write();
  void post(Call call);

  SegmentFiles& files_;
  const DiskHealth& health_;
  Committer& committer_;
  SegmentAllocator& allocator_;

  std::map<uint64_t, Call> in_flight_;  // by tag
  uint64_t next_tag_ = 0;
  uint64_t wanted_bytes_ = 0;  // by give_back(), until its pass begins
  bool is_credited_ = false;   // that pass: see SegmentAllocator::on_returned()

  uint64_t now_ns_ = 0;
  uint64_t next_pass_ns_ = 0;  // no pass begins earlier
  uint64_t due_ns_ = 0;        // when a pass is needed even if the directory is idle
  uint64_t surplus_since_ns_ = kForeverNs;
  bool is_stopped_ = false;
};

}  // namespace obj
