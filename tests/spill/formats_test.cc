// SPDX-License-Identifier: Apache-2.0
// Segments of format 1 stay usable. Format 2 keeps versions and attributes in the index, through
// crashes, moves and bad pages.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/spill/fake_tier.hh"
#include "tests/spill/format_1/fixture.hh"
#include "tests/spill/format_2/fixture.hh"
#include "tests/spill/range_probe.hh"

namespace obj::formats_test {
namespace {

const std::string kSegment = "00000000-00000001.seg";
// copy_of() gives objects of this size attributes.
constexpr uint64_t kDescribed = 1001;

FakeStorage::File& segment_in(FakeStorage& storage) {
  return *storage.directories.at("/spill")->files.at(kSegment);
}

uint32_t format_of(const FakeStorage::File& file) {
  SegmentHeader header;
  std::memcpy(&header, file.durable.data(), sizeof header);
  return header.version;
}

std::map<ObjectId, SpillCopy> copies_of(const std::vector<FoundRecord>& records) {
  std::map<ObjectId, SpillCopy> copies;
  for (const FoundRecord& each : records) copies.emplace(each.copy.id, each.copy);
  return copies;
}

std::vector<SpillPlace> write_batch(FakeTier& tier, uint64_t count, uint64_t payload_bytes) {
  std::vector<WriteOrder> orders;
  orders.reserve(count);
  for (uint64_t i = 0; i < count; i++) orders.push_back(tier.probe().write_order(i, payload_bytes));
  tier->write(orders);
  tier.run();
  std::vector<SpillPlace> places;
  places.reserve(count);
  for (const WriteOrder& each : orders)
    places.push_back(tier.probe().written(each.cookie)->value());
  return places;
}

// How many records a start finds. All must have their version and attributes.
size_t count_intact(FakeStorage& storage, uint64_t payload_bytes = kDescribed) {
  FakeTier tier(storage);
  tier->check_invariants();
  const auto copies = copies_of(tier->take_found());
  for (const auto& [id, copy] : copies) EXPECT_EQ(copy, copy_of(number_of(id), payload_bytes));
  return copies.size();
}

class OldSegment : public testing::Test {
 protected:
  OldSegment() { place(format_1::files_of("disk").at(kSegment)); }

  void place(const std::string& bytes) {
    const auto file = std::make_shared<FakeStorage::File>();
    const auto span = std::as_bytes(std::span(bytes));
    file->now.assign(span.begin(), span.end());
    file->durable = file->now;
    file->is_name_durable = true;
    storage_.directories["/spill"] = std::make_shared<FakeStorage::Directory>();
    storage_.directories["/spill"]->files[kSegment] = file;
  }

  static std::set<uint64_t> read_all(FakeTier& tier, const std::vector<FoundRecord>& records) {
    auto numbers = format_1::read_all(*tier.operator->(), records, [&] {
      tier.step();
      tier.disk().progress(1);
    });
    tier->set_completions(tier.probe());
    return numbers;
  }

  FakeStorage storage_;
};

TEST_F(OldSegment, is_read_whole_and_left_unchanged) {
  const std::vector<std::byte> before = segment_in(storage_).now;
  {
    FakeTier tier(storage_);
    const auto found = tier->take_found();
    std::set<uint64_t> wanted{1, 2, 3, 5, 6, 7};
    for (uint64_t number = 100; number < 300; number++) wanted.insert(number);
    EXPECT_EQ(read_all(tier, found), wanted);
    for (const FoundRecord& each : found) {
      EXPECT_EQ(each.copy.version, each.sequence);
      EXPECT_GT(each.copy.version, 1'700'000'000'000'000'000U);
      EXPECT_FALSE(each.copy.attributes);
    }
  }
  EXPECT_TRUE(segment_in(storage_).now == before);
}

TEST_F(OldSegment, keeps_its_format_after_a_removal) {
  {
    FakeTier tier(storage_);
    tier->remove(tier->take_found().back().place);
  }
  EXPECT_EQ(format_of(segment_in(storage_)), 1U);
  FakeTier tier(storage_);
  EXPECT_EQ(read_all(tier, tier->take_found()).size(), 205U);
}

// An older objd must refuse the file: it would take the new entries for damaged ones.
TEST_F(OldSegment, becomes_format_2_with_its_first_new_record) {
  {
    FakeTier tier(storage_);
    ASSERT_EQ(tier.write(3, kDescribed)->segment, 1U);
    EXPECT_EQ(format_of(segment_in(storage_)), 2U);
    ASSERT_EQ(tier.write(4, 900'001)->segment, 2U);
  }
  FakeTier tier(storage_);
  auto found = tier->take_found();
  for (const SpillCopy& added : {copy_of(3, kDescribed), copy_of(4, 900'001)}) {
    EXPECT_EQ(std::erase_if(found, [&](const auto& each) { return each.copy == added; }), 1U);
  }
  EXPECT_EQ(read_all(tier, found).size(), 206U);
}

TEST_F(OldSegment, of_format_2_is_read_with_its_attributes) {
  place(format_2::files_of("disk").at(kSegment));
  FakeTier tier(storage_);
  const auto found = tier->take_found();
  format_2::expect_versions_and_attributes(found);
  EXPECT_EQ(read_all(tier, found), (std::set<uint64_t>{1, 2, 4, 5, 9}));
}

TEST_F(OldSegment, of_format_2_has_a_large_record_that_is_read_whole_and_in_pieces) {
  place(format_1::files_of("disk", "FORMAT_2_LARGE_ARCHIVE").at(kSegment));
  FakeTier tier(storage_);
  const auto found = tier->take_found();
  ASSERT_EQ(read_all(tier, found), std::set<uint64_t>{8});
  constexpr uint64_t kPayloadBytes = 1'048'593;
  EXPECT_FALSE(tier->has_block_sums(found[0].place, kPayloadBytes));
  const RangeProbe takes_completions(*tier.operator->(), nullptr);
  RecordVerifier verifier;
  for (const uint64_t offset : {kPieceBytes, uint64_t{0}}) {
    const AlignedBuffer memory(std::min(kPieceBytes, kPayloadBytes - offset));
    RangeSums sums;
    const RangeOrder order{{offset, found[0].place, found[0].copy, memory.bytes()},
                           kPayloadBytes,
                           offset,
                           false,
                           &sums};
    tier->read_ranges({&order, 1});
    for (int turn = 0; turn < 100; turn++) {
      tier.step();
      tier.disk().progress(1);
    }
    verifier.add(sums);
  }
  tier->set_completions(tier.probe());
  EXPECT_EQ(verifier.verdict(), RecordVerifier::Verdict::kIntact);
  EXPECT_EQ(format_of(segment_in(storage_)), 2U);
}

// Release 0.1 must refuse the file: it would drop a record whose attributes have an extension.
TEST_F(OldSegment, becomes_format_3_with_its_first_extension_and_stays_so) {
  place(format_2::files_of("disk").at(kSegment));
  SpillCopy durable;
  {
    FakeTier tier(storage_);
    ASSERT_EQ(tier.write(3, kDescribed)->segment, 1U);
    EXPECT_EQ(format_of(segment_in(storage_)), 2U);
    WriteOrder order = tier.probe().write_order(7, kDescribed);
    order.copy.attributes = AttributesRef({.is_durable = true});
    durable = order.copy;
    tier->write({&order, 1});
    tier.run();
    ASSERT_EQ(tier.write(11, kDescribed)->segment, 1U);
    EXPECT_EQ(format_of(segment_in(storage_)), 3U);
  }
  FakeTier tier(storage_);
  EXPECT_EQ(copies_of(tier->take_found()).at(durable.id), durable);
  EXPECT_EQ(format_of(segment_in(storage_)), 3U);
}

TEST_F(OldSegment, becomes_format_3_with_its_first_block_sums) {
  place(format_2::files_of("disk").at(kSegment));
  FakeTier tier(storage_);
  EXPECT_FALSE(tier->has_block_sums(*tier.write(3, kBlockSumsMin - 1), kBlockSumsMin - 1));
  EXPECT_EQ(format_of(segment_in(storage_)), 2U);
  const SpillPlace large = *tier.write(7, kBlockSumsMin);
  ASSERT_EQ(large.segment, 1U);
  EXPECT_TRUE(tier->has_block_sums(large, kBlockSumsMin));
  EXPECT_EQ(format_of(segment_in(storage_)), 3U);
}

TEST_F(OldSegment, is_cleaned_without_a_change_of_versions) {
  std::vector<FoundRecord> kept;
  {
    FakeTier tier(storage_);
    for (const FoundRecord& each : tier->take_found()) {
      const uint64_t number = format_1::number_of(each);
      number < 100 || number % 4 == 0 ? kept.push_back(each) : tier->remove(each.place);
    }
    tier.settle();
    EXPECT_GE(tier.probe().moves, 50U);
  }
  FakeTier tier(storage_);
  const auto found = tier->take_found();
  EXPECT_EQ(copies_of(found), copies_of(kept));
  EXPECT_EQ(read_all(tier, found).size(), 56U);
}

TEST(IndexedAttributes, are_found_after_a_kill_without_reading_records) {
  for (const uint64_t payload_bytes : {uint64_t{1}, kDescribed, uint64_t{70'001}}) {
    FakeStorage storage;
    const uint64_t count = payload_bytes > kDescribed ? 40 : 600;
    {
      FakeTier tier(storage);
      write_batch(tier, count, payload_bytes);
      tier.settle();
      tier.kill();
    }
    EXPECT_EQ(count_intact(storage, payload_bytes), count);
    FakeTier tier(storage);
    EXPECT_EQ(tier.disk().read_bytes(), tier->status().directories[0].ledger.overhead_bytes);
  }
}

TEST(IndexedAttributes, move_with_their_records_and_free_their_slots) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    const auto places = write_batch(tier, 600, kDescribed);
    for (size_t i = 0; i < places.size(); i++) {
      if (i % 7 != 0) tier->remove(places[i]);
    }
    tier.settle();
    EXPECT_GT(tier.probe().moves, 20U);
  }
  EXPECT_EQ(count_intact(storage), 86U);

  Segment segment(1, SegmentShape::with(1 << 20, 2048));
  const SpillCopy copy = copy_of(2, kDescribed);
  IndexEntry entry{};
  entry.layout = RecordLayout::kPacked;
  entry.describe(copy, kDescribed);
  const auto run = segment.reserve(kSpillBlock, kSpillBlock, slots_for(copy.attributes));
  entry.offset_units = static_cast<uint32_t>(run->offset / kRecordAlign);
  entry.size_units = 1;
  segment.publish(entry, copy.attributes);
  EXPECT_EQ(segment.free_slots() + 23, segment.shape().slot_count());
  segment.retract(run->offset);
  EXPECT_EQ(segment.free_slots(), segment.shape().slot_count());
}

TEST(IndexedAttributes, are_whole_or_gone_with_their_record_after_a_power_loss) {
  for (uint64_t events = 0; events < 25; events++) {
    FakeStorage storage;
    {
      FakeTier tier(storage);
      const auto places = write_batch(tier, 20, kDescribed);
      for (size_t i = 0; i < 10; i++) tier->remove(places[i]);
      std::vector<WriteOrder> orders;
      for (uint64_t i = 20; i < 30; i++) orders.push_back(tier.probe().write_order(i, kDescribed));
      tier->write(orders);
      for (uint64_t turn = 0; turn < events; turn++) {
        tier.step();
        tier.disk().progress(1);
      }
      tier.disk().lose_power();
      tier.kill();
    }
    const size_t found = count_intact(storage);
    EXPECT_GE(found, 10U);
    EXPECT_EQ(count_intact(storage), found);
  }
}

auto failing_at(DiskOrder::Kind kind, uint32_t page) {
  return [=](const DiskOrder& order, const std::string&) {
    const uint64_t at = (1 + page) * kSpillBlock;
    const bool is_hit =
        order.kind == kind && order.offset <= at && at < order.offset + order.size_bytes;
    return FakeDisk::Fate{is_hit ? EIO : 0, {}};
  };
}

TEST(IndexedAttributes, outlast_a_start_that_cannot_read_a_part_of_them) {
  for (uint32_t page = 0; page < 4; page++) {
    FakeStorage storage;
    {
      FakeTier tier(storage);
      write_batch(tier, 40, kDescribed);
    }
    size_t seen = 0;
    {
      FakeTier tier(storage, FakeTier::options({"/spill"}),
                    failing_at(DiskOrder::Kind::kRead, page));
      for (const FoundRecord& each : tier->take_found()) {
        tier->remove(each.place);
        seen++;
      }
    }
    EXPECT_LT(seen, 40U);
    EXPECT_EQ(count_intact(storage), 40 - seen) << page;
  }
}

TEST(IndexedAttributes, leave_a_page_that_cannot_be_written) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    write_batch(tier, 13, kDescribed);
    tier.disk().fault = failing_at(DiskOrder::Kind::kWrite, 1);
    for (uint64_t number = 13; number < 30; number++) {
      ASSERT_TRUE(tier.write(number, kDescribed).has_value());
    }
    EXPECT_GT(tier->status().directories[0].counts.write_errors, 0U);
    tier->check_invariants();
    tier.kill();
  }
  EXPECT_EQ(count_intact(storage), 30U);
}

TEST(RecordsOfOneId, are_ordered_by_version_and_not_by_the_time_of_their_writes) {
  FakeStorage storage;
  {
    FakeTier tier(storage);
    for (const Version version : {20U, 30U, 10U}) {
      WriteOrder order = tier.probe().write_order(1, 1000);
      order.copy.version = version;
      order.copy.origin = static_cast<uint32_t>(100 - version);
      tier->write({&order, 1});
      tier.run();
    }
  }
  EXPECT_EQ(FakeTier(storage)->take_found().front().copy.version, 30U);
}

}  // namespace
}  // namespace obj::formats_test
