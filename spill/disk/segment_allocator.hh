// SPDX-License-Identifier: Apache-2.0
// spill/disk/segment_allocator.hh -- the segments that new records may go to: adds files to a spill
// directory, and closes those with bad blocks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "spill/disk/committer.hh"
#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_files.hh"
#include "spill/segment_name.hh"
#include "spill/segment_set.hh"

namespace obj {

// Creates and preallocates one segment at a time, within the directory's capacity and the file
// system's guard.
//
// Lifetime: every reference passed to the constructor must outlive it.
class SegmentAllocator : public DiskTask {
 public:
  // `next_number`: greater than the low half of every segment number in the directory.
  SegmentAllocator(SegmentFiles& files, DiskHealth& health, Committer& committer,
                   uint32_t next_number)
      : files_(files), health_(health), committer_(committer), next_number_(next_number) {}

  // How much the directory may still grow. Refilling `hole_bytes` takes space of the file system,
  // but no capacity.
  uint64_t available_bytes(uint64_t hole_bytes = 0) const;
  // The shape of a new segment that holds `bytes` of records, or nothing if there is no space for
  // one. `record_bytes`: the average size of the waiting records, for each of their index slots.
  std::optional<SegmentShape> plan(RecordLayout layout, uint64_t bytes,
                                   uint64_t record_bytes) const;
  // REQUIRES: !has_io_in_flight(), shape.is_sound().
  void grow(const SegmentShape& shape);
  // Logs that the directory is full, once until it has grown again.
  void report_full();
  // A write or an allocation failed. A full disk only pauses growth; DiskHealth gets other errors.
  void on_error(const Error& error);

  void step(uint64_t now_ns) { now_ns_ = now_ns; }
  bool has_io_in_flight() const { return growth_.has_value(); }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  enum Tag : uint64_t { kCreated, kAllocated, kUnlinked };
  struct Growth {
    Segment segment;
    std::string name;
    DiskFile file = 0;
    std::optional<Error> error{};  // why the file is being unlinked
  };

  void on_created(const Result<void>& result);
  void on_allocated(const Result<void>& result);
  void fail(Error error);

  SegmentFiles& files_;
  DiskHealth& health_;
  Committer& committer_;
  uint32_t next_number_;
  std::optional<Growth> growth_;
  uint64_t paused_until_ns_ = 0;
  bool has_reported_full_ = false;
  uint64_t now_ns_ = 0;
};

// Keeps new records out of segments with bad blocks.
// Allocation is first fit, so the next write would hit the same bad block, and bad blocks cluster.
// A segment in which two writes failed therefore gets no new records for an hour.
//
// Lifetime: `segments` must outlive it.
class SegmentQuarantine {
 public:
  explicit SegmentQuarantine(SegmentSet& segments) : segments_(segments) {}

  void on_write_failed(SegmentNumber segment);
  void on_records_committed() { closed_in_a_row_ = 0; }
  bool is_empty() const { return suspects_.empty(); }
  // Opens every closed segment, because no other has space.
  void lift();
  // Ends the quarantines that have expired.
  void step(uint64_t now_ns);

 private:
  struct Suspect {
    uint32_t failures = 0;
    bool is_closed = false;
    uint64_t until_ns = 0;
  };

  SegmentSet& segments_;
  std::map<SegmentNumber, Suspect> suspects_;
  uint32_t closed_in_a_row_ = 0;  // since records were last committed
  uint64_t now_ns_ = 0;
};

}  // namespace obj
