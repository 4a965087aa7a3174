// SPDX-License-Identifier: Apache-2.0
// spill/segment_set.hh -- the segments of one directory: where the next records go.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "spill/segment.hh"

namespace obj {

// Room for records that are written together.
struct SpillExtent {
  uint64_t segment = 0;
  SegmentRoom::Run run;
  uint64_t era = 0;  // of its directory, when it was reserved
};

// Pure. Segments have numbers that grow; one with a dense index is meant for packed records, one
// with a sparse index for records in place, and each takes the others when nothing else is left.
class SegmentSet {
 public:
  static constexpr uint64_t kDenseBytesARecord = 2048;
  static constexpr uint64_t kDensestBytesARecord = 128;
  static constexpr uint64_t kSparseBytesARecord = kInPlaceMin;
  static constexpr uint32_t kReservesASearch = 64;
  // For how many bytes of records a new segment's index is to have an entry, so that neither runs
  // out before the other. A power of two, at most `slot_bytes`: the size of the records that want
  // it, divided by their slots.
  static uint64_t bytes_a_record(RecordLayout layout, uint64_t slot_bytes);

  Segment& add(Segment segment);
  void erase(uint64_t number) { segments_.erase(number); }
  Segment* find(uint64_t number);
  const Segment* find(uint64_t number) const;

  // In the segment of lowest number that has it, so that the later ones run empty; but room that
  // became free below the last one taken may be passed over for kReservesASearch calls.
  // REQUIRES: as SegmentRoom::take().
  std::optional<SpillExtent> reserve(RecordLayout layout, uint64_t least_bytes, uint64_t most_bytes,
                                     uint32_t slots);

  // In the first segment that has such room outside its holes. It searches all of them each time.
  std::optional<SpillExtent> reserve_allocated(uint64_t least_bytes, uint64_t most_bytes,
                                               uint32_t slots);

  SpillLedger ledger() const;
  // Of the free bytes, those for which the indexes have entries.
  uint64_t usable_bytes() const;
  size_t count() const { return segments_.size(); }
  auto begin() { return segments_.begin(); }
  auto end() { return segments_.end(); }
  auto begin() const { return segments_.begin(); }
  auto end() const { return segments_.end(); }
  void check_invariants() const;

 private:
  // Where the next record of some size may go: with terabytes there are thousands of full segments
  // before it.
  struct Place {
    bool is_meant = true;  // for that layout
    uint64_t number = 0;
    uint32_t uses_left = 0;
  };

  std::optional<SpillExtent> reserve_from(Place& place, RecordLayout layout, uint64_t least_bytes,
                                          uint64_t most_bytes, uint32_t slots);

  std::map<uint64_t, Segment> segments_;
  // By layout and bit_width() of the least size.
  std::array<std::array<Place, 65>, 2> places_;
};

// Numbers records, and knows below which number nothing is unsettled: what index pages promise.
//
// A number is the time when it was given out, in nanoseconds since 1970, or one more than the last
// if that is greater. A record of format 1 has it as its version.
class SequenceLine {
 public:
  // REQUIRES: `next` is greater than all that were given out before.
  explicit SequenceLine(uint64_t next) : last_(next - 1) {}

  uint64_t open();
  // The record is durable, or no index on disk names it. REQUIRES: open, and not closed yet.
  void close(uint64_t sequence);
  // All up to this one, itself included, are closed.
  uint64_t durable() const { return unsettled_.empty() ? last_ : unsettled_.front().sequence - 1; }

 private:
  struct Number {
    uint64_t sequence;
    bool is_open;
  };

  uint64_t last_;
  std::deque<Number> unsettled_;  // ascending, from the first that is open on
};

}  // namespace obj
