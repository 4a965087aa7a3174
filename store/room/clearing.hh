// SPDX-License-Identifier: Apache-2.0
// store/room/clearing.hh -- which objects must go so that one extent fits.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"
#include "store/room/work_budget.hh"

namespace obj {

// Objects of a stretch that is too long for one call. Anything may have happened to them since.
struct Plan {
  std::deque<ObjectRef> objects;
  // Those that lie outside this range may stay.
  uint64_t start = 0;
  uint64_t end = UINT64_MAX;

  bool is_empty() const { return objects.empty(); }
  void add(const Inventory& inventory, const ObjectEntry& entry);
  // Takes out the next that is still there. Null: there is none, or the budget is cut.
  ObjectEntry* pop(Inventory& inventory, WorkBudget& budget);
  void clear();
};

// Evicting the least recently used objects one after the other makes holes all over the arena, and
// a large object fits in none of them until others are moved. Objects that are clean, or will be
// after a spill, are therefore chosen as a range of the arena: it starts at a cold object and grows
// towards the colder neighbour until the new object fits. For objects of equal size, or in the
// order of their use, that is plain LRU.
//
// Only chooses; nothing is changed but that pinned objects at the cold end become warm.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class Clearing {
 public:
  Clearing(Inventory& inventory, const KnownPins& pins) : inventory_(inventory), pins_(pins) {}

  using Victims = std::vector<ObjectEntry*>;

  // What else must stay from now on; null: nothing.  Lifetime: until the next call.
  void spare(const KnownPins* leased) { spared_ = leased; }

  // Whether what nobody has read yet must stay, too.
  void spare_unread(bool spares_unread) { spares_unread_ = spares_unread; }

  // Starts the search at the coldest object of this worth anew. Among kClean, all others must stay;
  // among kOnlyCopy, a stretch may take both, and also what is being spilled already.
  void restart(Worth worth);

  // A stretch around the coldest object that has room around it, in `victims`; or in long_stretch()
  // if it took several calls. kNone: none of the coldest few has; there may still be one elsewhere.
  // kUnfinished: the next call goes on, and the store may change before that.
  // After kThere, it finds a further stretch, if begin_eviction() was called for the victims.
  // REQUIRES: `victims` is empty.
  Room near_coldest(uint64_t size_bytes, Victims& victims, WorkBudget& budget);

  // The same around one given object, and around the last one again while is_growing().
  Room around(ObjectEntry& seed, uint64_t size_bytes, Victims& victims, WorkBudget& budget);
  Room go_on(uint64_t size_bytes, Victims& victims, WorkBudget& budget);
  bool is_growing() const { return ends_.has_value(); }

  // The caller may take it.
  Plan& long_stretch() { return long_stretch_; }

  bool must_stay(const ObjectEntry& entry) const { return !pins_.may_go(entry) || is_held(entry); }

 private:
  // How many cold objects may be hemmed in, and how many neighbours be looked at in vain, before
  // near_coldest() gives up.
  static constexpr uint32_t kHemmedInMax = 16;
  static constexpr uint32_t kHemmedInCleanMax = 64;  // by others, too
  static constexpr uint32_t kVainStepsMax = 4096;

  // The outermost objects of a stretch whose growth has paused.
  struct Ends {
    ObjectRef lowest;
    ObjectRef highest;
  };

  bool is_held(const ObjectEntry& entry) const {
    return pins_.contains(entry) || (spared_ != nullptr && spared_->contains(entry)) ||
           (spares_unread_ && entry.is_unread);
  }
  ObjectEntry* next_seed(WorkBudget& budget);
  ObjectEntry* after_hemmed_in();
  Room grow(Extent* first, Extent* last, uint64_t size_bytes, Victims& victims, WorkBudget& budget);
  void pause(Extent& first, Extent& last, Victims& victims);
  void add_to_long_stretch(Victims& victims);
  void spare_outside(uint64_t start, uint64_t size_bytes, Victims& victims);
  uint64_t cost_of(Extent* neighbour) const;

  Inventory& inventory_;
  const KnownPins& pins_;
  const KnownPins* spared_ = nullptr;
  bool spares_unread_ = false;
  Worth worth_ = Worth::kOnlyCopy;
  uint32_t seed_slot_ = 0;                  // of the last stretch
  std::optional<uint32_t> hemmed_in_slot_;  // the search goes on after it
  uint32_t hemmed_in_ = 0;
  uint64_t vain_steps_ = 0;
  uint64_t held_seeds_ = 0;       // that next_seed() has passed before it paused
  uint64_t held_new_copies_ = 0;  // that it has passed since restart()
  std::optional<Ends> ends_;
  Plan long_stretch_;
};

}  // namespace obj
