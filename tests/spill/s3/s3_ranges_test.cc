// SPDX-License-Identifier: Apache-2.0
// Ranges of records in a bucket: their bytes, and that their sums find any damage.
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "spill/s3/s3_spill.hh"
#include "tests/spill/range_probe.hh"

namespace obj::s3::s3_ranges_test {
namespace {

using Verdict = RecordVerifier::Verdict;
constexpr uint64_t kPayloadBytes = 3 * kPieceBytes + 5000;

// Keeps what is put and serves ranges of it. Its listings are empty.
class MemoryBucket : public HttpTransport {
 public:
  void start(const HttpRequest& request, uint64_t cookie) override {
    HttpAnswer answer;
    answer.status = 200;
    answer.etag = "e";
    if (request.url.contains("list-type=2")) {
      answer.text = "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>";
    } else if (request.url.contains("uploads")) {
      answer.text = "<ListMultipartUploadsResult></ListMultipartUploadsResult>";
    } else if (request.method == "PUT") {
      std::vector<std::byte>& key = keys[request.url];
      for (const auto part : request.body) key.insert(key.end(), part.begin(), part.end());
    } else if (request.method == "GET") {
      serve_range(request, answer);
    }
    answers_.emplace_back(cookie, std::move(answer));
  }
  void cancel(uint64_t cookie) override {
    std::erase_if(answers_, [&](const auto& each) { return each.first == cookie; });
  }
  uint64_t bytes_moved() const override { return 0; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }
  int fd() const override { return -1; }
  bool arm() override { return answers_.empty(); }
  uint32_t progress(uint32_t) override {
    for (const auto& [cookie, answer] : std::exchange(answers_, {})) {
      completions_->on_http_done(cookie, answer);
    }
    return 0;
  }

  std::map<std::string, std::vector<std::byte>> keys;  // by URL
  uint64_t served_bytes = 0;

 private:
  void serve_range(const HttpRequest& request, HttpAnswer& answer) {
    const std::vector<std::byte>& key = keys.at(request.url);
    uint64_t first = 0;
    for (const std::string& header : request.headers) {
      if (const size_t at = header.find("bytes="); at != std::string::npos) {
        first = std::stoull(header.substr(at + 6));
      }
    }
    for (const auto part : request.into) {
      std::memcpy(part.data(), key.data() + first + answer.into_bytes, part.size());
      answer.into_bytes += part.size();
    }
    served_bytes += answer.into_bytes;
    answer.status = 206;
    answer.content_range = "bytes " + std::to_string(first) + "-" +
                           std::to_string(first + answer.into_bytes - 1) + "/" +
                           std::to_string(key.size());
  }

  std::deque<std::pair<uint64_t, HttpAnswer>> answers_;
  HttpCompletions* completions_ = nullptr;
};

class S3Ranges : public testing::Test {
 protected:
  S3Ranges() {
    ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
    ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    auto bucket = std::make_unique<MemoryBucket>();
    bucket_ = bucket.get();
    S3SpillOptions options;
    options.url = "s3://bucket";
    spill_ = S3Spill::open(options, std::move(bucket)).value();
    ranges_.emplace(*spill_, [this] { turn(); });
  }
  ~S3Ranges() override { spill_->close(monotonic_ns() + 10'000'000'000); }

  void turn() {
    spill_->step(now_ns_ += 100'000);
    bucket_->progress(1);
  }
  RangeProbe::Record write(uint64_t number, uint64_t payload_bytes) {
    spill_->set_completions(probe_);
    const WriteOrder order = probe_.write_order(number, payload_bytes);
    spill_->write({&order, 1});
    while (probe_.under_way() > 0) turn();
    spill_->set_completions(*ranges_);
    return {number, payload_bytes, probe_.written(order.cookie)->value()};
  }

  MemoryBucket* bucket_ = nullptr;
  std::unique_ptr<S3Spill> spill_;
  TierProbe probe_;
  std::optional<RangeProbe> ranges_;
  uint64_t now_ns_ = monotonic_ns();
};

TEST_F(S3Ranges, add_up_to_the_record_and_fetch_each_byte_once) {
  for (const uint64_t bytes : {kPieceBytes + 1, 2 * kPieceBytes, kPayloadBytes}) {
    RangeProbe::Record record = write(bytes, bytes);
    bucket_->served_bytes = 0;
    EXPECT_EQ(ranges_->verify(record), Verdict::kIntact) << bytes;
    EXPECT_FALSE(record.has_wrong_bytes) << bytes;
    EXPECT_LT(bucket_->served_bytes, bytes + table_bytes_of(bytes) + kSpillBlock);
  }
}

TEST_F(S3Ranges, show_damage) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  bucket_->keys.begin()->second[2 * kPieceBytes] ^= std::byte{1};
  EXPECT_EQ(ranges_->verify(record), Verdict::kDamaged);
}

TEST_F(S3Ranges, of_blocks_fetch_little_more_than_themselves) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  ASSERT_TRUE(spill_->has_block_sums(record.place, kPayloadBytes));
  const uint64_t tail = kPayloadBytes / kSpillBlock * kSpillBlock;
  for (const uint64_t offset : {uint64_t{0}, kPieceBytes - kSpillBlock, tail - kSpillBlock, tail}) {
    bucket_->served_bytes = 0;
    EXPECT_TRUE(ranges_->read(record, offset, 2 * kSpillBlock).has_value());
    EXPECT_EQ(record.blocks, RangeSums::Blocks::kIntact) << offset;
    EXPECT_LT(bucket_->served_bytes, 2 * kSpillBlock + 256);
  }
  EXPECT_FALSE(record.has_wrong_bytes);
}

TEST_F(S3Ranges, of_blocks_show_damage_of_their_own_bytes_only) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  const uint64_t damaged = 2 * kPieceBytes + kSpillBlock;
  bucket_->keys.begin()->second[record.place.offset + sizeof(RecordHeader) + damaged] ^=
      std::byte{1};
  EXPECT_TRUE(ranges_->read(record, damaged - kSpillBlock, kSpillBlock).has_value());
  EXPECT_EQ(record.blocks, RangeSums::Blocks::kIntact);
  EXPECT_TRUE(ranges_->read(record, kSpillBlock, 3 * kPieceBytes).has_value());
  EXPECT_EQ(record.blocks, RangeSums::Blocks::kDiffer);
}

TEST_F(S3Ranges, a_damaged_table_loses_nothing) {
  RangeProbe::Record record = write(1, kPayloadBytes);
  bucket_->keys.begin()->second[record.place.offset + packed_bytes(kPayloadBytes)] ^= std::byte{1};
  EXPECT_TRUE(ranges_->read(record, 0, kSpillBlock).has_value());
  EXPECT_EQ(record.blocks, RangeSums::Blocks::kDiffer);
  EXPECT_EQ(ranges_->verify(record), Verdict::kIntact);
}

TEST_F(S3Ranges, a_record_in_a_pack_is_verified_by_the_tier) {
  RangeProbe::Record record = write(1, 5000);
  EXPECT_TRUE(ranges_->read(record, 0, kPieceBytes).has_value());
  EXPECT_FALSE(record.has_wrong_bytes);
  bucket_->keys.begin()->second[record.place.offset + 1000] ^= std::byte{1};
  EXPECT_EQ(ranges_->read(record, 0, kPieceBytes).error().code, ErrorCode::kInvalid);
}

}  // namespace
}  // namespace obj::s3::s3_ranges_test
