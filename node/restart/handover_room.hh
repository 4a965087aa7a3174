// SPDX-License-Identifier: Apache-2.0
// node/restart/handover_room.hh -- the memory that a handover takes: a manifest and a second table.
#pragma once

#include <cstdint>
#include <string>

#include "base/memory_limit.hh"
#include "node/put/memory_governor.hh"
#include "store/object_store.hh"

namespace obj {

// The gauge hardly falls when objects go, but the successor starts with a new heap. Its memory is
// therefore computed: what was used at the construction, less what evicted objects are sure to
// save.
//
// Lifetime: all parts must outlive it.  Threads: the reactor thread.
class HandoverRoom {
 public:
  HandoverRoom(const MemoryLimit& limit, MemoryGovernor& governor, const ObjectStore& store,
               uint64_t table_bytes);

  // An estimate.
  [[nodiscard]] uint64_t manifest_bytes() const;
  // A sentence with cause and fix if the handover would pass the limit now. Otherwise it is empty.
  [[nodiscard]] std::string why_short() const;
  // False if the handover would not fit even without all objects that may be dropped.
  [[nodiscard]] bool may_fit() const;
  // Evicts a share of those objects if the handover does not fit. Returns false if it fits, or if
  // none can go.
  bool evict_some();

 private:
  // The least that the objects take of the heap.
  [[nodiscard]] uint64_t heap_bytes() const;
  // If this share of the present objects stays.
  [[nodiscard]] uint64_t peak_bytes(double share = 1) const;

  const MemoryLimit& limit_;
  MemoryGovernor& governor_;
  const ObjectStore& store_;
  uint64_t table_bytes_;
  uint64_t other_bytes_;  // what was used beside heap_bytes()
};

}  // namespace obj
