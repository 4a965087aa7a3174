// SPDX-License-Identifier: Apache-2.0
// spill/disk/room_forecast.hh -- which removals would let a full spill directory take a record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "spill/disk/spill_directory.hh"

namespace obj {

// Free bytes add up wherever they lie, because holes pay for a new segment. Where the file system
// has no holes, a record in place needs one free run, or whole segments that run empty.
//
// Lifetime: the directory must outlive it, and must not change meanwhile.
class RoomForecast {
 public:
  RoomForecast(const SpillDirectory& directory, const RecordShape& record)
      : directory_(directory),
        record_bytes_(round_up(record.size_bytes(), kSpillBlock)),
        adds_up_(directory.can_punch() || record.layout == RecordLayout::kPacked),
        shortfall_bytes_(directory.shortfall_bytes(record)) {}

  // Supposes that this record is removed too. True: the new one fits then.
  [[nodiscard]] bool add(size_t position, const SpillPlace& place);
  // The positions of those that must go. REQUIRES: add() has returned true.
  [[nodiscard]] std::vector<size_t> victims() const;

 private:
  struct Touched {
    uint64_t removed_bytes = 0;
    uint64_t block_bytes = 0;              // of the blocks that have no other record
    uint64_t gain_bytes = 0;               // its part of gain_bytes_
    std::map<uint64_t, uint16_t> users{};  // removed ones, of blocks that are still shared
    std::optional<SegmentRoom> room{};     // unless the bytes add up
  };

  [[nodiscard]] uint64_t gain_of(const Segment& segment, const Touched& touched) const;

  const SpillDirectory& directory_;
  uint64_t record_bytes_;
  bool adds_up_;
  uint64_t shortfall_bytes_;
  uint64_t gain_bytes_ = 0;
  std::vector<std::pair<size_t, SpillPlace>> added_;
  std::map<SegmentNumber, Touched> touched_;
  std::optional<SpillExtent> run_;  // that takes the record without a new segment
};

}  // namespace obj
