// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/s3_client_test.cc -- requests over libcurl to a server that fails in many ways.
#include "spill/s3/s3_client.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <fstream>
#include <map>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "spill/s3/background_transport.hh"
#include "spill/s3/curl_transport.hh"
#include "spill/s3/s3_remover.hh"
#include "tests/base/fake_workers.hh"
#include "tests/spill/s3/support/faulty_server.hh"
#include "tests/spill/s3/support/scripted_server.hh"
#include "tests/temp_dir.hh"

namespace obj::s3 {
namespace {

const std::string kGood =
    FaultyServer::answer("206 Partial Content", "eight by", "Content-Range: bytes 0-7/9");

class Listener : public S3Listener {
 public:
  void on_s3_done(uint64_t, const Result<HttpAnswer>& answer) override {
    answers.push_back(answer);
  }
  std::vector<Result<HttpAnswer>> answers;
};

// One request for eight bytes, to its end.
class Asked {
 public:
  explicit Asked(const FaultyServer& server, uint64_t patience_ns = 20'000'000'000) {
    const auto transport = CurlTransport::create("");
    S3ClientOptions options;
    options.retry = {.tries_max = 3, .first_ns = 1'000'000, .most_ns = 2'000'000};
    options.patience_ns = patience_ns;
    S3Client client(*parse_store(server.url()), {"key", "secret", ""}, {}, **transport, options);
    Listener listener;
    client.post({.method = "GET", .key = "k", .range = ByteRange{0, 8}, .into = {bytes}}, listener,
                1);
    const uint64_t deadline_ns = monotonic_ns() + 60'000'000'000;
    while (listener.answers.empty() && monotonic_ns() < deadline_ns) {
      client.step(monotonic_ns());
      (*transport)->progress(64);
    }
    EXPECT_EQ(listener.answers.size(), 1U);
    EXPECT_TRUE(client.is_idle());
    if (!listener.answers.empty()) answer = listener.answers[0];
    if (!answer) description = client.describe(answer.error());
    bytes_moved = (*transport)->bytes_moved();
  }

  bool is_good() const { return answer && std::memcmp(bytes.data(), "eight by", 8) == 0; }

  std::array<std::byte, 8> bytes{};
  Result<HttpAnswer> answer;
  std::string description;
  uint64_t bytes_moved = 0;
};

// Keeps requests until it is told to answer.
class SlowServer : public HttpTransport {
 public:
  void start(const HttpRequest& request, uint64_t cookie) override {
    methods[request.method]++;
    waiting_.emplace_back(cookie, ScriptedServer::success(request));
  }
  void cancel(uint64_t cookie) override {
    std::erase_if(waiting_, [&](const auto& each) { return each.first == cookie; });
  }
  uint64_t bytes_moved() const override { return 0; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }
  int fd() const override { return -1; }
  bool arm() override { return true; }
  uint32_t progress(uint32_t) override {
    const auto now = std::exchange(waiting_, {});
    for (const auto& [cookie, answer] : now) completions_->on_http_done(cookie, answer);
    return static_cast<uint32_t>(now.size());
  }

  std::map<std::string, size_t> methods;  // how many requests came

 private:
  std::vector<std::pair<uint64_t, Result<HttpAnswer>>> waiting_;
  HttpCompletions* completions_ = nullptr;
};

TEST(S3Client, neither_reads_nor_removals_keep_writes_waiting) {
  SlowServer server;
  S3Client client(*parse_store("s3://bucket"), {"key", "secret", ""}, {}, server, {});
  S3Remover remover(client, [](SegmentNumber) { return false; });
  Listener listener;
  for (uint32_t i = 0; i < 1000; i++) {
    client.post({.method = "GET", .key = "k"}, listener, i);
    remover.remove_key({KeyKind::kPack, i + 1, {}});
  }
  remover.step(1);
  client.post({.method = "PUT", .key = "new", .text = "x"}, listener, 0);
  for (int turn = 0; turn < 4; turn++) {
    client.step(1);
    server.progress(64);
    remover.step(1);
  }
  EXPECT_EQ(server.methods["PUT"], 1U);
  EXPECT_GT(server.methods["DELETE"], 0U);
  EXPECT_GT(server.methods["GET"], 0U);
  remover.cancel_waiting();
  client.cancel_all();
  client.step(1);
  EXPECT_TRUE(client.is_idle() && remover.is_idle());
}

TEST(S3Client, tries_again_what_may_pass) {
  for (const std::string& fault :
       {FaultyServer::answer("500 Internal Server Error"),
        FaultyServer::answer("503 Slow Down", "<Error><Code>SlowDown</Code></Error>"),
        kGood.substr(0, kGood.size() - 3),  // a body that is cut off
        FaultyServer::answer("404 Not Found", "<html>no route</html>"),
        FaultyServer::answer("200 OK", "short"), FaultyServer::answer("200 OK", "8 others"),
        FaultyServer::answer("200 OK", "<html>a page longer than the range</html>"),
        FaultyServer::answer("206 Partial Content", "ight byt", "Content-Range: bytes 1-8/9"),
        FaultyServer::answer("206 Partial Content", "page", "Content-Range: bytes 0-3/4"),
        std::string("SSH-2.0-server\r\n"), kGood.substr(0, 20), std::string("HTTP/1.1 ")}) {
    FaultyServer server({fault, fault, kGood});
    const Asked asked(server);
    EXPECT_TRUE(asked.is_good()) << fault;
    EXPECT_EQ(server.asked(), 3U) << fault;
  }
}

// The reactor slept while the answer was under way.
TEST(S3Client, pauses_from_the_failure_on) {
  constexpr uint64_t kHourNs = 3'600'000'000'000;
  ScriptedServer server([](const HttpRequest&) { return ScriptedServer::answer(500); });
  S3Client client(*parse_store("s3://bucket"), {"key", "secret", ""}, {}, server, {});
  Listener listener;
  client.post({.method = "GET", .key = "k"}, listener, 0);
  client.step(1);
  server.progress(64);
  client.step(kHourNs);
  EXPECT_EQ(server.asked("GET"), 1);
  EXPECT_GT(client.due_ns(), kHourNs);
  client.step(client.due_ns());
  EXPECT_EQ(server.asked("GET"), 2);
  client.cancel_all();
  client.step(kHourNs);
}

TEST(S3Client, hears_a_server_whose_answer_never_ends) {
  FaultyServer server({kGood.substr(0, kGood.size() - 3)});
  const Asked asked(server);
  EXPECT_FALSE(asked.answer.has_value());
  EXPECT_GE(asked.bytes_moved, 3 * 5U);
}

TEST(S3Client, gives_up_after_its_tries) {
  FaultyServer server({FaultyServer::answer("500 Internal Server Error")});
  const Asked asked(server);
  ASSERT_FALSE(asked.answer.has_value());
  EXPECT_EQ(asked.answer.error().code, ErrorCode::kSystem);
  EXPECT_EQ(server.asked(), 3U);
}

TEST(S3Client, does_not_repeat_what_cannot_pass) {
  FaultyServer server(
      {FaultyServer::answer("403 Forbidden", "<Error><Code>SignatureDoesNotMatch</Code></Error>")});
  const Asked asked(server);
  ASSERT_FALSE(asked.answer.has_value());
  EXPECT_THAT(asked.answer.error().where, testing::HasSubstr("credentials"));
  EXPECT_EQ(server.asked(), 1U);
}

TEST(S3Client, describes_a_refusal_in_the_words_of_the_server) {
  FaultyServer server({FaultyServer::answer(
      "301 Moved", "<Error><Code>PermanentRedirect</Code><Message>Not here</Message></Error>",
      "X-Amz-Bucket-Region: eu-west-3")});
  EXPECT_THAT(Asked(server).description,
              testing::EndsWith("HTTP 301 PermanentRedirect (bucket region eu-west-3): Not here"));
}

TEST(S3Client, calls_a_key_damaged_that_stays_too_short) {
  FaultyServer server(
      {FaultyServer::answer("206 Partial Content", "eigh", "Content-Range: bytes 0-3/4")});
  const Asked asked(server);
  ASSERT_FALSE(asked.answer.has_value());
  EXPECT_EQ(asked.answer.error().code, ErrorCode::kInvalid);
}

TEST(S3Client, notices_a_versioned_bucket) {
  for (const auto& [header, is_versioned] :
       {std::pair("x-amz-delete-marker: true", true), std::pair("x-amz-version-id: 3HL4", true),
        std::pair("x-amz-version-id: null", false)}) {
    FaultyServer server(
        {FaultyServer::answer("206 Partial Content", "eight by",
                              std::string("Content-Range: bytes 0-7/9\r\n") + header)});
    EXPECT_EQ(Asked(server).answer.value().is_versioned, is_versioned) << header;
  }
}

TEST(S3Client, sends_md5_once_the_bucket_has_demanded_it) {
  ScriptedServer server([](const HttpRequest& request) {
    // The MD5 of "abc" in RFC 1321.
    if (std::ranges::count(request.headers, "content-md5: kAFQmDzST7DWlj99KOF/cg==") == 1) {
      return ScriptedServer::success(request);
    }
    return ScriptedServer::answer(400,
                                  "<Error><Code>InvalidRequest</Code>"
                                  "<Message>Object Lock needs Content-MD5</Message></Error>");
  });
  S3Client client(*parse_store("s3://bucket?endpoint=http://127.0.0.1:1"), {"key", "secret", ""},
                  {}, server, {});
  Listener listener;
  for (int put = 0; put < 2; put++) {
    client.post({.method = "PUT", .key = "k", .text = "abc"}, listener, 0);
    while (!client.is_idle()) {
      client.step(1);
      server.progress(64);
    }
    EXPECT_TRUE(listener.answers.back().has_value());
  }
  EXPECT_EQ(server.asked("PUT"), 3);
}

// Whether a DELETE succeeds. The server sends `refusal` unless the signature contains `wanted`.
bool is_signed_with(const std::string& wanted, const Result<HttpAnswer>& refusal,
                    const std::string& parameters, const KeyFile& key_file = {}) {
  ScriptedServer server([&](const HttpRequest& request) {
    return request.headers.back().contains(wanted) ? ScriptedServer::success(request) : refusal;
  });
  S3Client client(*parse_store("s3://bucket?endpoint=http://127.0.0.1:1" + parameters),
                  {"key", "secret", ""}, key_file, server, {});
  Listener listener;
  client.post({.method = "DELETE", .key = "k"}, listener, 0);
  while (!client.is_idle()) {
    client.step(1);
    server.progress(64);
  }
  return listener.answers.at(0).has_value();
}

TEST(S3Client, changes_to_the_region_of_the_bucket_unless_the_url_names_one) {
  auto redirect = ScriptedServer::refusal(301, "PermanentRedirect");
  redirect->bucket_region = "eu-west-3";
  EXPECT_TRUE(is_signed_with("/eu-west-3/", redirect, ""));
  EXPECT_FALSE(is_signed_with("/eu-west-3/", redirect, "&region=us-east-1"));
  redirect->bucket_region = "other.example/";
  EXPECT_FALSE(is_signed_with("other.example", redirect, ""));
}

TEST(S3Client, reads_its_own_profile_again_when_the_token_is_too_old) {
  const TempDir folder;
  std::ofstream(folder.file("keys"))
      << "[default]\naws_access_key_id=other\naws_secret_access_key=s\n"
         "[work]\naws_access_key_id=new\naws_secret_access_key=s\n";
  EXPECT_TRUE(is_signed_with("Credential=new/",
                             ScriptedServer::refusal(400, "TokenRefreshRequired"), "",
                             {folder.file("keys"), "work"}));
}

TEST(S3Client, does_not_wait_for_ever_for_a_silent_server) {
  FaultyServer server({""});
  const Asked asked(server, 200'000'000);
  ASSERT_FALSE(asked.answer.has_value());
  EXPECT_EQ(asked.answer.error().code, ErrorCode::kTimeout);
}

TEST(S3Client, never_writes_beyond_the_memory_that_it_was_given) {
  FaultyServer server({FaultyServer::answer("200 OK", std::string(100'000, 'x'))});
  const Asked asked(server);
  EXPECT_FALSE(asked.answer.has_value());
}

TEST(S3Client, gives_a_cancelled_body_back_only_after_the_job_that_hashes_it) {
  SlowServer server;
  FakeWorkers workers;
  S3Client client(*parse_store("s3://bucket?endpoint=http://127.0.0.1:1"), {"key", "secret", ""},
                  {}, server, {}, &workers);
  Listener listener;
  const std::vector<std::byte> body(100'000);
  const uint64_t number = client.post({.method = "PUT", .key = "k", .body = {body}}, listener, 1);
  client.step(1);
  client.cancel(number);
  client.step(2);
  EXPECT_TRUE(listener.answers.empty());
  workers.finish();
  client.step(3);
  ASSERT_EQ(listener.answers.size(), 1U);
  EXPECT_EQ(listener.answers[0].error().code, ErrorCode::kCancelled);
  EXPECT_TRUE(server.methods.empty());
}

TEST(BackgroundTransport, moves_bytes_by_itself_and_tells_nothing_of_a_cancelled_exchange) {
  const FaultyServer server({kGood, kGood});
  const auto transport = BackgroundTransport::create(CurlTransport::create("").value()).value();
  S3Client client(*parse_store(server.url()), {"key", "secret", ""}, {}, *transport, {});
  Listener listener;
  std::array<std::byte, 8> bytes{};
  const S3Request request{.method = "GET", .key = "k", .range = ByteRange{0, 8}, .into = {bytes}};
  const uint64_t number = client.post(request, listener, 1);
  client.step(monotonic_ns());
  const uint64_t deadline_ns = monotonic_ns() + 60'000'000'000;
  while (transport->bytes_moved() < kGood.size() && monotonic_ns() < deadline_ns) continue;
  EXPECT_EQ(transport->bytes_moved(), kGood.size());
  client.cancel(number);
  client.post(request, listener, 2);
  while (!client.is_idle() && monotonic_ns() < deadline_ns) {
    client.step(monotonic_ns());
    transport->progress(64);
  }
  ASSERT_EQ(listener.answers.size(), 2U);
  EXPECT_EQ(listener.answers[0].error().code, ErrorCode::kCancelled);
  EXPECT_TRUE(listener.answers[1].has_value());
}

}  // namespace
}  // namespace obj::s3
