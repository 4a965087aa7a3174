// SPDX-License-Identifier: Apache-2.0
// Reads of a node's own records go straight to their destination where they can, and a disk that
// does not answer gets no more of a client's memory.
//
// Method: a RecordReads on a whole node whose storage is a fake.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "node/base/location_reporter.hh"
#include "node/ranges/record_reads.hh"
#include "spill/io/aligned_buffer.hh"
#include "store/file/fallback_file.hh"
#include "tests/sim/whole_cluster.hh"
#include "tests/temp_dir.hh"

namespace obj::sim::whole_record_reads_test {
namespace {

constexpr uint32_t kBlock = 4096;
constexpr uint32_t kBytes = 64 * kBlock + 8;
constexpr uint64_t kArenaBytes = 1 << 20;  // the fallback file takes no object that is larger

class OwnRecords : public testing::Test, private ReadCompletions {
 protected:
  OwnRecords() { cluster_.step_ns = 1'000'000; }

  FakeTierDisk::Record& store() {
    return disk_.records[disk_.next_offset++] = {
               .copy = {.id = whole_id(1), .origin = 1, .data_bytes = kBytes, .version = 1},
               .payload = content_,
               .has_block_sums = true};
  }
  void start() {
    node_ = &cluster_.start_node(1, {.arena_bytes = kArenaBytes, .slots = 64, .disk = &disk_});
    ASSERT_TRUE(cluster_.settle());
    NodeParts& parts = node_->parts();
    parts.fallback = &file_;
    reads_.emplace(parts, static_cast<ReadCompletions&>(*this));
  }
  // Into `memory_`, from `at` on.
  ReadCookie post(uint64_t offset, uint32_t size_bytes, uint64_t at = 0) {
    ReadOrder order{.cookie = ++last_cookie_,
                    .copy = {},
                    .object_offset = offset,
                    .size_bytes = size_bytes,
                    .destination = &memory_.bytes()[at]};
    order.copy.id = whole_id(1);
    order.copy.generation = origin_;
    reads_->post(order, nullptr);
    return order.cookie;
  }
  Result<ReadProof> await(ReadCookie cookie) {
    EXPECT_TRUE(cluster_.run_until([&] { return results_.contains(cookie); }));
    return results_.at(cookie);
  }
  bool reads_right(uint64_t offset, uint32_t size_bytes, uint64_t at = 0) {
    std::ranges::fill(memory_.bytes(), std::byte{0});
    return await(post(offset, size_bytes, at)) &&
           std::ranges::equal(memory_.bytes().subspan(at, size_bytes),
                              std::span(content_).subspan(offset, size_bytes));
  }
  // An object that only the fallback file has.
  void put_in_file() {
    node_->store.file().set_capacity(file_.size_bytes());
    const auto created = node_->store.create_in_file({whole_id(1), kBytes, 0, 1});
    ASSERT_TRUE(created && file_.write(created->offset - kArenaBytes, content_));
    origin_ = shape_of(node_->store.seal(created->ref, 1).value(), node_->parts().self).origin;
  }

  const std::vector<std::byte> content_ = whole_content(1, kBytes, 0);
  const AlignedBuffer memory_{2 * kBytes};
  TempDir folder_;
  const FallbackFile file_ = FallbackFile::create(folder_.path(), 1 << 20).value();
  FakeTierDisk disk_;
  WholeCluster cluster_;
  WholeNode* node_ = nullptr;
  std::optional<RecordReads> reads_;
  std::map<ReadCookie, Result<ReadProof>> results_;

 private:
  void on_read_done(ReadCookie cookie, const Result<ReadProof>& result) override {
    EXPECT_TRUE(results_.emplace(cookie, result).second);
  }
  void on_check_done(ReadCookie, const Result<SlotSighting>&) override {}

  ReadCookie last_cookie_ = 0;
  uint32_t origin_ = 1;
};

TEST_F(OwnRecords, aligned_ranges_are_not_copied_and_others_are) {
  store();
  start();
  EXPECT_TRUE(reads_right(0, kBytes));
  EXPECT_TRUE(reads_right(kBlock, kBlock, kBlock));
  EXPECT_EQ(reads_->counters().direct_bytes, kBytes + kBlock);
  EXPECT_EQ(reads_->counters().copied_bytes, 0U);
  EXPECT_TRUE(reads_right(1, kBlock));
  EXPECT_TRUE(reads_right(kBlock, kBlock, 1));
  EXPECT_TRUE(reads_right(kBlock, 100));
  EXPECT_EQ(reads_->counters().direct_bytes, kBytes + kBlock);
  EXPECT_EQ(reads_->counters().copied_bytes, 2 * kBlock + 100);
}

TEST_F(OwnRecords, a_mismatch_in_the_destination_is_no_damage_until_the_window_confirms_it) {
  FakeTierDisk::Record& record = store();
  record.are_block_sums_damaged = true;
  start();
  EXPECT_TRUE(reads_right(0, kBytes));
  EXPECT_EQ(reads_->counters().direct_bytes, 0U);
  EXPECT_EQ(node_->storage->restorer().counters().damaged, 0U);
  cluster_.run_ms(7000);  // the window forgets
  record.is_damaged = true;
  EXPECT_EQ(await(post(0, kBytes)).error().code, ErrorCode::kInvalid);
  EXPECT_EQ(node_->storage->restorer().counters().damaged, 1U);
}

TEST_F(OwnRecords, a_silent_disk_keeps_a_cancelled_destination_and_gets_no_other) {
  store();
  start();
  node_->disk_completions_max = 0;
  const ReadCookie first = post(0, kBlock);
  cluster_.run_ms(10);
  reads_->cancel(first);
  cluster_.run_ms(1100);
  EXPECT_TRUE(results_.empty());
  EXPECT_EQ(await(post(kBlock, kBlock)).error().code, ErrorCode::kTimeout);
  node_->disk_completions_max = 8;
  EXPECT_EQ(await(first).error().code, ErrorCode::kCancelled);
  cluster_.run_ms(10);
  EXPECT_TRUE(reads_right(2 * kBlock, kBlock));
  EXPECT_EQ(reads_->counters().direct_bytes, kBlock);
}

TEST_F(OwnRecords, a_job_reads_the_fallback_file_and_its_bytes_count_only_if_the_object_stays) {
  start();
  put_in_file();
  EXPECT_TRUE(reads_right(5000, 100));
  node_->workers.is_stalled = true;
  const ReadCookie cookie = post(20'000, 100);
  cluster_.run_ms(10);
  EXPECT_FALSE(results_.contains(cookie));
  node_->store.remove(whole_id(1));
  node_->workers.is_stalled = false;
  EXPECT_EQ(await(cookie).error().code, ErrorCode::kStale);
}

}  // namespace
}  // namespace obj::sim::whole_record_reads_test
