// SPDX-License-Identifier: Apache-2.0
// base/containers/folded_product.hh -- the mixing step of the hashes of private tables.
#pragma once

#include <cstdint>

namespace obj {

// The two halves of the 128-bit product, combined. Each low bit depends on all bits of the factors.
constexpr uint64_t folded_product(uint64_t left, uint64_t right) {
  const __uint128_t product = static_cast<__uint128_t>(left) * right;
  return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64U);
}

// The factor is 2^64 divided by the golden ratio.
constexpr uint64_t spread_bits(uint64_t value) { return folded_product(value, 0x9e3779b97f4a7c15); }

}  // namespace obj
