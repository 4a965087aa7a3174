// SPDX-License-Identifier: Apache-2.0
// directory/server/freed_puts.hh -- which puts were freed lately.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/object_id.hh"

namespace obj::directory {

// A copy may be on its way to a node while its object is freed, and be reported afterwards. The put
// that it comes from tells it from a new object of the same id.
//
// Threads: the reactor thread.
class FreedPuts {
 public:
  // As many as are freed while a pull takes its time. Beyond it the oldest is forgotten.
  static constexpr size_t kRememberedMax = 1 << 16;

  // `seed`: of the hash, so that nobody can choose ids that collide.
  explicit FreedPuts(uint64_t seed) : origins_(0, IdHash{seed}) {}

  void add(const ObjectId& id, uint32_t origin) {
    std::vector<uint32_t>& known = origins_[id];
    if (std::ranges::count(known, origin) > 0) return;
    if (known.size() == kOriginsMax) known.erase(known.begin());
    known.push_back(origin);
    const Put put{id, origin};
    if (in_order_.size() < kRememberedMax) return in_order_.push_back(put);
    forget(std::exchange(in_order_[oldest_], put));
    oldest_ = (oldest_ + 1) % kRememberedMax;
  }
  bool contains(const ObjectId& id, uint32_t origin) const {
    if (origins_.empty()) return false;
    const auto known = origins_.find(id);
    return known != origins_.end() && std::ranges::count(known->second, origin) > 0;
  }

 private:
  // Of one id. Origins are random: among thousands there would one day be that of a new put.
  static constexpr size_t kOriginsMax = 16;

  struct Put {
    ObjectId id;
    uint32_t origin;
  };
  struct IdHash {
    uint64_t seed;
    size_t operator()(const ObjectId& id) const { return hash(id, seed); }
  };

  void forget(const Put& put) {
    const auto known = origins_.find(put.id);
    if (known == origins_.end()) return;
    std::erase(known->second, put.origin);
    if (known->second.empty()) origins_.erase(known);
  }

  std::unordered_map<ObjectId, std::vector<uint32_t>, IdHash> origins_;
  std::vector<Put> in_order_;  // as they were freed; a ring once it is full
  size_t oldest_ = 0;
};

}  // namespace obj::directory
