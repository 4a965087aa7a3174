// SPDX-License-Identifier: Apache-2.0
// What a start makes of a bucket, whatever is in it: a server in memory has keys and their bytes.
#include "spill/s3/s3_inventory.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "spill/s3/pack_format.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3::s3_inventory_test {
namespace {

constexpr uint32_t kOwner = 7;
constexpr uint64_t kMiB = uint64_t{1} << 20;

SegmentNumber number_of_key(uint32_t number) { return SegmentNumber{kOwner} << 32 | number; }

// Lists all keys at once, has no uploads, and sends whole keys: all are small.
class FakeBucket : public HttpTransport {
 public:
  void add_alone(uint32_t number, const SpillCopy& copy) {
    const uint64_t payload_bytes = copy.data_bytes + copy.metadata_bytes;
    add_alone(number, copy, single_record_offset({}) + sizeof(RecordHeader) + payload_bytes);
  }
  void add_alone(uint32_t number, const SpillCopy& copy, uint64_t key_bytes) {
    sizes_[to_text({KeyKind::kLarge, number_of_key(number), copy})] = key_bytes;
  }
  void add_pack(uint32_t number, const SpillCopy& copy) {
    const std::vector<std::byte> payload(copy.data_bytes + copy.metadata_bytes);
    const PackedPayload packed{copy, payload};
    std::vector<SpillPlace> places;
    const auto bytes = encode_pack(number_of_key(number), {&packed, 1}, places);
    const std::string key = to_text({KeyKind::kPack, number_of_key(number), {}});
    packs_[key].assign(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    sizes_[key] = bytes.size();
  }

  void refuse_uploads(uint32_t status) { uploads_status_ = status; }
  void mark_gone(uint32_t number) {
    const std::string key = to_text({KeyKind::kGone, number_of_key(number), {}});
    packs_[key] = encode_gone(number_of_key(number), {true});
    sizes_[key] = packs_[key].size();
  }
  // A gateway answers the first request that has `part` in its URL.
  void intercept(const std::string& part, uint32_t status) { intercepted_ = {part, status}; }

  void start(const HttpRequest& request, uint64_t cookie) override {
    HttpAnswer answer;
    answer.status = request.url.contains("uploads") ? uploads_status_ : 200;
    answer.text = text_for(request.url);
    answer.etag = "e";
    if (answer.status != 200) answer.text = "<Error><Code>Refused</Code></Error>";
    if (intercepted_ && request.url.contains(intercepted_->first)) {
      answer.status = std::exchange(intercepted_, std::nullopt)->second;
      answer.text = "<html>Gateway</html>";
    }
    answers_.emplace_back(cookie, std::move(answer));
  }
  void cancel(uint64_t) override {}
  uint64_t bytes_moved() const override { return 0; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }
  int fd() const override { return -1; }
  uint32_t progress(uint32_t) override {
    const auto answers = std::exchange(answers_, {});
    for (const auto& [cookie, answer] : answers) completions_->on_http_done(cookie, answer);
    return static_cast<uint32_t>(answers.size());
  }
  bool arm() override { return true; }

 private:
  std::string text_for(const std::string& url) const {
    if (url.find("list-type=2") != url.npos) return listing();
    if (url.find("uploads") != url.npos) {
      return "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated>"
             "</ListMultipartUploadsResult>";
    }
    return packs_.at(url.substr(url.rfind('/') + 1));
  }
  std::string listing() const {
    std::string text = "<ListBucketResult><IsTruncated>false</IsTruncated>";
    for (const auto& [key, size] : sizes_) {
      text +=
          "<Contents><Key>" + key + "</Key><Size>" + std::to_string(size) + "</Size></Contents>";
    }
    return text + "</ListBucketResult>";
  }

  uint32_t uploads_status_ = 200;
  std::optional<std::pair<std::string, uint32_t>> intercepted_;
  std::map<std::string, uint64_t> sizes_;
  std::map<std::string, std::string> packs_;
  std::deque<std::pair<uint64_t, HttpAnswer>> answers_;
  HttpCompletions* completions_ = nullptr;
};

struct Stock {
  std::vector<FoundRecord> found;
  uint64_t damaged_keys = 0;
};

Stock take_stock(FakeBucket& bucket) {
  S3Client client(*parse_store("s3://bucket"), {"key", "secret", ""}, {}, bucket, {});
  StoredKeys keys;
  S3Remover remover(client, [](SegmentNumber) { return false; });
  S3Lock lock(client, kOwner, 0);
  S3Inventory inventory(client, keys, remover, lock, kOwner, 1000);
  inventory.begin();
  for (uint64_t turn = 1; !inventory.is_done() && turn < 1000; turn++) {
    client.step(turn * 1'000'000);
    bucket.progress(64);
  }
  EXPECT_TRUE(inventory.is_done());
  EXPECT_FALSE(inventory.error().has_value());
  return {inventory.take_found(), inventory.damaged_packs()};
}

// The removal of the old one may not have become durable.
TEST(S3Inventory, finds_the_newest_record_of_an_id_first) {
  FakeBucket bucket;
  bucket.add_pack(1, copy_of(1, 1000));
  bucket.add_alone(2, copy_of(1, 2 * kMiB));
  bucket.add_alone(3, copy_of(2, 2 * kMiB));
  bucket.add_pack(4, copy_of(2, 1000));
  const Stock stock = take_stock(bucket);
  ASSERT_EQ(stock.found.size(), 4U);
  const auto first_of = [&](uint64_t number) {
    return std::ranges::find(stock.found, copy_of(number, 1).id,
                             [](const FoundRecord& each) { return each.copy.id; })
        ->copy;
  };
  EXPECT_EQ(first_of(1), copy_of(1, 2 * kMiB));
  EXPECT_EQ(first_of(2), copy_of(2, 1000));
}

TEST(S3Inventory, finds_the_same_records_after_a_page_of_a_gateway) {
  for (const char* const call : {"list-type", "uploads", "1.pack", "2.gone"}) {
    for (const uint32_t status : {200U, 404U}) {
      FakeBucket bucket;
      bucket.add_pack(1, copy_of(1, 1000));
      bucket.add_pack(2, copy_of(2, 1000));
      bucket.mark_gone(2);
      bucket.intercept(call, status);
      const Stock stock = take_stock(bucket);
      ASSERT_EQ(stock.found.size(), 1U) << call << status;
      EXPECT_EQ(stock.found[0].copy, copy_of(1, 1000));
    }
  }
}

// They are only there to be cleaned up.
TEST(S3Inventory, does_without_unfinished_uploads_if_it_may_not_see_them) {
  for (const uint32_t refusal : {403U, 501U}) {
    FakeBucket bucket;
    bucket.add_pack(1, copy_of(1, 1000));
    bucket.refuse_uploads(refusal);
    EXPECT_EQ(take_stock(bucket).found.size(), 1U);
  }
}

// Two daemons wrote under one number. What the keys say is foreign input: nothing to die of.
TEST(S3Inventory, leaves_a_second_key_of_one_number_as_damaged) {
  FakeBucket bucket;
  bucket.add_alone(5, copy_of(1, 2 * kMiB));
  bucket.add_alone(5, copy_of(2, 2 * kMiB));
  bucket.add_pack(5, copy_of(3, 1000));
  bucket.add_pack(6, copy_of(4, 1000));
  const Stock stock = take_stock(bucket);
  EXPECT_EQ(stock.found.size(), 2U);
  EXPECT_EQ(stock.damaged_keys, 2U);
}

// Memory would be asked for by what the name says.
TEST(S3Inventory, leaves_a_key_that_is_smaller_than_its_name_says) {
  FakeBucket bucket;
  SpillCopy huge = copy_of(1, 0);
  huge.data_bytes = uint64_t{1} << 63;
  bucket.add_alone(1, huge, 0);
  huge.data_bytes = UINT64_MAX;
  huge.metadata_bytes = 200;
  bucket.add_alone(2, huge, 2 * kMiB);
  bucket.add_alone(3, copy_of(2, 2 * kMiB));
  const Stock stock = take_stock(bucket);
  EXPECT_EQ(stock.found.size(), 1U);
  EXPECT_EQ(stock.damaged_keys, 2U);
}

}  // namespace
}  // namespace obj::s3::s3_inventory_test
