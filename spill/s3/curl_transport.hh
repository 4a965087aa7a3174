// SPDX-License-Identifier: Apache-2.0
// spill/s3/curl_transport.hh -- HttpTransport over libcurl's multi interface.
#pragma once

#include <curl/curl.h>

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/os/unique_fd.hh"
#include "spill/s3/http.hh"

namespace obj::s3 {

// What only some servers need.
struct CurlOptions {
  std::string cert_file{};       // the client's certificate; empty: none
  std::string key_file{};        // empty: the key is in cert_file
  bool ignores_proxies = false;  // that the environment names
};

// libcurl says which sockets and which time it waits for; both are in one epoll descriptor, which
// the reactor sleeps on. It stays readable as long as something is to be done, so there is nothing
// to arm. Without requests in flight progress() costs nothing.
//
// Threads: one. Names are resolved in a thread of libcurl's own.
class CurlTransport : public HttpTransport {
 public:
  // `ca_file`: certificates to trust instead of the system's; empty: those. kSystem.
  static Result<std::unique_ptr<CurlTransport>> create(std::string ca_file,
                                                       CurlOptions options = {});
  ~CurlTransport() override;
  CurlTransport(const CurlTransport&) = delete;
  CurlTransport& operator=(const CurlTransport&) = delete;

  void start(const HttpRequest& request, uint64_t cookie) override;
  void cancel(uint64_t cookie) override;
  uint64_t bytes_moved() const override { return bytes_moved_; }
  void set_completions(HttpCompletions& completions) override { completions_ = &completions; }

  int fd() const override { return epoll_.get(); }
  uint32_t progress(uint32_t events_max) override;
  [[nodiscard]] bool arm() override { return true; }

 private:
  struct Exchange;
  struct EasyFree {
    void operator()(CURL* easy) const { ::curl_easy_cleanup(easy); }
  };
  using Easy = std::unique_ptr<CURL, EasyFree>;

  CurlTransport(UniqueFd epoll, UniqueFd timer, std::string ca_file, CurlOptions options);
  static int on_socket(CURL* easy, curl_socket_t socket, int what, void* self, void* known);
  static int on_timer(CURLM* multi, long timeout_ms, void* self);
  void prepare(Exchange& exchange);
  void tell_ended();
  std::unique_ptr<Exchange> take(uint64_t cookie);

  UniqueFd epoll_;
  UniqueFd timer_;
  std::string ca_file_;
  CurlOptions options_;
  HttpCompletions* completions_ = nullptr;
  CURLM* multi_ = nullptr;
  std::vector<Easy> spare_;  // handles are worth keeping
  std::unordered_map<uint64_t, std::unique_ptr<Exchange>> exchanges_;
  uint64_t bytes_moved_ = 0;
  size_t sockets_ = 0;  // that libcurl wants watched: some for a while after their exchange
};

}  // namespace obj::s3
