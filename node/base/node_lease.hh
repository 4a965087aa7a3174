// SPDX-License-Identifier: Apache-2.0
// node/base/node_lease.hh -- the time for which no write passes this node by, so that its clients
// may read. See "Leases" in docs/internals/leader.md.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/clock.hh"
#include "directory/lease_time.hh"
#include "store/shared/lease_end.hh"

namespace obj {

// A node that is alone needs none.
//
// Threads: the reactor thread.
class NodeLease {
 public:
  using Time = directory::LeaseTime;

  // `shared` must outlive it.
  void attach(LeaseEnd& shared, std::function<uint64_t()> wall_ns) {
    shared_ = &shared;
    wall_ns_ = std::move(wall_ns);
  }
  // Whether clients read only under a lease. They do not at first.
  void set_required(bool is_required) {
    is_required_ = is_required;
    publish();
  }

  [[nodiscard]] Time now(uint64_t now_ns) const { return {now_ns, wall_ns_()}; }
  // The leader counts the same time on its own clock, which may run 2 % faster.
  void extend(const Time& sent, uint32_t lease_ms) {
    const uint64_t length_ns = (to_ns(lease_ms) / 50 * 49) - LeaseEnd::kTickNs;
    set_end({sent.monotonic_ns + length_ns, sent.wall_ns + length_ns});
  }
  // For a predecessor's lease, or with a time of zero for none.
  void set_end(const Time& end) {
    end_ = end;
    publish();
  }
  [[nodiscard]] const Time& end() const { return end_; }

  // The process has had a lease, and has not given it up. Otherwise it serves no other node, since
  // a goodbye lets writes pass before all nodes have heard of it.
  [[nodiscard]] bool has_begun() const { return end_.monotonic_ns != 0; }
  [[nodiscard]] bool is_required() const { return is_required_; }
  [[nodiscard]] bool runs(uint64_t now_ns) const {
    return now_ns < end_.monotonic_ns && wall_ns_() < end_.wall_ns;
  }
  // REQUIRES: the time was read after the request had come.
  bool allows_reads(uint64_t now_ns) {
    if (!is_required_) return true;
    if (std::exchange(checked_ns_, now_ns) != now_ns) has_run_ = runs(now_ns);
    return has_run_;
  }

 private:
  void publish() {
    checked_ns_ = kForeverNs;
    is_required_ ? shared_->set(end_.monotonic_ns, end_.wall_ns) : shared_->waive();
  }

  LeaseEnd* shared_ = nullptr;
  std::function<uint64_t()> wall_ns_;
  Time end_;
  uint64_t checked_ns_ = kForeverNs;
  bool has_run_ = false;  // at that time
  bool is_required_ = false;
};

}  // namespace obj
