// SPDX-License-Identifier: Apache-2.0
// node/storage/scrubber.hh -- reads all records slowly, to find damage while other copies exist.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "node/storage/range_reader.hh"
#include "node/storage/spilled_objects.hh"
#include "spill/io/aligned_buffer.hh"
#include "spill/record_verifier.hh"

namespace obj {

struct ScrubOptions {
  uint64_t period_ns = 0;        // of one pass over all records, at least; 0: never
  uint16_t stores = UINT16_MAX;  // only records in the first so many stores are read
};

// Reads one piece at a time, and then pauses for that piece's share of the period. RangeReader
// reports the records that cannot be read; `on_damage` gets those whose pieces do not add up.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Scrubber {
 public:
  Scrubber(const SpilledObjects& spilled, RangeReader& ranges, const ScrubOptions& options,
           std::function<void(const SpillCopy&)> on_damage)
      : spilled_(spilled), ranges_(ranges), options_(options), on_damage_(std::move(on_damage)) {}

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  bool is_reading(const ObjectId& id) const { return is_reading_ && scrub_->copy.id == id; }

 private:
  struct Scrub {
    SpillCopy copy;
    bool prefers_second = false;
    uint64_t offset = 0;  // of the next piece
    RecordVerifier verifier{};
  };

  void take_next_record(uint64_t now_ns);
  void on_read(const Result<void>& result);

  const SpilledObjects& spilled_;
  RangeReader& ranges_;
  const ScrubOptions options_;
  const std::function<void(const SpillCopy&)> on_damage_;
  std::optional<uint64_t> cursor_;  // in spilled_
  std::optional<Scrub> scrub_;
  std::optional<AlignedBuffer> buffer_;
  RangeSums sums_;
  bool is_reading_ = false;
  uint64_t last_ns_ = 0;  // when the last piece was begun; 0 before the first step
  uint64_t last_bytes_ = kPieceBytes;
};

}  // namespace obj
