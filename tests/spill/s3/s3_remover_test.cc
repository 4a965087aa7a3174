// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/s3_remover_test.cc -- removals that a server refuses, or that come too early.
//
// Method: a server whose answers the test makes up, and a clock that it moves.
#include "spill/s3/s3_remover.hh"

#include <gtest/gtest.h>

#include "tests/spill/s3/support/scripted_server.hh"

namespace obj::s3::s3_remover_test {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;

class Removals : public testing::Test {
 protected:
  void TearDown() override {
    remover_.cancel_waiting();
    client_.cancel_all();
    client_.step(now_ns_);
  }

  void let_pass(uint64_t ns) {
    for (const uint64_t until_ns = now_ns_ + ns; now_ns_ < until_ns; now_ns_ += 10'000'000) {
      remover_.step(now_ns_);
      client_.step(now_ns_);
      server_.progress(64);
    }
  }

  bool refuses_ = false;
  uint32_t page_status_ = 0;  // 0: no gateway answers
  ScriptedServer server_{[this](const HttpRequest& request) {
    if (page_status_ != 0) return ScriptedServer::answer(page_status_, "<html>Gateway</html>");
    return refuses_ ? ScriptedServer::refusal(403, "ExpiredToken")
                    : ScriptedServer::success(request);
  }};
  S3Client client_{*parse_store("s3://bucket"), {"key", "secret", ""}, {}, server_, {}};
  S3Remover remover_{client_, [](SegmentNumber) { return false; }};
  uint64_t now_ns_ = kSecondNs;
};

TEST_F(Removals, pause_together_after_a_refusal) {
  refuses_ = true;
  for (uint32_t i = 1; i <= 1000; i++) remover_.remove_key({KeyKind::kAlone, i, {}});
  let_pass(9 * kSecondNs);
  EXPECT_LE(server_.asked("DELETE"), 8);
  let_pass(30 * kSecondNs);
  EXPECT_LE(server_.asked("DELETE"), 4 * 8);

  refuses_ = false;
  let_pass(20 * kSecondNs);
  EXPECT_TRUE(remover_.is_idle());
}

TEST_F(Removals, are_not_done_when_a_gateway_answers) {
  for (const uint32_t status : {200U, 404U}) {
    page_status_ = status;
    remover_.remove_key({KeyKind::kAlone, 1, {}});
    let_pass(30 * kSecondNs);
    EXPECT_FALSE(remover_.is_idle()) << status;
    page_status_ = 0;
    let_pass(30 * kSecondNs);
    EXPECT_TRUE(remover_.is_idle());
  }
}

TEST_F(Removals, are_given_up_at_the_end_when_they_are_refused) {
  refuses_ = true;
  for (uint32_t i = 1; i <= 10; i++) remover_.remove_key({KeyKind::kAlone, i, {}});
  remover_.hurry();
  let_pass(kSecondNs);
  EXPECT_TRUE(remover_.is_idle());
  EXPECT_EQ(server_.asked("DELETE"), 10);
}

TEST_F(Removals, send_their_marks_at_once_for_a_sync) {
  remover_.sync();
  EXPECT_TRUE(remover_.is_synced());
  let_pass(kSecondNs);
  remover_.mark_gone(1, "a");
  remover_.remove_key({KeyKind::kAlone, 2, {}});
  remover_.sync();
  EXPECT_FALSE(remover_.is_synced());
  let_pass(30'000'000);
  EXPECT_TRUE(remover_.is_synced());
  EXPECT_EQ(server_.asked("PUT"), 1);
  EXPECT_EQ(server_.asked("DELETE"), 1);
}

TEST_F(Removals, are_not_synced_by_older_marks_that_were_under_way) {
  remover_.mark_gone(1, "a");
  remover_.step(now_ns_);
  client_.step(now_ns_);
  ASSERT_EQ(server_.waiting(), 1U);
  remover_.mark_gone(1, "ab");
  remover_.sync();
  server_.progress(64);
  EXPECT_FALSE(remover_.is_synced());
  let_pass(30'000'000);
  EXPECT_TRUE(remover_.is_synced());
  EXPECT_EQ(server_.asked("PUT"), 2);
}

TEST_F(Removals, are_not_synced_while_the_server_refuses) {
  refuses_ = true;
  remover_.mark_gone(1, "a");
  remover_.sync();
  let_pass(15 * kSecondNs);
  EXPECT_FALSE(remover_.is_synced());
  refuses_ = false;
  let_pass(15 * kSecondNs);
  EXPECT_TRUE(remover_.is_synced());
}

}  // namespace
}  // namespace obj::s3::s3_remover_test
