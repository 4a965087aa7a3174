// SPDX-License-Identifier: Apache-2.0
// node/replicas/given_ids.hh -- the ids of the objects that this node has handed to other nodes
// last.
#pragma once

#include <cstddef>
#include <unordered_set>

#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"

namespace obj {

// Threads: the reactor thread.  Limits: the last kIdsMin ids, and at most as many earlier ones.
class GivenIds {
 public:
  // Twice as many take about 12 MB.
  static constexpr size_t kIdsMin = 131'072;

  void add(const ObjectId& id) {
    if (newer_.size() == kIdsMin) {
      older_.swap(newer_);
      newer_.clear();
    }
    newer_.insert(id);
  }
  void erase(const ObjectId& id) {
    newer_.erase(id);
    older_.erase(id);
  }
  [[nodiscard]] bool contains(const ObjectId& id) const {
    return newer_.contains(id) || older_.contains(id);
  }
  [[nodiscard]] bool empty() const { return newer_.empty() && older_.empty(); }

 private:
  std::unordered_set<ObjectId, SeededIdHash> newer_{0, SeededIdHash::random()};
  std::unordered_set<ObjectId, SeededIdHash> older_{0, SeededIdHash::random()};
};

}  // namespace obj
