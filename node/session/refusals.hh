// SPDX-License-Identifier: Apache-2.0
// node/session/refusals.hh -- which refusals of clients are worth a line in the log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

namespace obj {

// A client that tries again for ever must not fill the disk: each reason is told when it comes up
// first, and then at ten times, a hundred times and so on.
//
// Limits: kReasonsMax reasons, which are then forgotten.
class Refusals {
 public:
  static constexpr size_t kReasonsMax = 64;

  // Counts one more. How many there were for this reason, if that is to be logged; else 0.
  uint64_t add(const std::string& reason);

 private:
  struct Count {
    uint64_t refused = 0;
    uint64_t next_told = 1;
  };
  std::unordered_map<std::string, Count> counts_;
};

}  // namespace obj
