// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/pkey.hh -- the two parts of an InfiniBand partition key.
#pragma once

#include <cstdint>

namespace obj::verbs {

// 0: the key is not valid, as in an unused entry of a port's table.
constexpr int partition_of(uint16_t pkey) { return pkey & 0x7fff; }
constexpr bool is_full_member(uint16_t pkey) { return (pkey & 0x8000) != 0; }

}  // namespace obj::verbs
