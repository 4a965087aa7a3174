// SPDX-License-Identifier: Apache-2.0
// spill/s3/http.hh -- seam: HTTP requests and their answers. libcurl, or a test's server in memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/result.hh"

namespace obj::s3 {

// The transport adds to it from any thread. It orders nothing else.
using ByteCounter = std::shared_ptr<std::atomic<uint64_t>>;

// As it goes over the wire: encoded and signed.
struct HttpRequest {
  std::string method;
  std::string url;
  std::vector<std::string> headers;              // "name: value"
  std::vector<std::span<const std::byte>> body;  // sent one after another
  // Where the body of a successful answer goes, one after another. Empty: into HttpAnswer::text.
  std::vector<std::span<std::byte>> into;
  uint64_t patience_ns = 0;          // for the whole of it
  bool may_be_silent = false;        // so long; else only for half a minute at a time
  ByteCounter sent_bytes = nullptr;  // of the body; null: nobody counts them
};

struct HttpAnswer {
  uint32_t status = 0;
  std::string text;           // the body, if it was not wanted elsewhere; at most kTextBytesMax
  std::string etag;           // with its quotes
  std::string content_range;  // "bytes 0-95/4096"; empty: not sent
  std::string bucket_region;  // x-amz-bucket-region; empty: not sent
  bool is_versioned = false;  // the answer names a version of the key, or a delete marker
  int64_t date_s = 0;         // since 1970, by the server's clock; 0: it does not say
  uint64_t into_bytes = 0;    // of HttpRequest::into that were filled

  static constexpr size_t kTextBytesMax = size_t{16} << 20;
};

// Called from HttpTransport's progress(), never from inside start() or cancel().
class HttpCompletions {
 public:
  virtual ~HttpCompletions() = default;
  // Any answer is a success here, whatever its status. Else kTimeout, kDisconnected (no connection,
  // it ended early, or the answer is not HTTP or too long) or kSystem (such as a certificate that
  // does not hold). ENOTCONN: the server never saw the request.
  virtual void on_http_done(uint64_t cookie, const Result<HttpAnswer>& answer) = 0;
};

// Whether anything came of the server, if only a certificate that does not hold.
inline bool is_heard(const Result<HttpAnswer>& answer) {
  return answer || answer.error().code == ErrorCode::kSystem;
}

// Threads: one.
// Memory:  from start() until on_http_done() or cancel(), body and into belong to the transport.
class HttpTransport : public EventSource {
 public:
  virtual void start(const HttpRequest& request, uint64_t cookie) = 0;
  // No completion follows. Not in flight: no effect.
  virtual void cancel(uint64_t cookie) = 0;
  // To and from servers, ever: while it grows, they live.
  virtual uint64_t bytes_moved() const = 0;
  // REQUIRES: called before the first start().
  virtual void set_completions(HttpCompletions& completions) = 0;
};

}  // namespace obj::s3
