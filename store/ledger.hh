// SPDX-License-Identifier: Apache-2.0
// store/ledger.hh -- the one account of the node's memory: who has how much of it, and why.
#pragma once

#include <cstdint>
#include <string>

#include "store/object_ref.hh"

namespace obj {

// Objects and the bytes of their extents (rounded as allocated).
struct Holding {
  uint64_t objects = 0;
  uint64_t bytes = 0;

  void add(uint64_t extent_bytes) {
    objects++;
    bytes += extent_bytes;
  }
  void remove(uint64_t extent_bytes) {
    objects--;
    bytes -= extent_bytes;
  }
  friend bool operator==(const Holding&, const Holding&) = default;
};

// capacity_bytes is always the sum of free_bytes, unsealed, sealed, withdrawn and withheld.
struct Ledger {
  uint64_t capacity_bytes = 0;
  uint64_t free_bytes = 0;
  Holding unsealed;       // being created
  Holding sealed;         // in the index, readable; includes owner_pinned
  Holding owner_pinned;   // the part of `sealed` that named owners keep
  Holding kept;           // the part of `sealed` that is never dropped; storage may take it
  Holding kept_in_place;  // the part of `kept` that has no storage to go to, less owner_pinned
  Holding secondary;      // the part of `sealed` that was pulled from other nodes
  Holding being_spilled;  // the part of `sealed` that is on its way to storage
  Holding spilled;        // the part of `sealed` that is safe in a spill record too
  Holding withdrawn;      // removed, but still read by somebody
  Holding withheld;       // see WithheldObjects::add()
  Holding withheld_kept;  // the part of `withheld` that is kept, and has no storage to go to

  // The end of the arena, and in none of the above: the reserve, which only restores may take, and
  // what lies in it, in any state.
  uint64_t reserve_capacity_bytes = 0;  // 0: there is none
  Holding reserve;

  // Beside the arena, and in none of the above: what lies in the fallback file, in any state.
  uint64_t fallback_capacity_bytes = 0;  // 0: there is none
  Holding fallback;

  friend bool operator==(const Ledger&, const Ledger&) = default;
};

// Counted since the start.
struct StoreCounters {
  Holding evicted;
  Holding moved;           // within the arena
  uint64_t work = 0;       // what create() spent on making room: see store/room/work_budget.hh
  uint64_t looks = 0;      // of all searches: see there too
  uint64_t pin_scans = 0;  // batches for which all pin cells were read
};

// A new object fails although `unheld_bytes` suffice if it is larger than the largest gap.
struct Fragmentation {
  uint64_t unheld_bytes = 0;       // free or evictable
  uint64_t largest_gap_bytes = 0;  // between objects that cannot move
};

// One holder of memory that cannot be evicted.
struct Blocker {
  enum class Why : uint8_t {
    kUnsealed,     // a client makes it
    kViewed,       // a client reads it
    kOwnerPinned,  // a named owner keeps it
    kWithdrawn,    // removed, but a client still reads it
    kPulled,       // being pulled here
    kRemote,       // held by the daemon, for gets that wait or for other nodes
    kSpilling,     // being written to storage
    kRestoring,    // being read back from storage
    kUnspilled,    // the only copies, which storage does not take
    kKept,         // kept objects on a node without storage
    kWithheld,     // they may have been deleted while the node was away
  };
  Why why;
  SessionId session = 0;  // whose it is; 0 if an owner's
  std::string owner;      // kOwnerPinned
  Holding held;
  ScopeId scope = kNoScope;  // kKept

  friend bool operator==(const Blocker&, const Blocker&) = default;
};

}  // namespace obj
