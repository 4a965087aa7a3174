// SPDX-License-Identifier: Apache-2.0
// fabric/payload_counts.hh -- which threads have moved the bytes of reads.
#pragma once

#include <cstdint>

namespace obj {

struct PayloadCounts {
  uint64_t core_bytes = 0;
  uint64_t worker_bytes = 0;

  friend PayloadCounts operator+(const PayloadCounts& a, const PayloadCounts& b) {
    return {a.core_bytes + b.core_bytes, a.worker_bytes + b.worker_bytes};
  }
};

}  // namespace obj
