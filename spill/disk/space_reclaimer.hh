// SPDX-License-Identifier: Apache-2.0
// spill/disk/space_reclaimer.hh -- returns the free space of segments to the file system.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_files.hh"

namespace obj {

// Punches holes into free extents while the file system is fuller than its guard allows, and
// allocates them again when there is space.
//
// Lifetime: every reference passed to the constructor must outlive it.
class SpaceReclaimer : public DiskTask {
 public:
  SpaceReclaimer(SegmentFiles& files, const DiskHealth& health) : files_(files), health_(health) {}

  void on_space_freed() { has_work_ = true; }
  uint64_t hole_bytes() const { return hole_bytes_; }

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  bool has_io_in_flight() const { return !in_flight_.empty(); }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  struct Call {
    DiskOrder::Kind kind = DiskOrder::Kind::kPunch;
    SpillExtent extent;
  };

  void post(DiskOrder::Kind kind, const SpillExtent& extent);

  SegmentFiles& files_;
  const DiskHealth& health_;
  std::vector<SpillExtent> holes_;  // reserved in their segments, so that no write goes there
  uint64_t hole_bytes_ = 0;
  std::map<uint64_t, Call> in_flight_;  // by tag
  uint64_t next_tag_ = 0;
  uint64_t next_pass_ns_ = 0;
  bool has_work_ = false;
  bool can_punch_ = true;
};

}  // namespace obj
