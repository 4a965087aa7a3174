// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/disagreements.hh -- counts the ids of which nodes read different puts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/object_id.hh"
#include "directory/server/table/holdings.hh"

namespace obj::directory {

// The table tells when a disagreement begins, and a slow sweep finds out when it has ended.
//
// Lifetime: `holdings` must outlive it.  Threads: the directory's thread.
// Limits:   it counts up to kIdsMax.
class Disagreements {
 public:
  static constexpr size_t kIdsMax = 65'536;

  struct Count {
    uint64_t ids = 0;
    std::string examples{};
  };

  explicit Disagreements(Holdings& holdings);

  // Returns the count at the end of each sweep.
  std::optional<Count> step(uint64_t now_ns);

 private:
  bool examine(const ObjectId& id);

  Holdings& holdings_;
  std::set<ObjectId> ids_;
  ObjectId cursor_{};
  Count count_;  // of this sweep, so far
  uint64_t next_ns_ = 0;
};

}  // namespace obj::directory
