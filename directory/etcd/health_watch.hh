// SPDX-License-Identifier: Apache-2.0
// directory/etcd/health_watch.hh -- asks each member of etcd for its size and its alarms, so that
// trouble shows before a write fails.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "directory/etcd_health.hh"
#include "spill/s3/http.hh"

namespace obj::etcd {

// Threads: look() on one; interrupt() from any.
class HealthWatch : private s3::HttpCompletions {
 public:
  HealthWatch(const std::vector<std::string>& urls, std::unique_ptr<s3::HttpTransport> transport);

  // Blocks for seconds if members hang. It logs a new alarm, and when members go down or return.
  directory::EtcdHealth look();
  // All requests fail at once from now on, the running one too.
  void interrupt() { is_interrupted_ = true; }

 private:
  struct Member {
    std::string url;
    uint32_t misses = 0;  // in a row
    uint64_t quota_bytes = 0;
  };

  void examine(Member& member, directory::EtcdHealth& health, std::string& errors);
  // Returns the body of a successful answer, or else an empty text.
  std::string fetch(const char* method, const std::string& url);
  void on_http_done(uint64_t cookie, const Result<s3::HttpAnswer>& answer) override;

  const std::unique_ptr<s3::HttpTransport> transport_;
  std::vector<Member> members_;
  std::atomic<bool> is_interrupted_ = false;
  std::optional<std::string> body_;  // of the running request, once that has ended
  std::string logged_down_;
  uint32_t logged_alarms_ = 0;
};

}  // namespace obj::etcd
