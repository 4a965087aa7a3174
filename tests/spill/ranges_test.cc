// SPDX-License-Identifier: Apache-2.0
// Ranges of records in segment files: their bytes, and that their sums find any damage.
#include <gtest/gtest.h>

#include "spill/block_sums.hh"
#include "tests/spill/fake_tier.hh"
#include "tests/spill/range_probe.hh"

namespace obj::ranges_test {
namespace {

using Blocks = RangeSums::Blocks;
using Verdict = RecordVerifier::Verdict;
constexpr uint64_t kPayloadBytes = 3 * kPieceBytes + 5000;

class DiskRanges : public testing::Test {
 protected:
  static LocalSpillOptions options() {
    LocalSpillOptions two = FakeTier::options({"/a", "/b"});
    two.writer.copies = 2;
    return two;
  }
  RangeProbe::Record write(uint64_t number, uint64_t payload_bytes) {
    tier_->set_completions(tier_.probe());
    const SpillPlace place = tier_.write(number, payload_bytes).value();
    tier_->set_completions(ranges_);
    return {number, payload_bytes, place};
  }
  void flip_bit(const SpillPlace& place, uint64_t at) {
    const std::string path = tier_->status().directories[place.store].path;
    storage_.flip_bit(*storage_.directories[path]->files.at(segment_name(place.segment)),
                      place.offset + at);
  }
  void TearDown() override { tier_.end_life(); }

  FakeStorage storage_;
  FakeTier tier_{storage_, options()};
  RangeProbe ranges_{*tier_.operator->(), [this] {
                       tier_.step();
                       tier_.disk().progress(1);
                     }};
};

TEST_F(DiskRanges, add_up_to_the_record_whatever_its_tail) {
  for (const uint64_t bytes : {kPieceBytes + 1, 2 * kPieceBytes, 2 * kPieceBytes + 4096,
                               2 * kPieceBytes - 1, kPayloadBytes}) {
    RangeProbe::Record record = write(bytes, bytes);
    EXPECT_EQ(ranges_.verify(record), Verdict::kIntact) << bytes;
    EXPECT_FALSE(record.has_wrong_bytes) << bytes;
  }
}

TEST_F(DiskRanges, may_span_pieces_and_overlap) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  ASSERT_TRUE(ranges_.read(record, kPieceBytes, 4 * kPieceBytes).has_value());
  EXPECT_EQ(record.verifier.verdict(), Verdict::kIncomplete);
  ASSERT_TRUE(ranges_.read(record, 0, 2 * kPieceBytes).has_value());
  EXPECT_EQ(record.verifier.verdict(), Verdict::kIntact);
  EXPECT_FALSE(record.has_wrong_bytes);
}

TEST_F(DiskRanges, show_damage_in_the_body_or_the_tail_and_the_second_copy_is_intact) {
  for (const uint64_t at : {uint64_t{500}, kPieceBytes + 9000}) {
    const RangeProbe::Record written = write(at, kPayloadBytes);
    flip_bit(written.place, at);
    RangeProbe::Record first = written;
    EXPECT_EQ(ranges_.verify(first), Verdict::kDamaged) << at;
    EXPECT_TRUE(first.has_wrong_bytes);
    RangeProbe::Record second = written;
    second.prefers_second = true;
    EXPECT_EQ(ranges_.verify(second), Verdict::kIntact) << at;
    EXPECT_FALSE(second.has_wrong_bytes);
  }
}

TEST_F(DiskRanges, a_piece_that_reads_differently_the_second_time_is_damage) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  flip_bit(record.place, 90'000);
  ASSERT_TRUE(ranges_.read(record, 0, kPieceBytes).has_value());
  flip_bit(record.place, 90'000);
  ASSERT_TRUE(ranges_.read(record, 0, 2 * kPieceBytes).has_value());
  ASSERT_TRUE(ranges_.read(record, 2 * kPieceBytes, 2 * kPieceBytes).has_value());
  EXPECT_EQ(record.verifier.verdict(), Verdict::kDamaged);
}

TEST_F(DiskRanges, a_whole_payload_is_verified_by_the_tier) {
  RangeProbe::Record record = write(1, 3000);
  flip_bit(record.place, 1000);
  EXPECT_TRUE(ranges_.read(record, 0, kPieceBytes).has_value()) << "from the second copy";
  EXPECT_FALSE(record.has_wrong_bytes);
}

TEST_F(DiskRanges, a_block_is_verified_with_one_more_block) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  for (uint64_t offset = 0; offset + 2 * kSpillBlock < kPayloadBytes; offset += 73 * kSpillBlock) {
    const uint64_t before = tier_.disk().read_bytes();
    ASSERT_TRUE(ranges_.read(record, offset, kSpillBlock).has_value());
    EXPECT_EQ(tier_.disk().read_bytes() - before, 2 * kSpillBlock) << offset;
    EXPECT_EQ(record.blocks, Blocks::kIntact) << offset;
  }
  EXPECT_FALSE(record.has_wrong_bytes);
}

TEST_F(DiskRanges, blocks_may_span_pieces_and_pages_of_sums_and_end_in_the_tail) {
  for (const uint64_t bytes :
       {kBlockSumsMin, 2 * kPieceBytes, 2 * kPieceBytes + 1, kPayloadBytes}) {
    RangeProbe::Record record = write(bytes, bytes);
    const uint64_t last_block = (bytes - 1) / kSpillBlock * kSpillBlock;
    for (const uint64_t offset : {kSpillBlock, last_block - kSpillBlock, last_block}) {
      for (const uint64_t size_bytes : {kSpillBlock, 5 * kPieceBytes / 2}) {
        ASSERT_TRUE(ranges_.read(record, offset, size_bytes).has_value());
        EXPECT_EQ(record.blocks, Blocks::kIntact) << bytes << " " << offset << " " << size_bytes;
      }
    }
    EXPECT_FALSE(record.has_wrong_bytes) << bytes;
  }
}

TEST_F(DiskRanges, damage_shows_in_its_own_block_only) {
  constexpr RecordShape kShape = raw_shape(kPayloadBytes);
  constexpr uint64_t kMiddle = 600 * kSpillBlock;
  struct Damage {
    uint64_t in_record;
    uint64_t block;
  };
  for (const Damage damage : {Damage{kShape.body_offset() + kMiddle + 17, kMiddle},
                              Damage{kShape.head_bytes + BlockSums::entry_at(kMiddle), kMiddle},
                              Damage{sizeof(RecordHeader) + 17, kShape.body_bytes}}) {
    RangeProbe::Record record = write(damage.in_record, kPayloadBytes);
    flip_bit(record.place, damage.in_record);
    ASSERT_TRUE(ranges_.read(record, damage.block - kSpillBlock, kSpillBlock).has_value());
    EXPECT_EQ(record.blocks, Blocks::kIntact) << damage.in_record;
    ASSERT_TRUE(ranges_.read(record, damage.block, kSpillBlock).has_value());
    EXPECT_EQ(record.blocks, Blocks::kDiffer) << damage.in_record;
    ASSERT_TRUE(ranges_.read(record, damage.block / kPieceBytes * kPieceBytes, kPieceBytes));
    EXPECT_EQ(record.blocks, Blocks::kDiffer) << damage.in_record;
  }
}

TEST_F(DiskRanges, damaged_block_sums_leave_the_record_intact) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  flip_bit(record.place, raw_shape(kPayloadBytes).head_bytes);
  EXPECT_EQ(ranges_.verify(record), Verdict::kIntact);
  EXPECT_FALSE(record.has_wrong_bytes);
}

// A node may read a shared record by a place whose room another record has taken.
TEST(BlockSums, count_only_for_their_put_and_their_place) {
  const std::vector<std::byte> block(kSpillBlock, std::byte{7});
  const SpillCopy copy = copy_of(1, kPayloadBytes);
  std::array<std::byte, kBlockSumBytes> entry{};
  BlockSums(copy, kPayloadBytes, 1, 8192).write(block, 0, entry.data());
  const auto holds = [&](const BlockSums& sums, uint64_t offset) {
    bool is_intact = true;
    sums.check(block, offset, entry.data(), is_intact);
    return is_intact;
  };
  SpillCopy other_id = copy;
  other_id.id = copy_of(2, kPayloadBytes).id;
  SpillCopy other_put = copy;
  other_put.origin++;
  EXPECT_TRUE(holds({copy, kPayloadBytes, 1, 8192}, 0));
  EXPECT_FALSE(holds({copy, kPayloadBytes, 1, 8192}, kSpillBlock));
  EXPECT_FALSE(holds({copy, kPayloadBytes, 1, 4096}, 0));
  EXPECT_FALSE(holds({copy, kPayloadBytes, 2, 8192}, 0));
  EXPECT_FALSE(holds({copy, kPayloadBytes + 1, 1, 8192}, 0));
  EXPECT_FALSE(holds({other_id, kPayloadBytes, 1, 8192}, 0));
  EXPECT_FALSE(holds({other_put, kPayloadBytes, 1, 8192}, 0));
}

TEST_F(DiskRanges, of_a_removed_record_are_not_found) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  tier_->remove(record.place);
  EXPECT_EQ(ranges_.read(record, kPieceBytes, kPieceBytes).error().code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace obj::ranges_test
