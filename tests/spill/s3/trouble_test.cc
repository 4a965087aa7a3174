// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/trouble_test.cc -- which failures are worth another try, and what people are told.
#include "spill/s3/trouble.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>

namespace obj::s3::trouble_test {
namespace {

Result<HttpAnswer> answer(uint32_t status, const std::string& code = "") {
  HttpAnswer answer;
  answer.status = status;
  if (!code.empty()) answer.text = "<Error><Code>" + code + "</Code></Error>";
  return answer;
}

// Of the answer to a read.
std::optional<Trouble> trouble_of(const Result<HttpAnswer>& answer) {
  return s3::trouble_of({.method = "GET", .key = "k", .range = ByteRange{0, 8}}, answer);
}

TEST(Trouble, is_none_after_a_success) {
  EXPECT_FALSE(s3::trouble_of({.method = "DELETE", .key = "k"}, answer(204)).has_value());
}

TEST(Trouble, is_absence_only_if_s3_says_so_of_this_key) {
  auto of_another_key = answer(404);
  of_another_key->text = "<Error><Code>NoSuchKey</Code><Key>other</Key></Error>";
  for (const auto& each : {answer(404), answer(416), answer(200, "NoSuchKey"),
                           answer(404, "NoSuchUpload"), of_another_key}) {
    EXPECT_EQ(trouble_of(each)->error.code, ErrorCode::kSystem) << each->text;
    EXPECT_TRUE(trouble_of(each)->may_pass) << each->text;
  }
  EXPECT_EQ(trouble_of(answer(404, "NotFound"))->error.code, ErrorCode::kSystem);
  EXPECT_EQ(s3::trouble_of({.method = "PUT", .key = "k"}, answer(404, "NoSuchKey"))->error.code,
            ErrorCode::kSystem);
}

TEST(Trouble, asks_for_new_keys_when_a_token_is_too_old) {
  for (const char* const code : {"ExpiredToken", "TokenRefreshRequired"}) {
    EXPECT_TRUE(trouble_of(answer(400, code))->is_about_keys) << code;
  }
}

TEST(Trouble, keeps_the_words_of_the_server_as_one_short_line) {
  auto refusal = answer(400);
  refusal->text = "<Error><Code>KMS.DisabledException</Code><Message>key\nis off</Message></Error>";
  EXPECT_EQ(trouble_of(refusal)->answer, "HTTP 400 KMS.DisabledException: key is off");
  EXPECT_LT(trouble_of(answer(400, std::string(100'000, 'x')))->answer.size(), 500U);
}

TEST(Trouble, that_may_pass_is_told_from_what_will_not) {
  for (const auto& passing :
       {answer(500), answer(503, "SlowDown"), answer(429), answer(400, "RequestTimeout"),
        answer(200, "InternalError"), answer(400, "BadDigest"), answer(307, "TemporaryRedirect"),
        answer(400, "KMS.ThrottlingException"), answer(409, "ConditionalRequestConflict"),
        answer(200), answer(400), answer(403),
        Result<HttpAnswer>(std::unexpected(Error{ErrorCode::kTimeout})),
        Result<HttpAnswer>(std::unexpected(Error{ErrorCode::kDisconnected}))}) {
    ASSERT_TRUE(trouble_of(passing).has_value());
    EXPECT_TRUE(trouble_of(passing)->may_pass);
  }
  for (const auto& lasting : {answer(403, "SignatureDoesNotMatch"), answer(404, "NoSuchBucket"),
                              answer(403, "RequestTimeTooSkewed"), answer(301, "PermanentRedirect"),
                              answer(400, "InvalidRequest"),
                              Result<HttpAnswer>(std::unexpected(Error{ErrorCode::kSystem}))}) {
    ASSERT_TRUE(trouble_of(lasting).has_value());
    EXPECT_FALSE(trouble_of(lasting)->may_pass);
  }
}

TEST(Trouble, leaves_no_doubt_where_the_server_refused_or_was_never_asked) {
  const auto failed = [](int system_errno) {
    return Result<HttpAnswer>(std::unexpected(Error{ErrorCode::kDisconnected, system_errno}));
  };
  for (const auto& doubtful : {answer(500), answer(200), answer(200, "InternalError"), failed(0)}) {
    EXPECT_TRUE(trouble_of(doubtful)->leaves_doubt);
  }
  for (const auto& clear :
       {answer(403, "ExpiredToken"), answer(301, "PermanentRedirect"), failed(ENOTCONN)}) {
    EXPECT_FALSE(trouble_of(clear)->leaves_doubt);
  }
}

TEST(Trouble, names_its_cause) {
  const auto told = [](uint32_t status, const char* code) {
    return std::string(trouble_of(answer(status, code))->error.where);
  };
  EXPECT_THAT(told(403, "InvalidAccessKeyId"), testing::HasSubstr("credentials"));
  EXPECT_THAT(told(404, "NoSuchBucket"), testing::HasSubstr("bucket"));
  EXPECT_THAT(told(403, "RequestTimeTooSkewed"), testing::HasSubstr("clock"));
  EXPECT_THAT(told(400, "XAmzContentSHA256Mismatch"), testing::HasSubstr("damaged"));
  EXPECT_EQ(trouble_of(answer(404, "NoSuchKey"))->error.code, ErrorCode::kNotFound);
  EXPECT_EQ(trouble_of(answer(507))->error.code, ErrorCode::kLimit);
}

TEST(RetryDelay, doubles_up_to_its_bound_and_is_spread) {
  const RetryOptions options{.tries_max = 9, .first_ns = 100, .most_ns = 1000};
  for (const uint64_t random : {uint64_t{0}, uint64_t{12345}, UINT64_MAX}) {
    uint64_t whole_ns = 100;
    for (uint32_t tries = 1; tries < 200; tries++) {
      const uint64_t delay_ns = retry_delay_ns(options, tries, random);
      EXPECT_GE(delay_ns, whole_ns / 2);
      EXPECT_LE(delay_ns, whole_ns);
      whole_ns = std::min<uint64_t>(1000, whole_ns * 2);
    }
  }
  EXPECT_NE(retry_delay_ns(options, 3, 1), retry_delay_ns(options, 3, 100));
}

}  // namespace
}  // namespace obj::s3::trouble_test
