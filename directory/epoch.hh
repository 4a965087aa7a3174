// SPDX-License-Identifier: Apache-2.0
// directory/epoch.hh -- names one period in which one directory leads.
#pragma once

#include <cstdint>

namespace obj::directory {

struct Epoch {
  uint64_t store = 0;  // the random identity of the decision store; never 0 in a real epoch
  uint64_t term = 0;   // grows with each leader of that store

  friend bool operator==(const Epoch&, const Epoch&) = default;
};

}  // namespace obj::directory
