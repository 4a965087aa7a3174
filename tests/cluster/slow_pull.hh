// SPDX-License-Identifier: Apache-2.0
// tests/cluster/slow_pull.hh -- a get that takes long enough for something to happen to it.
#pragma once

#include <string>

#include "tests/cluster/cluster.hh"

namespace obj {

// Small chunks and little in flight, so that a pull of some MB takes long enough to be disturbed.
inline const Flags kSlowPulls{"--object-chunk-size", "64K", "--pull-bandwidth", "4M"};

// Not by its bytes in flight: a slow pull has some for moments only, which every look may miss.
inline bool is_pulling(const ClusterNode& node) {
  const auto report = node.cluster();
  return report.at("pulls") > 0 && report.at("pulled_bytes") > 0;
}

// A get under way, until finish().
class AsyncGet {
 public:
  AsyncGet(const Client& client, const obj_id& id, int32_t timeout_ms = kTimeoutMs)
      : client_(client), id_(id) {
    EXPECT_THAT(obj_get_async(client_.get(), &id_, timeout_ms, &view_, &request_), Gives(OBJ_OK));
    int done = 0;
    obj_test(client_.get(), &request_, &done, nullptr);
  }
  int finish() {
    int status = OBJ_ETIMEOUT;
    obj_wait_all(client_.get(), &request_, 1, 2 * kTimeoutMs, &status);
    reason_ = obj_last_error();
    return status;
  }
  const obj_view& view() const { return view_; }
  const std::string& reason() const { return reason_; }

 private:
  static constexpr int32_t kTimeoutMs = 20'000;

  const Client& client_;
  obj_id id_;
  obj_view view_{};
  obj_request* request_ = nullptr;
  std::string reason_;
};

}  // namespace obj
