// SPDX-License-Identifier: Apache-2.0
// store/work_budget.hh -- bounds the work that one call spends on making room.
#pragma once

#include <algorithm>
#include <cstdint>

namespace obj {

// The result of a bounded attempt to make room. kUnfinished: the next call continues it.
enum class Room : uint8_t { kThere, kUnfinished, kNone };

// One unit is one object that is evicted, moved or passed over, or one KiB that is copied. Each
// takes 0.1 to 0.3 us.
class WorkBudget {
 public:
  static constexpr uint64_t kUnitBytes = 1024;

  explicit WorkBudget(uint32_t units) : units_(units) {}

  void spend(uint64_t units) { spent_ += units; }
  uint64_t spent() const { return spent_; }
  uint32_t left() const { return static_cast<uint32_t>(units_ - std::min(spent_, units_)); }
  uint64_t left_bytes() const { return left() * kUnitBytes; }

 private:
  uint64_t units_;
  uint64_t spent_ = 0;
};

}  // namespace obj
