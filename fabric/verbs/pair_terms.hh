// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/pair_terms.hh -- what the two ends of a queue pair have in common. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "fabric/verbs/device/adapter.hh"

namespace obj::verbs {

struct PairTerms {
  uint32_t mtu_bytes = 0;
  uint8_t reads_max = 0;  // on the wire at once
};

// Both ends come to the same. What is more than the weaker one can do would break the queue pair.
inline PairTerms agree(const QueueAddress& own, const QueueAddress& partner) {
  return {.mtu_bytes = std::min(own.mtu_bytes, partner.mtu_bytes),
          .reads_max = std::min(own.reads_max, partner.reads_max)};
}

}  // namespace obj::verbs
