// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/curl_transport.hh"

#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/check.hh"

namespace obj::s3 {
namespace {

constexpr long kConnectTimeoutMs = 5000;
// A server that sends or takes less than this for so long is taken for dead.
constexpr long kLeastBytesPerSecond = 1024;
constexpr long kStallSeconds = 30;
// One read or write of a socket: large enough to be fast, small enough for a turn of the reactor.
constexpr long kBufferBytes = 256L << 10;
constexpr long kIdleConnectionsMax = 64;

// What libcurl's code means to whoever decides about another try.
Error error_of(CURLcode code) {
  const char* const why = ::curl_easy_strerror(code);  // a literal
  switch (code) {
    case CURLE_OPERATION_TIMEDOUT: return {ErrorCode::kTimeout, 0, why};
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_RESOLVE_PROXY:
    case CURLE_COULDNT_CONNECT:
    case CURLE_SSL_CONNECT_ERROR: return {ErrorCode::kDisconnected, ENOTCONN, why};
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_PEER_FAILED_VERIFICATION: return {ErrorCode::kSystem, ENOTCONN, why};
    case CURLE_WRITE_ERROR:
      return {ErrorCode::kDisconnected, 0, "the answer is longer than what was requested"};
    case CURLE_UNSUPPORTED_PROTOCOL:  // the answer has no status line
    case CURLE_WEIRD_SERVER_REPLY:
    case CURLE_BAD_CONTENT_ENCODING:
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
    case CURLE_RECV_ERROR:
    case CURLE_SEND_ERROR:
    case CURLE_SEND_FAIL_REWIND: return {ErrorCode::kDisconnected, 0, why};
    default: return {ErrorCode::kSystem, 0, why};
  }
}

// A libcurl that came with objd was built for another system, and does not know where this one
// keeps its certificates. Empty: libcurl's own choice stands.
std::string system_ca_file() {
  const char* const built_in = ::curl_version_info(CURLVERSION_NOW)->cainfo;
  if (built_in == nullptr || ::access(built_in, F_OK) == 0) return "";
  // Debian, RHEL and SUSE.
  for (const char* const path : {"/etc/ssl/certs/ca-certificates.crt",
                                 "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"}) {
    if (::access(path, F_OK) == 0) return path;
  }
  return "";
}

// Copies up to `most` bytes between `memory` and the spans, from `position` in them on. How many.
template <class Span, class Copy>
size_t copy_at(const std::vector<Span>& spans, uint64_t position, size_t most, Copy copy) {
  size_t done = 0;
  for (const Span& each : spans) {
    if (position >= each.size()) {
      position -= each.size();
      continue;
    }
    const size_t bytes = std::min<size_t>(each.size() - position, most - done);
    copy(done, each.subspan(position, bytes));
    done += bytes;
    position = 0;
    if (done == most) break;
  }
  return done;
}

template <class Span>
uint64_t total_bytes(const std::vector<Span>& spans) {
  uint64_t bytes = 0;
  for (const Span& each : spans) bytes += each.size();
  return bytes;
}

}  // namespace

struct CurlTransport::Exchange {
  explicit Exchange(uint64_t& all_bytes_moved) : bytes_moved(all_bytes_moved) {}
  ~Exchange() { ::curl_slist_free_all(headers); }

  uint64_t cookie = 0;
  HttpRequest request;
  HttpAnswer answer;
  uint64_t sent_bytes = 0;
  uint64_t& bytes_moved;  // of all exchanges
  curl_slist* headers = nullptr;
  Easy easy;

  bool goes_elsewhere() const { return !request.into.empty() && answer.status / 100 == 2; }

  static size_t on_header(char* data, size_t, size_t bytes, void* self) {
    auto& exchange = *static_cast<Exchange*>(self);
    const std::string_view line(data, bytes);
    exchange.bytes_moved += bytes;
    if (line.starts_with("HTTP/")) {
      // The line that begins an answer: what an earlier one (100 Continue) said is void.
      long status = 0;
      ::curl_easy_getinfo(exchange.easy.get(), CURLINFO_RESPONSE_CODE, &status);
      exchange.answer = {};
      exchange.answer.status = static_cast<uint32_t>(status);
    }
    if (const std::string etag = value_of(line, "etag:"); !etag.empty()) {
      exchange.answer.etag = etag;
    }
    if (const std::string range = value_of(line, "content-range:"); !range.empty()) {
      exchange.answer.content_range = range;
    }
    if (const std::string region = value_of(line, "x-amz-bucket-region:"); !region.empty()) {
      exchange.answer.bucket_region = region;
    }
    const std::string version = value_of(line, "x-amz-version-id:");
    if ((!version.empty() && version != "null") ||
        value_of(line, "x-amz-delete-marker:") == "true") {
      exchange.answer.is_versioned = true;
    }
    if (const std::string date = value_of(line, "date:"); !date.empty()) {
      exchange.answer.date_s = std::max<int64_t>(0, ::curl_getdate(date.c_str(), nullptr));
    }
    return bytes;
  }
  // Empty: the line is another header, or says nothing.
  static std::string value_of(std::string_view line, std::string_view name) {
    if (line.size() <= name.size() || ::strncasecmp(line.data(), name.data(), name.size()) != 0) {
      return {};
    }
    const std::string_view value = line.substr(name.size());
    const size_t first = value.find_first_not_of(" \t");
    const size_t last = value.find_last_not_of(" \t\r\n");
    const bool is_empty = last == value.npos || first > last;
    return is_empty ? std::string() : std::string(value.substr(first, last - first + 1));
  }

  // Fewer bytes than given end the exchange: the answer is larger than it can be.
  static size_t on_data(char* data, size_t, size_t bytes, void* self) {
    auto& exchange = *static_cast<Exchange*>(self);
    HttpAnswer& answer = exchange.answer;
    exchange.bytes_moved += bytes;
    if (exchange.goes_elsewhere()) {
      const size_t taken =
          copy_at(exchange.request.into, answer.into_bytes, bytes,
                  [&](size_t at, auto to) { std::memcpy(to.data(), data + at, to.size()); });
      answer.into_bytes += taken;
      return taken;
    }
    if (answer.text.size() + bytes > HttpAnswer::kTextBytesMax) return 0;
    answer.text.append(data, bytes);
    return bytes;
  }

  static size_t on_send(char* data, size_t, size_t bytes, void* self) {
    auto& exchange = *static_cast<Exchange*>(self);
    const size_t taken =
        copy_at(exchange.request.body, exchange.sent_bytes, bytes,
                [&](size_t at, auto from) { std::memcpy(data + at, from.data(), from.size()); });
    exchange.sent_bytes += taken;
    if (exchange.request.sent_bytes) *exchange.request.sent_bytes += taken;
    exchange.bytes_moved += taken;
    return taken;
  }

  // The connection broke before it was used: libcurl takes another one.
  static int on_seek(void* self, curl_off_t offset, int origin) {
    if (origin != SEEK_SET || offset < 0) return CURL_SEEKFUNC_FAIL;
    static_cast<Exchange*>(self)->sent_bytes = static_cast<uint64_t>(offset);
    return CURL_SEEKFUNC_OK;
  }
};

Result<std::unique_ptr<CurlTransport>> CurlTransport::create(std::string ca_file,
                                                             CurlOptions options) {
  static const CURLcode global = ::curl_global_init(CURL_GLOBAL_DEFAULT);
  if (global != CURLE_OK) return std::unexpected(error_of(global));
  UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (epoll.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "epoll_create1"});
  UniqueFd timer(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
  epoll_event interest{};
  interest.events = EPOLLIN;
  interest.data.fd = timer.get();
  if (timer.get() < 0 || ::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, timer.get(), &interest) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "timerfd"});
  }
  return std::unique_ptr<CurlTransport>(new CurlTransport(std::move(epoll), std::move(timer),
                                                          std::move(ca_file), std::move(options)));
}

CurlTransport::CurlTransport(UniqueFd epoll, UniqueFd timer, std::string ca_file,
                             CurlOptions options)
    : epoll_(std::move(epoll)),
      timer_(std::move(timer)),
      ca_file_(ca_file.empty() ? system_ca_file() : std::move(ca_file)),
      options_(std::move(options)),
      multi_(::curl_multi_init()) {
  OBJ_CHECK(multi_ != nullptr);
  ::curl_multi_setopt(multi_, CURLMOPT_SOCKETFUNCTION, &CurlTransport::on_socket);
  ::curl_multi_setopt(multi_, CURLMOPT_SOCKETDATA, this);
  ::curl_multi_setopt(multi_, CURLMOPT_TIMERFUNCTION, &CurlTransport::on_timer);
  ::curl_multi_setopt(multi_, CURLMOPT_TIMERDATA, this);
  ::curl_multi_setopt(multi_, CURLMOPT_MAXCONNECTS, kIdleConnectionsMax);
}

CurlTransport::~CurlTransport() {
  while (!exchanges_.empty()) cancel(exchanges_.begin()->first);
  spare_.clear();
  ::curl_multi_cleanup(multi_);
}

int CurlTransport::on_socket(CURL*, curl_socket_t socket, int what, void* self, void* known) {
  auto& transport = *static_cast<CurlTransport*>(self);
  const int epoll = transport.epoll_.get();
  if (what == CURL_POLL_REMOVE) {
    // It may be closed already, and is out of the set then.
    ::epoll_ctl(epoll, EPOLL_CTL_DEL, socket, nullptr);
    transport.sockets_--;
    return 0;
  }
  epoll_event interest{};
  if ((what & CURL_POLL_IN) != 0) interest.events |= EPOLLIN;
  if ((what & CURL_POLL_OUT) != 0) interest.events |= EPOLLOUT;
  interest.data.fd = socket;
  const int call = known == nullptr ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  OBJ_CHECK(::epoll_ctl(epoll, call, socket, &interest) == 0);
  if (known == nullptr) transport.sockets_++;
  // Anything but null marks the socket as known.
  ::curl_multi_assign(transport.multi_, socket, self);
  return 0;
}

int CurlTransport::on_timer(CURLM*, long timeout_ms, void* self) {
  itimerspec when{};
  if (timeout_ms >= 0) {
    when.it_value.tv_sec = timeout_ms / 1000;
    when.it_value.tv_nsec = timeout_ms % 1000 * 1'000'000 + 1;  // 0 would stop the timer
  }
  const int timer = static_cast<CurlTransport*>(self)->timer_.get();
  OBJ_CHECK(::timerfd_settime(timer, 0, &when, nullptr) == 0);
  return 0;
}

void CurlTransport::start(const HttpRequest& request, uint64_t cookie) {
  auto exchange = std::make_unique<Exchange>(bytes_moved_);
  exchange->cookie = cookie;
  exchange->request = request;
  if (spare_.empty()) {
    exchange->easy.reset(::curl_easy_init());
  } else {
    exchange->easy = std::move(spare_.back());
    spare_.pop_back();
  }
  OBJ_CHECK(exchange->easy != nullptr);
  prepare(*exchange);
  OBJ_CHECK(::curl_multi_add_handle(multi_, exchange->easy.get()) == CURLM_OK);
  OBJ_CHECK(exchanges_.emplace(cookie, std::move(exchange)).second);
}

void CurlTransport::prepare(Exchange& exchange) {
  CURL* const easy = exchange.easy.get();
  const HttpRequest& request = exchange.request;
  const auto set = [&](CURLoption option, auto value) {
    OBJ_CHECK(::curl_easy_setopt(easy, option, value) == CURLE_OK);
  };
  ::curl_easy_reset(easy);
  set(CURLOPT_PRIVATE, &exchange);
  set(CURLOPT_URL, request.url.c_str());
  set(CURLOPT_PATH_AS_IS, 1L);  // as it was signed
  set(CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(request.patience_ns / 1'000'000));
  if (!request.may_be_silent) {
    set(CURLOPT_LOW_SPEED_LIMIT, kLeastBytesPerSecond);
    set(CURLOPT_LOW_SPEED_TIME, kStallSeconds);
  }
  set(CURLOPT_BUFFERSIZE, kBufferBytes);
  set(CURLOPT_UPLOAD_BUFFERSIZE, kBufferBytes);
  if (!ca_file_.empty()) set(CURLOPT_CAINFO, ca_file_.c_str());
  if (!options_.cert_file.empty()) set(CURLOPT_SSLCERT, options_.cert_file.c_str());
  if (!options_.key_file.empty()) set(CURLOPT_SSLKEY, options_.key_file.c_str());
  if (options_.ignores_proxies) set(CURLOPT_PROXY, "");

  // Without waiting for "100 Continue", which some servers never say.
  for (const std::string& header : request.headers) {
    exchange.headers = ::curl_slist_append(exchange.headers, header.c_str());
  }
  exchange.headers = ::curl_slist_append(exchange.headers, "Expect:");
  exchange.headers = ::curl_slist_append(exchange.headers, "Content-Type:");
  set(CURLOPT_HTTPHEADER, exchange.headers);

  if (request.method == "PUT" || request.method == "POST") {
    const auto bytes = static_cast<curl_off_t>(total_bytes(request.body));
    set(CURLOPT_UPLOAD, 1L);
    set(CURLOPT_INFILESIZE_LARGE, bytes);
    set(CURLOPT_READFUNCTION, &Exchange::on_send);
    set(CURLOPT_READDATA, &exchange);
    set(CURLOPT_SEEKFUNCTION, &Exchange::on_seek);
    set(CURLOPT_SEEKDATA, &exchange);
  }
  set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  set(CURLOPT_HEADERFUNCTION, &Exchange::on_header);
  set(CURLOPT_HEADERDATA, &exchange);
  set(CURLOPT_WRITEFUNCTION, &Exchange::on_data);
  set(CURLOPT_WRITEDATA, &exchange);
}

std::unique_ptr<CurlTransport::Exchange> CurlTransport::take(uint64_t cookie) {
  const auto at = exchanges_.find(cookie);
  if (at == exchanges_.end()) return nullptr;
  std::unique_ptr<Exchange> exchange = std::move(at->second);
  exchanges_.erase(at);
  OBJ_CHECK(::curl_multi_remove_handle(multi_, exchange->easy.get()) == CURLM_OK);
  return exchange;
}

void CurlTransport::cancel(uint64_t cookie) {
  // Its handle is not kept: it may be in the middle of anything.
  take(cookie);
}

uint32_t CurlTransport::progress(uint32_t events_max) {
  if (exchanges_.empty() && sockets_ == 0) return 0;
  std::array<epoll_event, 64> ready;
  const int most = static_cast<int>(std::min<size_t>(events_max, ready.size()));
  const int count = std::max(0, ::epoll_wait(epoll_.get(), ready.data(), most, 0));
  int running = 0;
  for (const epoll_event& event : std::span(ready).first(static_cast<size_t>(count))) {
    if (event.data.fd == timer_.get()) {
      uint64_t rings = 0;
      (void)!::read(timer_.get(), &rings, sizeof rings);
      ::curl_multi_socket_action(multi_, CURL_SOCKET_TIMEOUT, 0, &running);
      continue;
    }
    int what = 0;
    if ((event.events & EPOLLIN) != 0) what |= CURL_CSELECT_IN;
    if ((event.events & EPOLLOUT) != 0) what |= CURL_CSELECT_OUT;
    if ((event.events & (EPOLLERR | EPOLLHUP)) != 0) what |= CURL_CSELECT_ERR;
    ::curl_multi_socket_action(multi_, event.data.fd, what, &running);
  }
  if (count > 0) tell_ended();
  return static_cast<uint32_t>(count);
}

void CurlTransport::tell_ended() {
  int left = 0;
  while (const CURLMsg* const message = ::curl_multi_info_read(multi_, &left)) {
    if (message->msg != CURLMSG_DONE) continue;
    const CURLcode code = message->data.result;  // the message is gone with its handle
    Exchange* ended = nullptr;
    ::curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &ended);
    const std::unique_ptr<Exchange> exchange = take(ended->cookie);
    spare_.push_back(std::move(exchange->easy));
    if (code == CURLE_OK) {
      completions_->on_http_done(exchange->cookie, std::move(exchange->answer));
    } else {
      completions_->on_http_done(exchange->cookie, std::unexpected(error_of(code)));
    }
  }
}

}  // namespace obj::s3
