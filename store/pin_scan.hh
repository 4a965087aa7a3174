// SPDX-License-Identifier: Apache-2.0
// store/pin_scan.hh -- which objects do readers hold? The half of the pin protocol that is ours.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/inventory.hh"
#include "store/readers.hh"
#include "store/shared/pin_cell.hh"

namespace obj {

// Reads all pin cells once for each call, and believes none of them: a cell counts only if it names
// slot and generation of an object that is here.
//
// That an object is not pinned is certain only if its slot was Evicting before the call: see "Pins"
// in docs/internals/pin_protocol.md. For other objects the answer is a snapshot.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class PinScan {
 public:
  PinScan(const Inventory& inventory, Readers& readers)
      : inventory_(inventory), readers_(readers), is_candidate_(inventory.table().slot_count()) {}

  // How many cells name it.
  uint32_t count(ObjectRef ref);
  // The same for each of them, in their order, with one look; none: without a look.
  std::vector<uint32_t> count(std::span<const ObjectRef> refs);

  // Moves those of `candidates` that a reader holds to `pinned`. Keeps the order of both.
  // REQUIRES: candidates are slots of objects that are here, all different.
  void split(std::vector<uint32_t>& candidates, std::vector<uint32_t>& pinned);

  // All pins that are true, with what they pin, each {session, slot} once.
  struct View {
    SessionId session;
    uint32_t slot;

    friend auto operator<=>(const View&, const View&) = default;
  };
  const std::vector<View>& views();

  // Calls function(session, slot) for every pin that is true, as often as it is there.
  template <class Function>
  void for_each(Function function) {
    collect();
    for (const HeldPin& pin : pins_) {
      if (names_nothing(pin.word)) continue;
      const uint32_t slot = pin_slot(pin.word);
      if (inventory_.table().is_pin_of(pin.word, slot)) function(pin.session, slot);
    }
  }

  // Appends the words of all pins, unchecked but for naming a slot.
  void append_words(std::vector<uint64_t>& words);

  // Calls function(slot) for every copy that a reader elsewhere is in the middle of. Costs no look
  // at the pins.
  template <class Function>
  void for_each_lease(Function function) {
    leases_.clear();
    readers_.collect_leases(leases_);
    for (const uint64_t word : leases_) {
      if (names_nothing(word)) continue;
      const uint32_t slot = pin_slot(word);
      if (inventory_.table().is_pin_of(word, slot)) function(slot);
    }
  }

  uint64_t scans() const { return scans_; }
  // Cells that were in use at the last one: what the next one will cost.
  size_t pins_seen() const { return pins_.size(); }

 private:
  // Nonsense, since a cell that is 0 is not collected.
  static bool names_nothing(uint64_t word) { return (word & 0xffffffff) == 0; }
  void collect();

  const Inventory& inventory_;
  Readers& readers_;
  std::vector<HeldPin> pins_;       // of the last collect(); its memory is reused
  std::vector<uint64_t> leases_;    // scratch of for_each_lease()
  std::vector<View> views_;         // scratch of views()
  std::vector<bool> is_candidate_;  // by slot; all false between calls
  uint64_t scans_ = 0;
};

// Discards the objects in `slots` and counts them in `evicted`, except those that a reader holds,
// which are given back. REQUIRES: Inventory::begin_eviction() was called for each.
void evict_unpinned(Inventory& inventory, PinScan& pins, std::vector<uint32_t>& slots,
                    Holding& evicted);

// Which objects a search may take, unless somebody holds them: clean ones, or only copies too.
enum class Going : uint8_t { kClean, kAll };

inline bool is_going(const ObjectEntry& entry, Going going) {
  return entry.place == Place::kEvictable &&
         (going == Going::kAll || entry.worth() == Worth::kClean);
}

// The evictable objects that readers were seen to hold, so that a search passes over them.
// A hint, good for one call of the eviction: pins come and go without telling us.
class KnownPins {
 public:
  KnownPins(const Inventory& inventory, Going going)
      : inventory_(inventory), going_(going), is_known_(inventory.table().slot_count()) {}

  // Whether it may be chosen, did nobody hold it.
  bool may_go(const ObjectEntry& entry) const { return is_going(entry, going_); }

  void forget();
  // Forgets, and asks anew.
  void learn(PinScan& pins);
  // Likewise, of what readers elsewhere are in the middle of.
  void learn_leases(PinScan& pins);
  void add(uint32_t slot);

  bool contains(const ObjectEntry& entry) const { return is_known_[inventory_.slot_of(entry)]; }
  // Their slots, each once, of those that may go at all. All are in the recency list, as long as
  // none of them is evicted.
  const std::vector<uint32_t>& slots() const { return slots_; }
  uint64_t bytes() const { return bytes_; }

 private:
  const Inventory& inventory_;
  const Going going_;
  std::vector<bool> is_known_;  // by slot
  std::vector<uint32_t> slots_;
  uint64_t bytes_ = 0;
};

}  // namespace obj
