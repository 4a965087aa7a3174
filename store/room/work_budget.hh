// SPDX-License-Identifier: Apache-2.0
// store/room/work_budget.hh -- bounds the work that one call spends on making room.
#pragma once

#include <algorithm>
#include <cstdint>

namespace obj {

// The result of a bounded attempt to make room. kUnfinished: the next call continues it.
enum class Room : uint8_t { kThere, kUnfinished, kNone };

// One unit is one object that is evicted, moved or passed over, or one KiB that is copied. Each
// takes 0.1 to 0.3 us.
//
// Searches have an account of their own, so that one in a small store always ends in the call that
// began it. One look is about one cache miss.
class WorkBudget {
 public:
  static constexpr uint64_t kUnitBytes = 1024;
  static constexpr uint64_t kLooksMax = 4096;
  // A walk in the order of the slots reads memory in sequence.
  static constexpr uint32_t kSlotsALook = 8;

  // UINT32_MAX: there is no limit, and the call does all the work itself.
  explicit WorkBudget(uint32_t units) : units_(units) {}

  bool is_unlimited() const { return units_ == UINT32_MAX; }
  void spend(uint64_t units) { spent_ += units; }
  uint64_t spent() const { return spent_; }
  uint32_t left() const { return static_cast<uint32_t>(units_ - std::min(spent_, units_)); }
  uint64_t left_bytes() const { return left() * kUnitBytes; }

  // Returns false if the search must pause until the next call.
  bool look(uint64_t looks = 1) {
    is_cut_ = looks_ >= kLooksMax && !is_unlimited();
    if (!is_cut_) looks_ += looks;
    return !is_cut_;
  }
  uint64_t looks() const { return looks_; }
  // Whether look() has failed.
  bool is_cut() const { return is_cut_; }

 private:
  uint64_t units_;
  uint64_t spent_ = 0;
  uint64_t looks_ = 0;
  bool is_cut_ = false;
};

}  // namespace obj
