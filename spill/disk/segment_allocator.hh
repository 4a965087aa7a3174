// SPDX-License-Identifier: Apache-2.0
// spill/disk/segment_allocator.hh -- the segments that new records may go to: adds files to a spill
// directory, and closes those with bad blocks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "spill/disk/ballast.hh"
#include "spill/disk/committer.hh"
#include "spill/disk/disk_health.hh"
#include "spill/disk/segment_files.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/segment_name.hh"
#include "spill/segment_set.hh"

namespace obj {

// Creates and preallocates one segment at a time, within the directory's capacity and the file
// system's guard. A segment exists only once its header and index have space, since a removal must
// write them when the disk is full. Without preallocation, the empty index is written for that.
//
// Lifetime: every reference passed to the constructor must outlive it.
class SegmentAllocator : public DiskTask {
 public:
  // `next_number`: greater than the low half of every segment number in the directory.
  SegmentAllocator(SegmentFiles& files, DiskHealth& health, Committer& committer, Ballast& ballast,
                   uint32_t next_number)
      : files_(files),
        health_(health),
        committer_(committer),
        ballast_(ballast),
        next_number_(next_number) {}

  struct Plan {
    SegmentShape shape;
    uint64_t allocated_bytes = 0;  // at its front; the rest is a hole
  };

  // How much the directory may still allocate, for a segment or a hole.
  uint64_t available_bytes() const;
  // The same by the file system's guard alone.
  uint64_t file_system_bytes() const;
  // How much it must return to the file system before it may allocate `bytes`.
  uint64_t lacking_bytes(uint64_t bytes) const;
  // A new segment for `bytes` of records: a whole one if that is available, else the least that
  // will do. `record_bytes`: the average size of the waiting records, for each of their slots.
  Plan plan(RecordLayout layout, uint64_t bytes, uint64_t record_bytes) const;
  // REQUIRES: !has_io_in_flight(), plan.shape.is_sound(), its bytes are available.
  void grow(const Plan& plan);
  // The directory may allocate again what it has returned for a write, although the file system
  // reports free space late. Call it with 0 before such a return begins.
  void on_returned(uint64_t bytes);
  void on_taken(uint64_t bytes) { credit_bytes_ = bytes_above(credit_bytes_, bytes); }
  bool can_punch() const { return now_ns_ >= punches_from_ns_; }
  void on_punch_failed(const Error& error);
  // Logs that the directory is full, once until it has grown again.
  void report_full();
  // A write or an allocation failed. A full disk only pauses growth; DiskHealth gets other errors.
  void on_error(const Error& error);
  // The directory allocates nothing for a second, except what it returns meanwhile.
  void pause();

  void step(uint64_t now_ns) { now_ns_ = now_ns; }
  bool has_io_in_flight() const { return growth_.has_value(); }

  void on_work_done(uint64_t tag, const Result<void>& result) override;

 private:
  enum Tag : uint64_t { kCreated, kExtended, kPunched, kWritten, kAllocated, kUnlinked };
  struct Growth {
    Segment segment;
    std::string name;
    uint64_t allocated_bytes = 0;
    DiskFile file = 0;
    std::optional<AlignedBuffer> buffer{};  // without preallocation: what is being written
    uint64_t written_bytes = 0;             // of the header and the index
    std::optional<Error> error{};           // why the file is being unlinked
  };

  void post(DiskOrder::Kind kind, const SegmentRoom::Run& run, Tag tag);
  void write_front(std::span<std::byte> buffer);
  void on_allocated();
  void unlink(const Error& error);
  void fail(Error error);

  SegmentFiles& files_;
  DiskHealth& health_;
  Committer& committer_;
  Ballast& ballast_;
  uint32_t next_number_;
  std::optional<Growth> growth_;
  uint64_t paused_until_ns_ = 0;
  uint64_t punches_from_ns_ = 0;
  uint64_t credit_bytes_ = 0;  // see on_returned()
  uint64_t credit_until_ns_ = 0;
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
