// SPDX-License-Identifier: Apache-2.0
// directory/server/dead_copies.hh -- of which puts nodes had copies that are dead, or were taken
// for it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"

namespace obj::directory {

// A node that returns brings its copies back: records from its own disk, or all it has if it was
// only cut off. Those that were freed meanwhile must not come to life again. The put tells them
// from a new object of the same id, so it is remembered when the copy is taken out.
//
// Threads: the reactor thread.
class DeadCopies {
 public:
  // As many as a large node leaves behind, and at most some 80 MB. Beyond it the oldest is
  // forgotten.
  static constexpr size_t kRememberedMax = 1 << 20;

  // `seed`: of the hash, so that nobody can choose ids that collide.
  explicit DeadCopies(uint64_t seed, size_t remembered_max = kRememberedMax)
      : remembered_max_(remembered_max), puts_(0, SeededIdHash{seed}) {}

  // `is_freed`: its node was told to delete it, and may have died first.
  void add(const ObjectId& id, uint32_t origin, bool is_freed) {
    auto put = find(id, origin);
    if (put == puts_.end()) {
      make_room();
      put = puts_.emplace(id, Put{origin});
      remember({id, origin});
    }
    if (is_freed) free(put->second);
  }
  // All puts of that id.
  void free(const ObjectId& id) {
    const auto [first, last] = puts_.equal_range(id);
    std::for_each(first, last, [this](auto& entry) { free(entry.second); });
  }
  bool is_freed(const ObjectId& id, uint32_t origin) const {
    if (freed_ == 0) return false;
    const auto [first, last] = puts_.equal_range(id);
    return std::any_of(first, last, [origin](const auto& entry) {
      return entry.second.origin == origin && entry.second.is_freed;
    });
  }

 private:
  struct Put {
    uint32_t origin;
    bool is_freed = false;
  };
  using Puts = std::unordered_multimap<ObjectId, Put, SeededIdHash>;
  struct Name {
    ObjectId id;
    uint32_t origin;
  };

  Puts::iterator find(const ObjectId& id, uint32_t origin) {
    const auto [first, last] = puts_.equal_range(id);
    const auto found =
        std::find_if(first, last, [&](const auto& entry) { return entry.second.origin == origin; });
    return found == last ? puts_.end() : found;
  }
  void free(Put& put) {
    if (!put.is_freed) freed_++;
    put.is_freed = true;
  }
  void make_room() {
    if (in_order_.size() < remembered_max_) return;
    const auto oldest = find(in_order_[oldest_].id, in_order_[oldest_].origin);
    if (oldest->second.is_freed) freed_--;
    puts_.erase(oldest);
  }
  void remember(const Name& name) {
    if (in_order_.size() < remembered_max_) return in_order_.push_back(name);
    in_order_[oldest_] = name;
    oldest_ = (oldest_ + 1) % remembered_max_;
  }

  const size_t remembered_max_;
  Puts puts_;
  std::vector<Name> in_order_;  // the same; a ring once it is full
  size_t oldest_ = 0;
  size_t freed_ = 0;  // of them, so that reports cost nothing while there are none
};

}  // namespace obj::directory
