// SPDX-License-Identifier: Apache-2.0
// node/base/unconfirmed_policy.hh -- the values of the key unconfirmed_objects.
#pragma once

#include <cstdint>

namespace obj {

// What a node does with objects that may have been deleted while it was away.
enum class UnconfirmedPolicy : uint8_t { kWithhold, kServe, kDrop };

}  // namespace obj
