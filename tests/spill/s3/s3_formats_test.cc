// SPDX-License-Identifier: Apache-2.0
// Keys of format 1 stay usable, and keys of format 2 keep versions and attributes.
//
// Method: the real tier on a bucket in memory.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "spill/s3/s3_spill.hh"
#include "tests/spill/format_1/fixture.hh"
#include "tests/spill/format_2/fixture.hh"
#include "tests/spill/s3/support/scripted_server.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3::s3_formats_test {
namespace {

using Keys = std::map<std::string, std::string>;

constexpr uint64_t kLarge = (1 << 20) + 1;

Result<HttpAnswer> list(const Keys& keys, const std::string& url) {
  std::string text = "<ListBucketResult><IsTruncated>false</IsTruncated>";
  for (const auto& [key, bytes] : keys) {
    if (!url.contains("prefix=" + key.substr(0, 9))) continue;
    text += "<Contents><Key>" + key + "</Key><Size>" + std::to_string(bytes.size()) +
            "</Size><LastModified>2001-09-09T01:46:40.000Z</LastModified></Contents>";
  }
  return ScriptedServer::answer(200, text + "</ListBucketResult>");
}

Result<HttpAnswer> get_range(const std::string& bytes, const HttpRequest& request) {
  const auto header = std::ranges::find_if(
      request.headers, [](const std::string& each) { return each.contains("bytes="); });
  const std::string range = header->substr(header->find('=') + 1);
  const size_t first = std::stoul(range);
  const size_t last = std::stoul(range.substr(range.find('-') + 1));
  auto answer = ScriptedServer::answer(206);
  answer->content_range = "bytes " + range + '/' + std::to_string(bytes.size());
  if (request.into.empty()) answer->text = bytes.substr(first, last + 1 - first);
  for (const auto part : request.into) {
    const auto source = std::as_bytes(std::span(bytes)).subspan(first + answer->into_bytes);
    OBJ_CHECK(part.size() <= source.size());
    std::ranges::copy(source.first(part.size()), part.begin());
    answer->into_bytes += part.size();
  }
  return answer;
}

// One life of a node.
class BucketUser {
 public:
  explicit BucketUser(Keys& keys, uint32_t owner = 7) : keys_(keys) {
    ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
    ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    S3SpillOptions options;
    options.url = "s3://bucket";
    options.owner = owner;
    auto server =
        std::make_unique<ScriptedServer>([this](const HttpRequest& each) { return serve(each); });
    spill_ = S3Spill::open(options, std::move(server)).value();
    spill_->set_completions(probe_);
  }
  ~BucketUser() { spill_->close(monotonic_ns() + 60'000'000'000); }

  S3Spill* operator->() { return spill_.get(); }
  int reads() const { return reads_; }

  void write(uint64_t count, uint64_t payload_bytes) {
    std::vector<WriteOrder> orders;
    orders.reserve(count);
    for (uint64_t i = 0; i < count; i++) orders.push_back(probe_.write_order(i, payload_bytes));
    spill_->write(orders);
    while (probe_.under_way() > 0) turn();
  }
  bool restores(uint64_t number, uint64_t payload_bytes, const SpillPlace& place) {
    const RestoreOrder order = probe_.restore_order(number, payload_bytes, place);
    spill_->restore({&order, 1});
    while (probe_.under_way() > 0) turn();
    return probe_.restored(order.cookie)->has_value();
  }
  std::set<uint64_t> read_old(const std::vector<FoundRecord>& records) {
    auto numbers = format_1::read_all(*spill_, records, [this] { turn(); });
    spill_->set_completions(probe_);
    return numbers;
  }

 private:
  void turn() {
    spill_->step(now_ns_ += 1000);
    spill_->sources()[0]->progress(64);
  }
  Result<HttpAnswer> serve(const HttpRequest& request) {
    if (request.url.contains("list-type=2")) return list(keys_, request.url);
    const std::string key = request.url.substr(request.url.rfind('/') + 1);
    if (request.method == "GET" && keys_.contains(key)) {
      reads_++;
      return get_range(keys_.at(key), request);
    }
    if (request.method != "GET") keys_.erase(key);
    for (const auto part : request.body) {
      keys_[key].append(reinterpret_cast<const char*>(part.data()), part.size());
    }
    return ScriptedServer::success(request);
  }

  Keys& keys_;
  TierProbe probe_;
  std::unique_ptr<S3Spill> spill_;
  uint64_t now_ns_ = monotonic_ns();
  int reads_ = 0;
};

TEST(OldKeys, of_format_2_are_read_with_their_attributes) {
  Keys keys = format_2::files_of("bucket");
  BucketUser node(keys);
  const auto found = node->take_found();
  format_2::expect_versions_and_attributes(found);
  EXPECT_EQ(node.read_old(found), (std::set<uint64_t>{1, 2, 4, 5, 9}));
}

TEST(OldKeys, of_format_2_with_one_large_record_are_read_without_block_sums) {
  const Keys all = format_1::files_of("bucket", "FORMAT_2_LARGE_KEYS_ARCHIVE");
  ASSERT_EQ(all.size(), 2U);
  for (const auto& key : all) {
    Keys keys{key};
    {
      BucketUser node(keys);
      const auto found = node->take_found();
      ASSERT_EQ(found.size(), 1U) << key.first;
      EXPECT_FALSE(node->has_block_sums(found[0].place, 1'048'593));
      EXPECT_EQ(node.read_old(found), std::set<uint64_t>{8});
      node->remove(found[0].place);
    }
    EXPECT_TRUE(keys.empty());
  }
}

TEST(OldKeys, are_read_whole_and_get_versions_from_the_listing) {
  Keys keys = format_1::files_of("bucket");
  BucketUser node(keys);
  const auto found = node->take_found();
  EXPECT_EQ(node.read_old(found), (std::set<uint64_t>{1, 2, 3, 8}));
  std::map<uint64_t, Version> versions;
  for (const FoundRecord& each : found) {
    EXPECT_FALSE(each.copy.attributes);
    versions[format_1::number_of(each)] = each.copy.version;
  }
  constexpr Version kPack = 1'000'000'001'000'000'000 + Version{0x10001} * 4096;
  EXPECT_EQ(versions, (std::map<uint64_t, Version>{
                          {1, kPack}, {2, kPack + 1}, {3, kPack + 2}, {8, kPack + 4096}}));
  EXPECT_EQ(BucketUser(keys, 8).read_old(found).size(), 4U);
}

TEST(OldKeys, are_removed_from_beside_new_ones) {
  Keys keys = format_1::files_of("bucket");
  {
    BucketUser node(keys);
    for (const FoundRecord& each : node->take_found()) {
      if (format_1::number_of(each) != 2) node->remove(each.place);
    }
    node.write(1, kLarge);
  }
  {
    BucketUser node(keys);
    const auto found = node->take_found();
    ASSERT_EQ(found.size(), 2U);
    EXPECT_EQ(node.read_old({found[0]}), std::set<uint64_t>{2});
    EXPECT_EQ(found[1].copy, copy_of(0, kLarge));
    for (const FoundRecord& each : found) node->remove(each.place);
  }
  EXPECT_TRUE(keys.empty());
}

// Of the large records, only the one with a long name costs a start a read.
TEST(NewKeys, keep_versions_and_attributes_and_are_read_by_other_nodes) {
  struct Case {
    uint64_t count;
    uint64_t payload_bytes;
    int reads;
  };
  for (const auto [count, payload_bytes, reads] : {Case{100, 1001, 2}, Case{4, kLarge, 1}}) {
    Keys keys;
    BucketUser(keys).write(count, payload_bytes);
    {
      BucketUser node(keys);
      BucketUser other(keys, 8);
      EXPECT_EQ(node.reads(), reads);
      const auto found = node->take_found();
      EXPECT_EQ(found.size(), count);
      for (const FoundRecord& each : found) {
        const uint64_t number = number_of(each.copy.id);
        EXPECT_EQ(each.copy, copy_of(number, payload_bytes));
        const SpillPlace place = other->place(*node->shared_place(each.place)).value();
        EXPECT_TRUE(other.restores(number, payload_bytes, place)) << number;
        node->remove(each.place);
      }
    }
    EXPECT_TRUE(keys.empty());
  }
}

TEST(NewKeys, have_names_of_at_most_255_letters) {
  SpillCopy copy = copy_of(1, kLarge);
  for (size_t letters = 0; letters < 100; letters++) {
    copy.attributes = AttributesRef({.ttl_ms = 1, .name = std::string(letters, '\xfb')});
    const KeyName name = name_for_large(5, copy);
    EXPECT_EQ(name.kind, letters <= 90 ? KeyKind::kSummed : KeyKind::kPack);
    EXPECT_LE(to_text(name).size(), 255U);
    EXPECT_EQ(parse_key_name(to_text(name)), name);
  }
}

}  // namespace
}  // namespace obj::s3::s3_formats_test
