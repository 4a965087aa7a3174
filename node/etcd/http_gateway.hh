// SPDX-License-Identifier: Apache-2.0
// node/etcd/http_gateway.hh -- the Gateway over HTTP, with failover between etcd's members.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/etcd/gateway.hh"
#include "spill/s3/http.hh"

namespace obj::etcd {

// A call asks the member that answered last. If that one fails or is slow, the call also asks the
// next one, and takes the first success. So a hung member costs one short delay, and an etcd that
// is slow as a whole still gets its time.
//
// Threads: call() on one at a time; set_interrupted() from any.
class HttpGateway : public Gateway, private s3::HttpCompletions {
 public:
  struct Patience {
    uint64_t before_next_ns = 0;  // until the next member is asked as well
    uint64_t request_ns = 0;      // for each member
  };

  // REQUIRES: `urls` is not empty.
  HttpGateway(std::vector<std::string> urls, std::unique_ptr<s3::HttpTransport> transport,
              Patience patience);

  Answer<Json> call(std::string_view path, const Json& request) override;
  // While this is set, calls fail at once, the running one too.
  void set_interrupted(bool is_interrupted) { is_interrupted_ = is_interrupted; }

 private:
  void on_http_done(uint64_t cookie, const Result<s3::HttpAnswer>& answer) override;
  std::string why_all_failed() const;

  const std::vector<std::string> urls_;
  const std::unique_ptr<s3::HttpTransport> transport_;
  const Patience patience_;
  std::atomic<bool> is_interrupted_ = false;
  size_t preferred_ = 0;

  // Of the running call. A request's cookie is the index of its member.
  std::optional<Json> answer_;
  std::vector<std::string> failures_;
};

}  // namespace obj::etcd
