// SPDX-License-Identifier: Apache-2.0
// tests/spill/range_probe.hh -- reads the objects of a TierProbe in ranges, and verifies them.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

#include "spill/driven_tier.hh"
#include "spill/record_verifier.hh"
#include "tests/spill/tier_probe.hh"

namespace obj {

// Takes over the tier's completions. `turn` makes the tier progress.
class RangeProbe : public SpillCompletions {
 public:
  RangeProbe(DrivenTier& tier, std::function<void()> turn) : tier_(tier), turn_(std::move(turn)) {
    tier.set_completions(*this);
  }

  struct Record {
    uint64_t number;
    uint64_t payload_bytes;
    SpillPlace place;
    bool prefers_second = false;
    RecordVerifier verifier{};
    bool has_wrong_bytes = false;
    RangeSums::Blocks blocks{};  // of the last read
  };

  Result<void> read(Record& record, uint64_t offset, uint64_t bytes_max) {
    const AlignedBuffer memory(std::min(bytes_max, record.payload_bytes - offset));
    RangeSums sums;
    const RangeOrder order{
        {1, record.place, copy_of(record.number, record.payload_bytes), memory.bytes()},
        record.payload_bytes,
        offset,
        record.prefers_second,
        &sums};
    result_.reset();
    tier_.read_ranges({&order, 1});
    for (int turns = 0; !result_; turns++) {
      OBJ_CHECK(turns < 1'000'000);
      turn_();
    }
    if (!*result_) return *result_;
    if (sums.piece_count > 0) record.verifier.add(sums);
    record.blocks = sums.blocks;
    std::vector<std::byte> wanted(offset + memory.bytes().size());
    fill_payload(record.number, wanted);
    record.has_wrong_bytes |=
        std::memcmp(&wanted[offset], memory.bytes().data(), memory.bytes().size()) != 0;
    return {};
  }

  // Reads the last piece, then whatever the verifier lacks.
  RecordVerifier::Verdict verify(Record& record) {
    uint64_t offset = (record.payload_bytes - 1) / kPieceBytes * kPieceBytes;
    for (uint64_t reads = 0; reads < pieces_in(record.payload_bytes); reads++) {
      EXPECT_EQ(record.verifier.verdict(), RecordVerifier::Verdict::kIncomplete);
      if (reads > 0) offset = record.verifier.missing_offset(record.payload_bytes);
      EXPECT_TRUE(read(record, offset, kPieceBytes).has_value()) << offset;
    }
    return record.verifier.verdict();
  }

  void on_written(SpillCookie, const Result<SpillPlace>&) override {}
  void on_restored(SpillCookie, const Result<void>& result) override { result_ = result; }
  void on_moved(const ObjectId&, const SpillPlace&, const SpillPlace&) override {}

 private:
  DrivenTier& tier_;
  const std::function<void()> turn_;
  std::optional<Result<void>> result_;
};

}  // namespace obj
