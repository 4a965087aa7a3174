// SPDX-License-Identifier: Apache-2.0
// node/serve/read_leases.hh -- copies of ours that other nodes said they are reading.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <unordered_set>
#include <utility>
#include <vector>

#include "store/object_ref.hh"
#include "store/shared/pin_cell.hh"

namespace obj {

// Evictions spare them while other victims will do, so that readers need not begin again, and a
// replace keeps them. No byte depends on it: a reader looks at the generation whatever we promised.
//
// A lease lasts from kLeaseNs to twice that, and is renewed by adding it again. There are two sets
// by age and no deadline of each, so that nobody must wake up for one to end.
//
// Threads: the reactor thread; add() also the serving threads.
// Limits:  2 * kLeasesMax; beyond it the later ones are not kept.
class ReadLeases {
 public:
  static constexpr uint64_t kLeaseNs = 1'000'000'000;
  static constexpr size_t kLeasesMax = 1024;

  // Anything at all: only what is in the store counts.
  void add(ObjectRef ref) {
    const std::scoped_lock lock(mutex_);
    if (young_.size() < kLeasesMax) young_.insert(make_pin(ref.slot, ref.generation));
  }

  bool contains(ObjectRef ref) const {
    const std::scoped_lock lock(mutex_);
    const uint64_t word = make_pin(ref.slot, ref.generation);
    return young_.contains(word) || old_.contains(word);
  }

  // Time passed. Late: leases last longer, and the next eviction spares them once more.
  void step(uint64_t now_ns) {
    if (now_ns - aged_ns_ < kLeaseNs) return;
    aged_ns_ = now_ns;
    const std::scoped_lock lock(mutex_);
    old_ = std::exchange(young_, {});
  }

  // Appends their pin words. One that was renewed is there twice.
  void collect(std::vector<uint64_t>& words) const {
    const std::scoped_lock lock(mutex_);
    words.insert(words.end(), young_.begin(), young_.end());
    words.insert(words.end(), old_.begin(), old_.end());
  }

 private:
  mutable std::mutex mutex_;  // guards both sets
  std::unordered_set<uint64_t> young_;
  std::unordered_set<uint64_t> old_;
  uint64_t aged_ns_ = 0;
};

}  // namespace obj
