// SPDX-License-Identifier: Apache-2.0
// base/put_origin.hh -- the number that names a put in all its copies. Pure.
#pragma once

#include <cstdint>
#include <initializer_list>

namespace obj {

// From the place of the put's first copy. All releases compute the same.
constexpr uint32_t put_origin(uint32_t node, uint64_t incarnation, uint32_t slot,
                              uint64_t generation) {
  uint64_t mixed = incarnation * 0x9e3779b97f4a7c15 + node;
  for (const uint64_t part : {uint64_t{slot}, generation}) {
    mixed = (mixed ^ mixed >> 29) * 0xbf58476d1ce4e5b9 + part;
  }
  mixed = (mixed ^ mixed >> 32) * 0x94d049bb133111eb;
  return static_cast<uint32_t>(mixed >> 32);
}

}  // namespace obj
