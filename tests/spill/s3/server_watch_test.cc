// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/server_watch_test.cc -- a bucket whose server takes requests and is silent.
//
// Method: the tier over a server whose answers the test makes up, or over a real socket that nobody
// writes to; and a clock that the test moves.
#include "spill/s3/s3_client.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include "base/clock.hh"
#include "spill/s3/curl_transport.hh"
#include "spill/s3/s3_spill.hh"
#include "tests/spill/s3/support/faulty_server.hh"
#include "tests/spill/s3/support/scripted_server.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3::server_watch_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kSecondNs = 1'000'000'000;

class Silence : public testing::Test {
 protected:
  Silence() {
    ::setenv("AWS_ACCESS_KEY_ID", "key", 1);
    ::setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    options_.url = "s3://bucket";
    options_.owner = 7;
  }
  void TearDown() override { EXPECT_TRUE(spill_->close(monotonic_ns() + 10 * kSecondNs)); }

  // Nothing: this request is left without an answer.
  std::optional<Result<HttpAnswer>> answer(const HttpRequest& request) const {
    if (is_silent_ || (is_completing_slowly_ && request.url.contains("uploadId="))) return {};
    return ScriptedServer::success(request);
  }
  void open() {
    auto server = std::make_unique<ScriptedServer>(
        [this](const HttpRequest& request) { return answer(request); });
    server_ = server.get();
    auto opened = S3Spill::open(options_, std::move(server));
    ASSERT_TRUE(opened.has_value()) << opened.error();
    spill_ = std::move(*opened);
    spill_->set_completions(probe_);
  }
  void let_pass(uint64_t ns) {
    for (const uint64_t until_ns = now_ns_ + ns; now_ns_ < until_ns; now_ns_ += 50'000'000) {
      for (int turn = 0; turn < 8; turn++) {
        spill_->step(now_ns_);
        spill_->sources()[0]->progress(64);
      }
    }
  }
  SpillCookie write(uint64_t payload_bytes) {
    const WriteOrder order = probe_.write_order(++last_number_, payload_bytes);
    spill_->write({&order, 1});
    return order.cookie;
  }
  SpillCookie restore(uint64_t payload_bytes) {
    const RestoreOrder order = probe_.restore_order(1, payload_bytes, kPlace);
    spill_->restore({&order, 1});
    return order.cookie;
  }

  // Of another node.
  static constexpr SpillPlace kPlace{
      .store = 0, .segment = uint64_t{8} << 32 | 1, .offset = 0, .size = 2 * kMiB + 96};

  S3SpillOptions options_;
  bool is_silent_ = false;
  bool is_completing_slowly_ = false;
  ScriptedServer* server_ = nullptr;
  std::unique_ptr<S3Spill> spill_;
  TierProbe probe_;
  uint64_t now_ns_ = monotonic_ns();
  uint64_t last_number_ = 0;
};

TEST_F(Silence, gives_back_the_memory_of_all_that_was_asked_for) {
  open();
  is_silent_ = true;
  const SpillCookie writes[]{write(100), write(2 * kMiB), write(30 * kMiB)};
  const SpillCookie read = restore(2 * kMiB);
  let_pass(8 * kSecondNs);
  EXPECT_EQ(probe_.under_way(), 4U);
  EXPECT_TRUE(spill_->is_answering(kPlace));
  let_pass(4 * kSecondNs);
  EXPECT_EQ(probe_.under_way(), 0U);
  for (const SpillCookie each : writes) {
    EXPECT_EQ(probe_.written(each)->error().code, ErrorCode::kTimeout);
  }
  EXPECT_EQ(probe_.restored(read)->error().code, ErrorCode::kTimeout);
  EXPECT_FALSE(spill_->is_answering(kPlace));
  EXPECT_EQ(spill_->room_bytes(), 0U);
  const SpillCookie late = write(100);
  let_pass(kSecondNs);
  EXPECT_EQ(probe_.written(late)->error().code, ErrorCode::kTimeout);
}

// As the reactor sleeps: until something is due, for no event comes.
TEST_F(Silence, leaves_nothing_behind_that_only_an_event_would_end) {
  open();
  is_silent_ = true;
  for (int i = 0; i < 100; i++) {
    write(kMiB);
    restore(kMiB * 2);
  }
  const uint64_t begin_ns = now_ns_;
  while (probe_.under_way() > 0 && now_ns_ < begin_ns + 60 * kSecondNs) {
    if (!spill_->step(now_ns_)) now_ns_ = std::max(now_ns_, spill_->due_ns());
  }
  EXPECT_EQ(probe_.under_way(), 0U);
  EXPECT_LE(now_ns_, begin_ns + 12 * kSecondNs);
}

TEST_F(Silence, ends_when_a_small_question_is_answered) {
  open();
  is_silent_ = true;
  write(100);
  let_pass(60 * kSecondNs);
  EXPECT_LE(server_->waiting(), 1U) << "the question";
  EXPECT_LE(server_->asked("GET"), 10) << "seldom";
  is_silent_ = false;
  let_pass(11 * kSecondNs);
  EXPECT_TRUE(spill_->is_answering(kPlace));
  EXPECT_GT(spill_->room_bytes(), 0U);
  const SpillCookie next = write(100);
  let_pass(kSecondNs);
  EXPECT_TRUE(probe_.written(next)->has_value());
}

TEST_F(Silence, is_none_while_the_server_works_long_on_one_request) {
  open();
  is_completing_slowly_ = true;
  const SpillCookie cookie = write(30 * kMiB);
  let_pass(120 * kSecondNs);
  EXPECT_TRUE(spill_->is_answering(kPlace));
  EXPECT_EQ(probe_.written(cookie), nullptr);
  is_completing_slowly_ = false;
  let_pass(kSecondNs);
  EXPECT_TRUE(probe_.written(cookie)->has_value());
}

TEST_F(Silence, of_a_socket_is_noticed) {
  FaultyServer server({""});
  options_.url = server.url();
  auto opened = S3Spill::open_later(options_, "", std::move(*CurlTransport::create("")));
  ASSERT_TRUE(opened.has_value()) << opened.error();
  spill_ = std::move(*opened);
  spill_->set_completions(probe_);
  const SpillCookie read = restore(2 * kMiB);
  let_pass(15 * kSecondNs);
  ASSERT_NE(probe_.restored(read), nullptr);
  EXPECT_EQ(probe_.restored(read)->error().code, ErrorCode::kTimeout);
  EXPECT_FALSE(spill_->is_answering(kPlace));
}

}  // namespace
}  // namespace obj::s3::server_watch_test
