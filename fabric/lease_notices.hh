// SPDX-License-Identifier: Apache-2.0
// fabric/lease_notices.hh -- which copies their owner is to be told that we are reading. Pure.
//
// For data planes in which the owner does not see the reads: told, it evicts others first. Nothing
// depends on it but how often a reader must begin again.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "fabric/read_transport.hh"

namespace obj {

struct LeasedCopy {
  uint32_t slot = 0;
  uint64_t generation = 0;

  static auto fields(auto& m) { return std::tie(m.slot, m.generation); }
  friend auto operator<=>(const LeasedCopy&, const LeasedCopy&) = default;
};

// Of one owner. A copy that comes in one read is not worth a message; one that comes in several is
// told at the first of them, and again every kRenewNs while reads of it are posted.
//
// Limits: kCopiesMax each kRenewNs; of more than that the owner is not told.
class LeaseNotices {
 public:
  static constexpr uint64_t kRenewNs = 500'000'000;  // half of what a lease lasts at least
  static constexpr size_t kCopiesMax = 256;

  void on_read(const ReadOrder& order, uint64_t now_ns) {
    if (order.is_part) add(order.copy, now_ns);
  }
  void add(const RemoteCopy& read, uint64_t now_ns) {
    if (now_ns - begun_ns_ >= kRenewNs) {
      begun_ns_ = now_ns;
      told_.clear();
      untold_.clear();  // nobody asked: no read went out
    }
    const LeasedCopy copy{read.slot, read.generation};
    if (told_.size() < kCopiesMax && told_.insert(copy).second) untold_.push_back(copy);
  }

  // What to say now: at most kCopiesMax.
  std::vector<LeasedCopy> take() { return std::exchange(untold_, {}); }

 private:
  std::set<LeasedCopy> told_;  // since begun_ns_
  uint64_t begun_ns_ = 0;
  std::vector<LeasedCopy> untold_;
};

}  // namespace obj
