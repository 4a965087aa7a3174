// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/s3_spill_test.cc -- one bucket as a tier, in memory: when it takes writes.
#include "spill/s3/s3_spill.hh"

#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <utility>

#include "base/clock.hh"
#include "spill/s3/key_name.hh"
#include "tests/spill/s3/support/scripted_server.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3 {
namespace {

// A bucket with one record, of node 7, that forgets what it is given, or refuses it; or refuses
// everything.
class ForgetfulBucket : public HttpTransport {
 public:
  explicit ForgetfulBucket(const bool& refuses_puts, const bool& refuses_all = kNever)
      : refuses_puts_(refuses_puts), refuses_all_(refuses_all) {}

  void start(const HttpRequest& request, uint64_t cookie) override {
    HttpAnswer answer;
    answer.status = 200;
    answer.etag = "e";
    if (request.url.contains("list-type=2")) {
      answer.text = "<ListBucketResult><IsTruncated>false</IsTruncated>" + listed(request.url) +
                    "</ListBucketResult>";
    }
    if (request.url.contains("uploads")) {
      answer.text = "<ListMultipartUploadsResult></ListMultipartUploadsResult>";
    }
    if ((request.method == "PUT" && refuses_puts_) || refuses_all_) {
      answer.status = 403;
      answer.text = "<Error><Code>AccessDenied</Code></Error>";
    }
    answers_.emplace_back(cookie, std::move(answer));
  }
  void cancel(uint64_t cookie) override {
    std::erase_if(answers_, [&](const auto& each) { return each.first == cookie; });
  }
  uint64_t bytes_moved() const override { return 0; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }

  int fd() const override { return -1; }
  uint32_t progress(uint32_t) override {
    if (answers_.empty()) return 0;
    const auto [cookie, answer] = std::move(answers_.front());
    answers_.pop_front();
    completions_->on_http_done(cookie, answer);
    return 1;
  }
  bool arm() override { return answers_.empty(); }

 private:
  static constexpr bool kNever = false;

  static std::string listed(const std::string& url) {
    if (!url.contains(owner_prefix(7))) return "";
    const KeyName name{KeyKind::kLarge, uint64_t{7} << 32 | 1, copy_of(3, 5000)};
    return "<Contents><Key>" + to_text(name) + "</Key><Size>5224</Size></Contents>";
  }

  const bool& refuses_puts_;
  const bool& refuses_all_;
  std::deque<std::pair<uint64_t, HttpAnswer>> answers_;
  HttpCompletions* completions_ = nullptr;
};

TEST(S3Spill, has_room_again_a_while_after_a_failed_write) {
  ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
  ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
  bool refuses_puts = true;
  S3SpillOptions options;
  options.url = "s3://bucket";
  const auto opened = S3Spill::open(options, std::make_unique<ForgetfulBucket>(refuses_puts));
  ASSERT_TRUE(opened.has_value()) << opened.error();
  S3Spill& spill = **opened;
  TierProbe probe;
  spill.set_completions(probe);
  uint64_t now_ns = monotonic_ns();
  const auto write = [&](uint64_t number) {
    const WriteOrder order = probe.write_order(number, 5000);
    spill.write({&order, 1});
    while (probe.under_way() > 0) {
      spill.step(now_ns += 1000);
      spill.sources()[0]->progress(1);
    }
    return probe.written(order.cookie)->has_value();
  };

  EXPECT_FALSE(write(1));
  spill.step(now_ns += 1000);
  EXPECT_EQ(spill.room_bytes(), 0U);
  EXPECT_FALSE(spill.status().directories[0].is_working);

  spill.step(now_ns += 2'000'000'000);
  EXPECT_GT(spill.room_bytes(), 0U);
  refuses_puts = false;
  EXPECT_TRUE(write(2));
  EXPECT_EQ(spill.status().directories[0].failure, "");
  spill.close(monotonic_ns() + 10'000'000'000);
}

// A request of the life before may come late, for a key that is deleted and so not listed.
TEST(S3Spill, numbers_keys_anew_after_a_restart_on_an_empty_bucket) {
  ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
  ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
  S3SpillOptions options;
  options.url = "s3://bucket";
  const auto number_at = [&](int64_t date_s) {
    const auto opened =
        S3Spill::open(options, std::make_unique<ScriptedServer>([&](const HttpRequest& request) {
                        auto answer = ScriptedServer::success(request);
                        answer->date_s = date_s;
                        return answer;
                      }));
    EXPECT_TRUE(opened.has_value());
    TierProbe probe;
    (*opened)->set_completions(probe);
    const WriteOrder order = probe.write_order(1, 100);
    (*opened)->write({&order, 1});
    EXPECT_TRUE((*opened)->close(monotonic_ns() + 10'000'000'000));
    return (*probe.written(order.cookie))->segment;
  };
  EXPECT_GE(number_at(1'800'000'100), number_at(1'800'000'000) + 100'000);
}

// The node was started while the bucket was away, and has disks.
TEST(S3Spill, a_bucket_that_comes_late_is_taken_in) {
  ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
  ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
  bool refuses_puts = false;
  bool is_away = true;
  S3SpillOptions options;
  options.url = "s3://bucket";
  options.owner = 7;
  const auto make_bucket = [&] { return std::make_unique<ForgetfulBucket>(refuses_puts, is_away); };
  const auto refused = S3Spill::open(options, make_bucket());
  ASSERT_FALSE(refused.has_value());
  const auto opened = S3Spill::open_later(options, refused.error(), make_bucket());
  ASSERT_TRUE(opened.has_value()) << opened.error();
  S3Spill& spill = **opened;
  TierProbe probe;
  spill.set_completions(probe);
  EXPECT_EQ(spill.status().directories[0].failure, refused.error());

  uint64_t now_ns = monotonic_ns();
  const auto go_on = [&](uint64_t ms) {
    for (uint64_t i = 0; i < ms; i++) {
      spill.step(now_ns += 1'000'000);
      while (spill.sources()[0]->progress(1) > 0) spill.step(now_ns);
    }
  };
  go_on(5000);
  EXPECT_EQ(spill.room_bytes(), 0U);
  const WriteOrder early = probe.write_order(1, 5000);
  spill.write({&early, 1});
  go_on(1);
  EXPECT_FALSE(probe.written(early.cookie)->has_value());

  is_away = false;
  go_on(30'000);
  EXPECT_GT(spill.room_bytes(), 0U);
  EXPECT_TRUE(spill.status().directories[0].is_working);
  ASSERT_EQ(probe.found.size(), 1u);
  EXPECT_EQ(probe.found[0].copy, copy_of(3, 5000));
  EXPECT_TRUE(spill.close(monotonic_ns() + 10'000'000'000));
}

TEST(S3Spill, ends_at_once_while_the_bucket_is_away) {
  ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
  ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
  const bool is_away = true;
  S3SpillOptions options;
  options.url = "s3://bucket";
  const auto opened =
      S3Spill::open_later(options, "", std::make_unique<ForgetfulBucket>(is_away, is_away));
  ASSERT_TRUE(opened.has_value());
  TierProbe probe;
  (*opened)->set_completions(probe);
  (*opened)->step(monotonic_ns());  // the list was asked for
  EXPECT_TRUE((*opened)->close(monotonic_ns() + 10'000'000'000));
}

}  // namespace
}  // namespace obj::s3
