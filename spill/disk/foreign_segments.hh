// SPDX-License-Identifier: Apache-2.0
// spill/disk/foreign_segments.hh -- open segment files of other nodes in a shared directory.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "spill/io/disk_io.hh"
#include "spill/segment_name.hh"

namespace obj {

// Closes a file that was not read for a few seconds. Its owner may have unlinked it, and the file
// system frees the blocks only at the last close.
//
// Lifetime: `io` must outlive it.
class ForeignSegments {
 public:
  explicit ForeignSegments(DiskIo& io) : io_(io) {}

  void add(SegmentNumber segment, DiskFile file) { open_.emplace(segment, Entry{file}); }
  std::optional<DiskFile> find(SegmentNumber segment) const;
  // A read begins or ends. REQUIRES: find(segment).
  void pin(SegmentNumber segment) { open_.at(segment).readers++; }
  void unpin(SegmentNumber segment);

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  // REQUIRES: no read is in flight.
  void close_all();

 private:
  struct Entry {
    DiskFile file = 0;
    uint32_t readers = 0;
    bool was_used = true;  // since the last sweep
  };

  DiskIo& io_;
  std::map<SegmentNumber, Entry> open_;
  uint64_t next_sweep_ns_ = 0;
};

}  // namespace obj
