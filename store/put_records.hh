// SPDX-License-Identifier: Apache-2.0
// store/put_records.hh -- the version, attributes, name and holds of the object in each slot.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/attributes.hh"
#include "base/containers/name_index.hh"
#include "base/version_clock.hh"
#include "store/ledger.hh"
#include "store/object_entry.hh"

namespace obj {

// What does not fit into the cache line of an ObjectEntry.
//
// A put enters the index of names at once. A copy that is pulled or restored only sets a bit, so
// that a get pays nothing for lists. It enters the index when somebody lists, if it is still here.
//
// Threads: the reactor thread.
class PutRecords {
 public:
  struct Put {
    Version version = 0;
    AttributesRef attributes;
    uint32_t holds = 0;
    uint32_t moves = 0;  // each has raised the generation by one
  };

  explicit PutRecords(uint32_t slot_count) : is_deferred_(slot_count) { puts_.reserve(slot_count); }

  Put& operator[](uint32_t slot) { return puts_[slot]; }
  const Put& operator[](uint32_t slot) const { return puts_[slot]; }
  // Lets add() take the first slots in any order.
  void resize(uint32_t slots_used) { puts_.resize(slots_used); }
  [[gnu::always_inline]] void add(uint32_t slot, const CreateSpec& spec) {
    if (slot == puts_.size()) puts_.emplace_back();
    Put& put = puts_[slot];  // remove() left it without attributes and holds
    put.version = spec.version;
    put.moves = 0;
    if (spec.attributes) {
      put.attributes = spec.attributes;
      spec.creator > kClientSessionMax ? defer(slot) : names_.insert(spec.attributes);
    }
    clock_.observe(spec.version);
  }
  // REQUIRES: it is not held.
  [[gnu::always_inline]] void remove(uint32_t slot) {
    if (!puts_[slot].attributes) return;
    const AttributesRef attributes = std::exchange(puts_[slot].attributes, {});
    if (!take_deferred(slot)) names_.erase(attributes);
  }
  VersionClock& clock() { return clock_; }

  // These count the holds of a sealed object (ObjectStore::hold()). The caller changes its place.
  void add_hold(uint32_t slot, const ObjectEntry& entry) {
    if (puts_[slot].holds++ == 0 && !entry.is_apart()) count_held(entry);
  }
  // REQUIRES: is_held(slot).
  void remove_hold(uint32_t slot, const ObjectEntry& entry) {
    if (--puts_[slot].holds == 0 && !entry.is_apart()) held_.remove(entry.size_bytes);
  }
  // Counts a held object that has just moved into the arena.
  void count_held(const ObjectEntry& entry) { held_.add(entry.size_bytes); }
  [[nodiscard]] bool is_held(uint32_t slot) const { return puts_[slot].holds > 0; }
  // The held objects in the arena.
  [[nodiscard]] const Holding& held() const { return held_; }

  [[nodiscard]] const NameIndex& names() const { return names_; }
  // Adds a few thousand of the deferred names. Returns whether none is left.
  [[nodiscard]] bool complete_names() {
    constexpr uint32_t kNamesMax = 2048;
    for (uint32_t added = 0; deferred_ > 0 && added < kNamesMax; first_deferred_++) {
      if (!take_deferred(first_deferred_)) continue;
      names_.insert(puts_[first_deferred_].attributes);
      added++;
    }
    if (deferred_ == 0) first_deferred_ = UINT32_MAX;
    return deferred_ == 0;
  }

 private:
  void defer(uint32_t slot) {
    is_deferred_[slot] = true;
    deferred_++;
    first_deferred_ = std::min(first_deferred_, slot);
  }
  bool take_deferred(uint32_t slot) {
    if (!is_deferred_[slot]) return false;
    is_deferred_[slot] = false;
    deferred_--;
    return true;
  }

  std::vector<Put> puts_;  // by slot; reserved for all, but only those that were used take memory
  VersionClock clock_;
  Holding held_;
  NameIndex names_;
  std::vector<bool> is_deferred_;  // by slot
  uint32_t deferred_ = 0;
  uint32_t first_deferred_ = UINT32_MAX;  // none is in a slot before it
};

}  // namespace obj
