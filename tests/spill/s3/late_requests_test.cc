// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/late_requests_test.cc -- requests that a server executes long after they timed
// out, damaged keys, and several daemons on one bucket.
//
// Method: a bucket in memory that can hold a request back, and a clock that the test moves.
#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "spill/s3/s3_spill.hh"
#include "tests/spill/s3/support/scripted_server.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3::late_requests_test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kLargeBytes = uint64_t{1} << 20;

class MemoryBucket {
 public:
  struct Key {
    std::string bytes;
    int64_t modified_s = 0;
  };

  // The next request of this method with `part` in its URL times out, and waits for deliver().
  void delay_next(const std::string& method, const std::string& part) { delayed_ = {method, part}; }
  void deliver() { std::exchange(late_, nullptr)(); }

  Result<HttpAnswer> serve(const HttpRequest& request) {
    const std::string name = request.url.substr(request.url.rfind('/') + 1);
    std::string body;
    for (const auto part : request.body) {
      body.append(reinterpret_cast<const char*>(part.data()), part.size());
    }
    auto execute = [this, name, body, method = request.method] {
      if (method == "PUT") keys[name] = {body, date_s};
      if (method == "DELETE") keys.erase(name);
    };
    if (request.method == delayed_.first && request.url.contains(delayed_.second)) {
      delayed_ = {};
      late_ = execute;
      return std::unexpected(Error{ErrorCode::kTimeout});
    }
    execute();
    auto answer = ScriptedServer::success(request);
    if (request.url.contains("list-type=2")) answer->text = listing(request.url.contains("lock-"));
    if (request.method == "GET" && keys.contains(name)) {
      answer = ScriptedServer::answer(200, keys[name].bytes);
      answer->etag = "e";
    }
    answer->date_s = date_s;
    return answer;
  }

  std::map<std::string, Key> keys;
  int64_t date_s = 1'800'000'000;

 private:
  std::string listing(bool only_locks) const {
    std::string text = "<ListBucketResult><IsTruncated>false</IsTruncated>";
    for (const auto& [name, key] : keys) {
      if (only_locks && !name.contains("lock-")) continue;
      std::tm time{};
      std::array<char, 32> modified{};
      std::strftime(modified.data(), modified.size(), "%FT%TZ", ::gmtime_r(&key.modified_s, &time));
      text += "<Contents><Key>" + name + "</Key><Size>" + std::to_string(key.bytes.size()) +
              "</Size><LastModified>" + modified.data() + "</LastModified></Contents>";
    }
    return text + "</ListBucketResult>";
  }

  std::pair<std::string, std::string> delayed_;
  std::function<void()> late_;
};

class Daemon {
 public:
  explicit Daemon(MemoryBucket& bucket, uint64_t identity = 0) : bucket_(&bucket) {
    ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
    ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    S3SpillOptions options;
    options.url = "s3://bucket";
    options.owner = 7;
    options.identity = identity;
    auto server = std::make_unique<ScriptedServer>([this](const HttpRequest& request) {
      return bucket_ != nullptr ? bucket_->serve(request) : ScriptedServer::success(request);
    });
    spill_ = S3Spill::open(options, std::move(server)).value();
    spill_->set_completions(probe);
    probe.found = spill_->take_found();
    let_pass(1);
  }
  ~Daemon() { spill_->close(monotonic_ns() + 10 * kSecondNs); }
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  S3Spill* operator->() { return spill_.get(); }
  // No request reaches the bucket any more.
  void kill() { bucket_ = nullptr; }
  void let_pass(uint64_t seconds) {
    for (uint64_t turn = 0; turn < 20 * seconds; turn++) {
      spill_->step(now_ns_ += kSecondNs / 20);
      spill_->sources()[0]->progress(64);
    }
  }
  // Objects 0 to count - 1, in one pack if they are small.
  std::vector<Result<SpillPlace>> write(uint64_t count, uint64_t payload_bytes) {
    std::vector<WriteOrder> orders;
    for (uint64_t i = 0; i < count; i++) orders.push_back(probe.write_order(i, payload_bytes));
    spill_->write(orders);
    let_pass(3);
    std::vector<Result<SpillPlace>> places;
    for (const WriteOrder& order : orders) places.push_back(*probe.written(order.cookie));
    return places;
  }
  void remove(const Result<SpillPlace>& place) {
    spill_->remove(place.value());
    spill_->sync_removals();
    let_pass(3);
    EXPECT_TRUE(spill_->are_removals_synced());
  }
  std::set<uint64_t> found() const {
    std::set<uint64_t> numbers;
    for (const FoundRecord& each : probe.found) numbers.insert(number_of(each.copy.id));
    return numbers;
  }

  TierProbe probe;

 private:
  MemoryBucket* bucket_;
  std::unique_ptr<S3Spill> spill_;
  uint64_t now_ns_ = monotonic_ns();
};

TEST(LateRequests, an_upload_does_not_bring_back_a_removed_key) {
  for (const uint64_t payload_bytes : {uint64_t{100}, kLargeBytes}) {
    MemoryBucket bucket;
    {
      Daemon first(bucket);
      bucket.delay_next("PUT", "");
      first.remove(first.write(1, payload_bytes)[0]);
    }
    EXPECT_TRUE(Daemon(bucket).found().empty());
    bucket.deliver();
    EXPECT_TRUE(Daemon(bucket).found().empty()) << payload_bytes;
    EXPECT_EQ(bucket.keys.size(), 1U) << "the mark";
    bucket.date_s += 16 * 60;
    EXPECT_TRUE(Daemon(bucket).found().empty());
    EXPECT_TRUE(bucket.keys.empty());
  }
}

TEST(LateRequests, old_marks_do_not_replace_newer_ones) {
  MemoryBucket bucket;
  {
    Daemon first(bucket);
    const auto places = first.write(3, 100);
    bucket.delay_next("PUT", ".gone");
    first.remove(places[0]);
    first.remove(places[1]);
  }
  bucket.deliver();
  Daemon second(bucket);
  ASSERT_EQ(second.found(), std::set<uint64_t>{2});
  second.remove(second.probe.found[0].place);
  EXPECT_TRUE(bucket.keys.empty());
}

TEST(LateRequests, marks_of_the_previous_daemon_do_not_replace_newer_ones) {
  MemoryBucket bucket;
  Daemon first(bucket);
  const auto places = first.write(3, 100);
  bucket.delay_next("PUT", ".gone");
  first.remove(places[0]);
  first.kill();
  Daemon(bucket).remove(places[1]);
  bucket.deliver();
  EXPECT_EQ(Daemon(bucket).found(), std::set<uint64_t>{2});
}

TEST(LateRequests, a_delete_of_the_previous_daemon_does_not_hit_a_new_key) {
  MemoryBucket bucket;
  {
    Daemon first(bucket, 1);
    bucket.delay_next("DELETE", ".pack");
    first.remove(first.write(1, 100)[0]);
  }
  EXPECT_TRUE(Daemon(bucket, 1).write(1, 100)[0].has_value());
  bucket.deliver();
  EXPECT_EQ(Daemon(bucket, 1).found(), std::set<uint64_t>{0});
}

TEST(DamagedKeys, a_pack_is_not_served_and_the_bucket_is_not_open_until_they_can_be_read) {
  for (const char* const end : {".pack", ".gone"}) {
    MemoryBucket bucket;
    {
      Daemon first(bucket);
      first.remove(first.write(2, 100)[0]);
    }
    const auto flip = [&] {
      for (auto& [name, key] : bucket.keys) {
        if (name.ends_with(end)) key.bytes[20] ^= 1;
      }
    };
    flip();
    {
      Daemon second(bucket);
      EXPECT_TRUE(second.found().empty()) << end;
      EXPECT_FALSE(second->are_all_open()) << end;
    }
    flip();
    Daemon third(bucket);
    EXPECT_EQ(third.found(), std::set<uint64_t>{1}) << end;
    EXPECT_TRUE(third->are_all_open());
  }
}

TEST(BucketLock, a_second_daemon_leaves_the_keys_alone_until_the_first_has_ended) {
  MemoryBucket bucket;
  Daemon first(bucket, 1);
  ASSERT_TRUE(first.write(1, 100)[0].has_value());
  Daemon second(bucket, 2);
  for (int round = 0; round < 10; round++) {
    bucket.date_s += 30;
    first.let_pass(30);
    second.let_pass(30);
  }
  EXPECT_TRUE(second.found().empty());
  EXPECT_FALSE(second->are_all_open());
  EXPECT_FALSE(second.write(1, 100)[0].has_value());
  EXPECT_TRUE(second->status().directories[0].failure.contains("another objd with this node_id"));
  EXPECT_TRUE(first->status().directories[0].is_working);

  first.kill();
  bucket.date_s += 90;
  second.let_pass(60);
  EXPECT_EQ(second.found(), std::set<uint64_t>{0});
  EXPECT_TRUE(second.write(1, 100)[0].has_value());
  EXPECT_EQ(bucket.keys.size(), 3U) << "two packs and one lock";
}

TEST(BucketLock, a_restart_and_a_successor_after_a_clean_stop_need_not_wait) {
  MemoryBucket bucket;
  Daemon killed(bucket, 1);
  killed.kill();
  ASSERT_EQ(bucket.keys.size(), 1U);
  EXPECT_TRUE(Daemon(bucket, 1)->are_all_open());
  EXPECT_TRUE(bucket.keys.empty());
  EXPECT_TRUE(Daemon(bucket, 2)->are_all_open());
}

TEST(BucketLock, a_daemon_that_was_paused_and_replaced_changes_nothing) {
  MemoryBucket bucket;
  Daemon paused(bucket, 1);
  const auto places = paused.write(1, 100);
  bucket.date_s += 100;
  Daemon successor(bucket, 2);
  paused.let_pass(30);
  const size_t keys = bucket.keys.size();
  paused->remove(*places[0]);
  EXPECT_FALSE(paused.write(1, 100)[0].has_value());
  EXPECT_EQ(bucket.keys.size(), keys);
  paused.kill();
  paused.let_pass(30);
}

}  // namespace
}  // namespace obj::s3::late_requests_test
