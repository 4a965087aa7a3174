// SPDX-License-Identifier: Apache-2.0
// store/room/leased_moves.hh -- limits how often an object moves while another node reads it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "store/inventory.hh"
#include "store/readers.hh"
#include "store/shared/pin_cell.hh"

namespace obj {

// Each move costs a remote reader its unverified chunks and a message from the directory. An object
// therefore moves for at most kMovesMax creates during one read lease, and then rests until the
// lease expires.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class LeasedMoves {
 public:
  static constexpr uint32_t kMovesMax = 4;

  LeasedMoves(const Inventory& inventory, Readers& readers)
      : inventory_(inventory), readers_(readers) {}

  // The moves until the next call are for one create, and count as one.
  void begin_create() { create_++; }
  // Reads the leases. The other functions answer as of this call.
  void learn() {
    leases_.clear();
    readers_.collect_leases(leases_);
    std::ranges::sort(leases_);
    std::erase_if(moves_, [this](const auto& each) {
      const auto& [slot, moves] = each;
      return !inventory_.holds({slot, moves.generation}) ||
             !std::ranges::binary_search(leases_, moves.lease);
    });
  }

  bool is_leased(uint32_t slot) const {
    const uint64_t word = make_pin(slot, inventory_.table().generation(slot));
    return std::ranges::binary_search(leases_, word) || moves_.contains(slot);
  }
  bool must_rest(uint32_t slot) const {
    const auto found = moves_.find(slot);
    return found != moves_.end() && is_used_up(found->second);
  }
  template <class Visit>
  void for_each_resting(Visit visit) const {
    for (const auto& [slot, moves] : moves_) {
      if (is_used_up(moves)) visit(slot);
    }
  }

  void on_moved(ObjectRef from) {
    const uint64_t word = make_pin(from.slot, from.generation);
    if (!moves_.contains(from.slot) && !std::ranges::binary_search(leases_, word)) return;
    Moves& moves = moves_.try_emplace(from.slot, Moves{.lease = word}).first->second;
    moves.generation = inventory_.table().generation(from.slot);
    if (std::exchange(moves.last_create, create_) != create_) moves.count++;
  }

 private:
  struct Moves {
    uint64_t lease;           // the pin word of the lease at the first move
    uint64_t generation = 0;  // the object's present one
    uint64_t last_create = 0;
    uint32_t count = 0;
  };

  bool is_used_up(const Moves& moves) const {
    return moves.count >= kMovesMax && moves.last_create != create_;
  }

  const Inventory& inventory_;
  Readers& readers_;
  std::vector<uint64_t> leases_;     // pin words, ascending
  std::map<uint32_t, Moves> moves_;  // by slot
  uint64_t create_ = 0;
};

}  // namespace obj
