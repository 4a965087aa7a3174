// SPDX-License-Identifier: Apache-2.0
// spill/disk/space_reclaimer.hh -- returns the free space of segments to the file system.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/clock.hh"
#include "spill/disk/committer.hh"
#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_files.hh"

namespace obj {

// A directory keeps one segment's worth of spare space, because overwriting allocated blocks is
// faster than a first write. The reclaimer returns the rest after five seconds, and the spare as
// well while the file system is fuller than its guard allows. It unlinks empty segments first, then
// punches holes into the free extents of the others. A hole is allocated again before it is used.
//
// Space is free only once its removal is durable, so a crash at any point loses nothing. The newest
// segment is never unlinked: recovery numbers new segments after it, and other nodes may still know
// the old numbers.
//
// Lifetime: every reference passed to the constructor must outlive it.
class SpaceReclaimer : public DiskTask {
 public:
  SpaceReclaimer(SegmentFiles& files, const DiskHealth& health, Committer& committer)
      : files_(files), health_(health), committer_(committer) {}

  void on_space_freed() { due_ns_ = 0; }
  // Begins to allocate holes of at least `least_bytes` again, for a writer that found no space.
  // Returns false if there is none, or the file system has no space for one.
  bool refill_for_write(uint64_t least_bytes);
  // Unlinks empty segments, so that the capacity has room for the segment of a large record. True:
  // ask for room again when the I/O in flight has ended.
  bool unlink_for_write(uint64_t bytes);
  bool is_refilling() const { return refills_in_flight_ > 0; }
  uint64_t hole_bytes() const { return hole_bytes_; }

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  bool has_io_in_flight() const { return !in_flight_.empty(); }
  // The directory is closing: surplus segments are unlinked at once, and no hole is punched.
  void stop();
  // After stop(): step() has more to do.
  bool has_work() const { return is_stopped_ && due_ns_ != kForeverNs; }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  struct Call {
    DiskOrder::Kind kind = DiskOrder::Kind::kPunch;
    SpillExtent extent{};
    std::string name{};  // of the segment, for kRemove
  };

  bool may_begin_pass() const;
  uint64_t aged_surplus(uint64_t spare);
  bool is_empty(const Segment& segment) const;
  uint64_t spare_bytes(const Segment& segment) const;
  uint64_t unlink_segments(uint64_t wanted_bytes);
  void punch_holes(uint64_t wanted_bytes, bool keeps_spare);
  bool refill(uint64_t least_bytes, uint64_t total_bytes_max);
  void post(Call call);

  SegmentFiles& files_;
  const DiskHealth& health_;
  Committer& committer_;

  // By size. Each is reserved in its segment, so that no write goes there.
  std::multimap<uint64_t, SpillExtent> holes_;
  std::map<SegmentNumber, uint64_t> hole_bytes_of_;
  uint64_t hole_bytes_ = 0;
  std::map<uint64_t, Call> in_flight_;  // by tag
  uint64_t next_tag_ = 0;
  uint32_t refills_in_flight_ = 0;

  uint64_t now_ns_ = 0;
  uint64_t next_pass_ns_ = 0;  // no pass begins earlier
  uint64_t due_ns_ = 0;        // when a pass is needed even if the directory is idle
  uint64_t surplus_since_ns_ = kForeverNs;
  uint64_t refill_paused_until_ns_ = 0;
  bool can_punch_ = true;
  bool is_stopped_ = false;
};

}  // namespace obj
