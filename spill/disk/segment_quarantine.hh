// SPDX-License-Identifier: Apache-2.0
// spill/disk/segment_quarantine.hh -- keeps new records out of segments with bad blocks.
#pragma once

#include <cstdint>
#include <map>

#include "spill/segment_name.hh"
#include "spill/segment_set.hh"

namespace obj {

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
