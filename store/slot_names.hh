// SPDX-License-Identifier: Apache-2.0
// store/slot_names.hh -- the names of the objects in the table.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/attributes.hh"
#include "base/containers/name_index.hh"

namespace obj {

// A put enters the index at once. A copy that is pulled or restored only sets a bit, so that a get
// pays nothing for lists. It enters the index when somebody lists, if it is still here then.
//
// Threads: the reactor thread.
class SlotNames {
 public:
  explicit SlotNames(uint32_t slot_count) : is_deferred_(slot_count) {}

  void add(const AttributesRef& attributes) { index_.insert(attributes); }
  void defer(uint32_t slot) {
    is_deferred_[slot] = true;
    deferred_++;
    first_deferred_ = std::min(first_deferred_, slot);
  }
  void remove(uint32_t slot, const AttributesRef& attributes) {
    if (!take_deferred(slot)) index_.erase(attributes);
  }

  // Adds at most `count_max` of the deferred ones. True: none is left.
  template <class AttributesOf>
  [[nodiscard]] bool catch_up(uint32_t count_max, const AttributesOf& attributes_of) {
    for (uint32_t added = 0; deferred_ > 0 && added < count_max; first_deferred_++) {
      if (!take_deferred(first_deferred_)) continue;
      index_.insert(attributes_of(first_deferred_));
      added++;
    }
    if (deferred_ == 0) first_deferred_ = UINT32_MAX;
    return deferred_ == 0;
  }
  [[nodiscard]] const NameIndex& index() const { return index_; }

 private:
  bool take_deferred(uint32_t slot) {
    if (!is_deferred_[slot]) return false;
    is_deferred_[slot] = false;
    deferred_--;
    return true;
  }

  NameIndex index_;
  std::vector<bool> is_deferred_;  // by slot
  uint32_t deferred_ = 0;
  uint32_t first_deferred_ = UINT32_MAX;  // none is in a slot before it
};

}  // namespace obj
