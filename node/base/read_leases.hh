// SPDX-License-Identifier: Apache-2.0
// node/base/read_leases.hh -- copies of ours that other nodes said they are reading.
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
// Threads: the reactor thread; add() and is_kept() also the serving threads.
// Limits:  2 * kLeasesMax; beyond it only replaced copies get one.
class ReadLeases {
 public:
  static constexpr uint64_t kLeaseNs = 1'000'000'000;
  static constexpr size_t kLeasesMax = 16'384;

  // Anything at all: only what is in the store counts.
  void add(ObjectRef ref) {
    const std::scoped_lock lock(mutex_);
    const uint64_t word = make_pin(ref.slot, ref.generation);
    if (young_.size() < kLeasesMax || kept_.contains(word)) young_.insert(word);
  }

  // Whether ReplacedCopies pins the copy.
  void set_kept(ObjectRef ref, bool is_kept) {
    const std::scoped_lock lock(mutex_);
    kept_.erase(make_pin(ref.slot, ref.generation));
    if (is_kept) kept_.insert(make_pin(ref.slot, ref.generation));
  }
  bool is_kept(ObjectRef ref) const {
    const std::scoped_lock lock(mutex_);
    return kept_.contains(make_pin(ref.slot, ref.generation));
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
  mutable std::mutex mutex_;  // guards the sets
  std::unordered_set<uint64_t> young_;
  std::unordered_set<uint64_t> old_;
  std::unordered_set<uint64_t> kept_;
  uint64_t aged_ns_ = 0;
};

}  // namespace obj
