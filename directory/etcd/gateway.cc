// SPDX-License-Identifier: Apache-2.0
#include "directory/etcd/gateway.hh"

#include <poll.h>

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <span>

#include <openssl/evp.h>

#include "base/clock.hh"
#include "base/parse.hh"

namespace obj::etcd {
namespace {

// How late a call may notice an interruption, or that the next member is due.
constexpr int kGatewayTickMs = 20;

// etcd 3.4 and 3.5 give their reason in "error", and 3.6 in "message". A stream, such as that of
// renewals, reports its errors with status 200. What stands before the gateway answers in plain
// text.
std::string refusal_in(const s3::HttpAnswer& answer, const Json& body) {
  constexpr size_t kShownBytesMax = 200;
  for (const char* const pointer : {"/error/message", "/error", "/message"}) {
    const auto* const text = part_at(body, pointer).get_ptr<const std::string*>();
    if (text != nullptr && !text->empty()) return text->substr(0, kShownBytesMax);
  }
  if (answer.status == 200 && (body.contains("header") || body.contains("result"))) return {};
  const std::string_view text = trimmed(std::string_view(answer.text).substr(0, kShownBytesMax));
  return "HTTP status " + std::to_string(answer.status) + " without an answer of etcd's v3 API" +
         (text.empty() ? "" : ": " + std::string(text.substr(0, text.find_first_of("\r\n"))));
}

// A member may hang after it has compacted the history or revoked a lease. All others then refuse
// to do it again.
bool is_refused_by_all(std::string_view why) {
  return why.contains("has been compacted") || why.contains("lease not found");
}

}  // namespace

std::string advice_for(std::string_view causes) {
  const auto mentions = [causes](std::initializer_list<const char*> words) {
    return std::ranges::any_of(words, [causes](const char* word) { return causes.contains(word); });
  };
  if (mentions({"space exceeded", "NOSPACE"})) {
    return "compact and defragment etcd, then run `etcdctl alarm disarm`";
  }
  if (mentions({"corrupt", "CORRUPT"})) {
    return "replace the member that `etcdctl alarm list` names, then run `etcdctl alarm disarm`";
  }
  if (mentions({"user name", "permission denied", "CommonName", "auth token"})) {
    return "objd cannot log in as a user of etcd: use client certificates without `auth`";
  }
  if (mentions({"HTTP status 404", "HTTP status 415"})) {
    return "start etcd with enable-grpc-gateway, and if it has listen-client-http-urls, name those "
           "in the setting `etcd`";
  }
  return std::string("start more than half of its members, and check the setting `etcd`") +
         (mentions({"https://"}) ? ", etcd_ca_file, etcd_cert_file and etcd_key_file" : "");
}

std::string encoded(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4, '\0');
  ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                    reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
  return text;
}

const Json& part_at(const Json& answer, std::string_view pointer) {
  static const Json kMissing;
  const Json::json_pointer place{std::string(pointer)};
  return answer.contains(place) ? answer.at(place) : kMissing;
}

std::string bytes_at(const Json& answer, const std::string& pointer) {
  const auto* const text = part_at(answer, pointer).get_ptr<const std::string*>();
  if (text == nullptr) return {};
  std::string bytes(text->size(), '\0');
  const int size = ::EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                     reinterpret_cast<const unsigned char*>(text->data()),
                                     static_cast<int>(text->size()));
  // OpenSSL decodes the padding as zeros.
  const int padding = text->ends_with("==") ? 2 : text->ends_with('=') ? 1 : 0;
  bytes.resize(size > padding ? static_cast<size_t>(size - padding) : 0);
  return bytes;
}

uint64_t number_at(const Json& answer, const std::string& pointer) {
  const auto* const text = part_at(answer, pointer).get_ptr<const std::string*>();
  return text == nullptr ? 0 : parse_count(*text).value_or(0);
}

HttpGateway::HttpGateway(std::vector<std::string> urls,
                         std::unique_ptr<s3::HttpTransport> transport, Timeouts timeouts)
    : urls_(std::move(urls)), transport_(std::move(transport)), timeouts_(timeouts) {
  transport_->set_completions(*this);
}

Answer<Json> HttpGateway::call(std::string_view path, const Json& request) {
  const std::string body = request.dump();
  const size_t first = preferred_;
  answer_.reset();
  failures_.clear();
  is_settled_ = false;
  size_t asked = 0;
  uint64_t ask_next_ns = 0;
  while (!is_settled_ && failures_.size() < urls_.size() && !is_interrupted_) {
    const uint64_t now_ns = monotonic_ns();
    if (asked < urls_.size() && (asked == failures_.size() || now_ns >= ask_next_ns)) {
      const size_t member = (first + asked++) % urls_.size();
      transport_->start({.method = "POST",
                         .url = urls_[member] + "/v3/" + std::string(path),
                         .headers = {},
                         .body = {std::as_bytes(std::span(body))},
                         .into = {},
                         .patience_ns = timeouts_.request_ns},
                        member);
      ask_next_ns = now_ns + timeouts_.before_next_ns;
    }
    pollfd readable{.fd = transport_->fd(), .events = POLLIN, .revents = 0};
    ::poll(&readable, 1, kGatewayTickMs);
    transport_->progress(static_cast<uint32_t>(urls_.size()) + 1);
  }
  for (size_t member = 0; member < urls_.size(); member++) transport_->cancel(member);
  if (!answer_) return std::unexpected(why_all_failed());
  return std::move(*answer_);
}

void HttpGateway::on_http_done(uint64_t cookie, const Result<s3::HttpAnswer>& answer) {
  if (is_settled_) return;
  Json body = answer ? Json::parse(answer->text, nullptr, false) : Json();
  const std::string why = answer ? refusal_in(*answer, body) : answer.error().where;
  is_settled_ = why.empty() || is_refused_by_all(why);
  if (is_settled_) preferred_ = cookie;
  if (why.empty()) {
    answer_ = std::move(body);
  } else {
    failures_.push_back(urls_[cookie] + ": " + why);
  }
}

std::string HttpGateway::why_all_failed() const {
  std::vector<std::string> sorted = failures_;
  std::ranges::sort(sorted);
  std::string causes;
  for (const std::string& each : sorted) causes += (causes.empty() ? "" : "; ") + each;
  return "etcd cannot be used (" + causes + "); " + advice_for(causes);
}

}  // namespace obj::etcd
