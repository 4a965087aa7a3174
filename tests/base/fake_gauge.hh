// SPDX-License-Identifier: Apache-2.0
// tests/base/fake_gauge.hh -- memory that rises with what is live, and falls only when it is
// trimmed. Fault: an allocator that can give nothing back.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>

#include "base/memory_limit.hh"

namespace obj {

class FakeGauge : public MemoryGauge {
 public:
  uint64_t private_bytes() override {
    resident_ = std::max(resident_, live_bytes());
    return resident_;
  }
  void trim() override {
    trims++;
    if (can_trim) resident_ = live_bytes();
  }

  std::function<uint64_t()> live_bytes = [] { return 0; };
  bool can_trim = false;
  uint32_t trims = 0;

 private:
  uint64_t resident_ = 0;
};

}  // namespace obj
