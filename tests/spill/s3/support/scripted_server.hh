// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/support/scripted_server.hh -- a server in memory whose answers a test makes up.
//
// Fault model: any answer or error of the transport, late or never. Bytes move only with answers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "spill/s3/http.hh"

namespace obj::s3 {

class ScriptedServer : public HttpTransport {
 public:
  // Nothing: not yet; it is asked again at the next progress().
  using Script = std::function<std::optional<Result<HttpAnswer>>(const HttpRequest&)>;
  explicit ScriptedServer(Script script) : script_(std::move(script)) {}

  static Result<HttpAnswer> answer(uint32_t status, std::string text = "") {
    HttpAnswer answer;
    answer.status = status;
    answer.text = std::move(text);
    return answer;
  }
  // What S3 answers to `request` in an empty bucket that takes all writes.
  static Result<HttpAnswer> success(const HttpRequest& request) {
    if (request.method == "DELETE") return answer(204);
    if (request.method == "PUT") {
      auto stored = answer(200);
      stored->etag = "\"e\"";
      return stored;
    }
    if (request.url.contains("list-type=2")) {
      return answer(200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
    }
    if (request.method == "GET") {
      return request.url.contains("uploads=") ? answer(200, "<ListMultipartUploadsResult/>")
                                              : refusal(404, "NoSuchKey");
    }
    if (request.url.contains("uploads=")) {
      return answer(200,
                    "<InitiateMultipartUploadResult><UploadId>u</UploadId>"
                    "</InitiateMultipartUploadResult>");
    }
    return answer(200,
                  "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>");
  }
  static Result<HttpAnswer> refusal(uint32_t status, const std::string& code) {
    return answer(status, "<Error><Code>" + code + "</Code></Error>");
  }

  // How many requests came of this method, with this in their URL.
  int64_t asked(std::string_view method, std::string_view part = "") const {
    return std::ranges::count_if(requests_, [&](const auto& each) {
      return each.first == method && each.second.contains(part);
    });
  }
  size_t waiting() const { return waiting_.size(); }

  void start(const HttpRequest& request, uint64_t cookie) override {
    requests_.emplace_back(request.method, request.url);
    waiting_.emplace_back(cookie, request);
  }
  void cancel(uint64_t cookie) override {
    std::erase_if(waiting_, [&](const auto& each) { return each.first == cookie; });
  }
  uint64_t bytes_moved() const override { return 0; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }
  int fd() const override { return -1; }
  bool arm() override { return true; }
  uint32_t progress(uint32_t) override {
    uint32_t answers = 0;
    const auto asked = waiting_;  // who hears one answer may cancel other requests
    for (const auto& [cookie, request] : asked) {
      if (!is_waiting(cookie)) continue;
      const auto answer = script_(request);
      if (!answer) continue;
      cancel(cookie);
      completions_->on_http_done(cookie, *answer);
      answers++;
    }
    return answers;
  }

 private:
  bool is_waiting(uint64_t cookie) const {
    return std::ranges::any_of(waiting_, [&](const auto& each) { return each.first == cookie; });
  }

  Script script_;
  std::vector<std::pair<std::string, std::string>> requests_;  // method and URL
  std::vector<std::pair<uint64_t, HttpRequest>> waiting_;
  HttpCompletions* completions_ = nullptr;
};

}  // namespace obj::s3
