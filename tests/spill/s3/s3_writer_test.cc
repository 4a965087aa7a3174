// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/s3_writer_test.cc -- writes that fail: what is asked of the server then, and when.
//
// Method: a server whose answers the test makes up, and a clock that it moves.
#include "spill/s3/s3_writer.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "tests/spill/s3/support/scripted_server.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3::s3_writer_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kSecondNs = 1'000'000'000;

class Writes : public testing::Test {
 protected:
  Writes() { writer_.set_completions(probe_); }
  void TearDown() override {
    remover_.cancel_waiting();
    client_.cancel_all();
    while (!writer_.is_idle() || !client_.is_idle()) turn();
  }

  void turn() {
    writer_.step(now_ns_);
    remover_.step(now_ns_);
    client_.step(now_ns_);
    server_.progress(64);
  }
  void let_pass(uint64_t ns) {
    for (const uint64_t until_ns = now_ns_ + ns; now_ns_ < until_ns; now_ns_ += kStepNs) turn();
  }
  void write(uint32_t count, uint64_t payload_bytes) {
    for (uint32_t i = 0; i < count; i++) {
      const WriteOrder order = probe_.write_order(++last_number_, payload_bytes);
      last_cookie_ = order.cookie;
      writer_.write({&order, 1});
    }
  }
  void write_to_its_end(uint32_t count, uint64_t payload_bytes) {
    write(count, payload_bytes);
    for (int i = 0; i < 100'000 && probe_.under_way() > 0; i++) let_pass(kStepNs);
    EXPECT_EQ(probe_.under_way(), 0U);
  }
  bool is_written() const { return probe_.written(last_cookie_)->has_value(); }

  static constexpr uint64_t kStepNs = 10'000'000;
  ScriptedServer::Script answers_ = ScriptedServer::success;
  ScriptedServer server_{[this](const HttpRequest& request) { return answers_(request); }};
  S3Client client_{*parse_store("s3://bucket"), {"key", "secret", ""}, {}, server_, {}};
  S3Remover remover_{client_, [](SegmentNumber) { return false; }};
  StoredKeys keys_;
  S3Writer writer_{client_, keys_, remover_, 7, {}};
  TierProbe probe_;
  uint64_t now_ns_ = kSecondNs;
  uint64_t last_number_ = 0;
  SpillCookie last_cookie_ = 0;
};

// The reactor slept while the answer was under way.
TEST_F(Writes, that_fail_make_others_wait_from_then_on) {
  answers_ = [](const HttpRequest&) { return ScriptedServer::refusal(403, "AccessDenied"); };
  write(1, 100);
  turn();
  now_ns_ += 3600 * kSecondNs;
  writer_.step(now_ns_);
  EXPECT_FALSE(writer_.is_working());
  writer_.step(now_ns_ + 2 * kSecondNs);
  EXPECT_TRUE(writer_.is_working());
}

TEST_F(Writes, that_are_refused_leave_nothing_to_remove) {
  answers_ = [](const HttpRequest&) { return ScriptedServer::refusal(403, "ExpiredToken"); };
  write_to_its_end(100, 2 * kMiB);
  EXPECT_FALSE(is_written());
  let_pass(60 * kSecondNs);
  EXPECT_EQ(server_.asked("DELETE"), 0);
  EXPECT_TRUE(remover_.is_idle());
}

TEST_F(Writes, that_may_have_come_after_all_are_removed) {
  answers_ = [](const HttpRequest& request) {
    return ScriptedServer::answer(request.method == "PUT" ? 500 : 204);
  };
  write_to_its_end(1, 100);
  EXPECT_FALSE(is_written());
  let_pass(kSecondNs);
  EXPECT_EQ(server_.asked("DELETE", ".pack"), 1);
}

TEST_F(Writes, are_not_durable_after_a_200_without_the_result) {
  for (const char* const call : {".pack", "uploads=", "partNumber=2", ".obj3?uploadId="}) {
    answers_ = [&](const HttpRequest& request) {
      const bool is_hit = request.method != "DELETE" && request.url.contains(call);
      return is_hit ? ScriptedServer::answer(200, " \n") : ScriptedServer::success(request);
    };
    write_to_its_end(1, call == std::string_view(".pack") ? 100 : 9 * kMiB);
    EXPECT_FALSE(is_written()) << call;
  }
}

TEST_F(Writes, are_completed_again_after_a_cut_off_result) {
  answers_ = [this](const HttpRequest& request) {
    const bool is_first = request.method == "POST" && server_.asked("POST", "uploadId=") == 1;
    return is_first ? ScriptedServer::answer(200, "<Error><Code>Inter")
                    : ScriptedServer::success(request);
  };
  write_to_its_end(1, 9 * kMiB);
  EXPECT_TRUE(is_written());
  EXPECT_EQ(server_.asked("POST", "uploadId="), 2);
}

TEST_F(Writes, end_with_the_first_part_that_fails) {
  answers_ = [](const HttpRequest& request) -> std::optional<Result<HttpAnswer>> {
    if (request.method == "POST") return ScriptedServer::success(request);
    if (request.url.contains("partNumber=2")) return ScriptedServer::refusal(403, "ExpiredToken");
    return std::nullopt;
  };
  write(1, 30 * kMiB);
  let_pass(kSecondNs);
  EXPECT_EQ(probe_.under_way(), 0U);
  EXPECT_EQ(server_.asked("DELETE", "uploadId=u"), 1);
}

// The first answer is lost; then the server knows the upload no more.
TEST_F(Writes, that_were_completed_unheard_are_good_if_their_key_is_there) {
  for (const bool is_there : {true, false}) {
    std::vector<std::byte> front;
    answers_ = [&](const HttpRequest& request) -> Result<HttpAnswer> {
      if (request.url.contains("partNumber=1")) {
        front.assign(request.body[0].begin(), request.body[0].end());
      }
      if (request.method == "POST" && request.url.contains("uploadId=")) {
        if (server_.asked("POST", request.url) % 2 == 1) {
          return std::unexpected(Error{ErrorCode::kDisconnected});
        }
        return ScriptedServer::refusal(404, "NoSuchUpload");
      }
      if (request.method == "GET" && is_there) {
        std::ranges::copy(front, request.into[0].begin());
        auto found = ScriptedServer::answer(206);
        found->into_bytes = front.size();
        found->content_range = "bytes 0-223/31457504";
        return found;
      }
      return ScriptedServer::success(request);
    };
    write_to_its_end(1, 30 * kMiB);
    EXPECT_EQ(is_written(), is_there);
    let_pass(kSecondNs);
    EXPECT_EQ(server_.asked("DELETE") == 0, is_there);
  }
}

// The first try may be carried out after the second one, and after the key was deleted.
TEST_F(Writes, that_may_come_twice_are_removed_twice) {
  answers_ = [this](const HttpRequest& request) -> Result<HttpAnswer> {
    if (server_.asked("PUT") == 1) return std::unexpected(Error{ErrorCode::kTimeout});
    return ScriptedServer::success(request);
  };
  write_to_its_end(1, 100);
  ASSERT_TRUE(is_written());
  const SegmentNumber number = (*probe_.written(last_cookie_))->segment;
  remover_.remove_key(keys_.name_of(number));
  let_pass(kSecondNs);
  EXPECT_EQ(server_.asked("DELETE", ".pack"), 1);
  EXPECT_EQ(server_.asked("DELETE", "-ffffffff.gone"), 0);
  EXPECT_TRUE(remover_.is_idle()) << "the end does not wait for this";
  let_pass(16 * 60 * kSecondNs);
  EXPECT_EQ(server_.asked("DELETE", "-ffffffff.gone"), 1);
  EXPECT_EQ(server_.asked("DELETE", ".pack"), 2);
  let_pass(16 * 60 * kSecondNs);
  EXPECT_EQ(server_.asked("DELETE", ".pack"), 2);
}

TEST_F(Writes, follow_one_that_tries_whether_the_bucket_works_again) {
  answers_ = [](const HttpRequest&) { return ScriptedServer::refusal(403, "ExpiredToken"); };
  write_to_its_end(100, 2 * kMiB);
  const int64_t before = server_.asked("PUT");
  write_to_its_end(100, 2 * kMiB);
  EXPECT_FALSE(is_written());
  EXPECT_EQ(server_.asked("PUT"), before + 1);

  answers_ = ScriptedServer::success;
  write_to_its_end(100, 2 * kMiB);
  EXPECT_TRUE(is_written());
  EXPECT_EQ(keys_.size(), 100U);
}

}  // namespace
}  // namespace obj::s3::s3_writer_test
