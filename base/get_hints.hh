// SPDX-License-Identifier: Apache-2.0
// base/get_hints.hh -- what a get says about its object beyond the id.
#pragma once

#include <cstdint>

namespace obj {

struct GetHints {
  uint32_t holder = 0;     // the node that a ticket names; 0: none
  bool if_exists = false;  // the get fails when no node has the object, and waits for no put

  bool any() const { return holder != 0 || if_exists; }
};

}  // namespace obj
