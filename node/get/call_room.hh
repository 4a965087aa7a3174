// SPDX-License-Identifier: Apache-2.0
// node/get/call_room.hh -- what CallAdmission sees of a node.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/object_id.hh"
#include "store/room/memory_budget.hh"

namespace obj {

struct CallMember;

// The daemon's is NodeRoom. The pull simulator has another, on its fake store.
class CallRoom {
 public:
  // The creates, pulls and restores that wait for memory.
  struct Allocations {
    size_t waiting = 0;
    size_t creates = 0;
    uint64_t wakes = 0;          // changes whenever memory may have come back
    bool is_load_stuck = false;  // no room can be made for the first pull or restore
  };

  virtual ~CallRoom() = default;

  // The memory that is not fixed, with the views of the last count_views(): see MemoryBudget.
  virtual Space room() const = 0;
  // Reads all pins. Returns the number of viewed objects.
  virtual uint64_t count_views(uint64_t now_ns) = 0;
  // How much of the room a member needs that was in memory. Its object may have moved since. 0: it
  // lies outside, or has left the node, and another put may have its id when the call loads.
  virtual uint64_t needed_bytes(const CallMember& member) const = 0;
  // The reserve and the fallback file, which restores can use beside the room.
  virtual uint64_t overflow_bytes() const = 0;
  // What prefetches brought and no client has read yet.
  virtual uint64_t unread_bytes() const = 0;
  // What copies may take before only copies must go, those that are being loaded included.
  virtual uint64_t room_for_copies() const = 0;
  // How much prefetches may be reading from this node's storage.
  virtual uint64_t restoring_bytes_max() const = 0;

  virtual Allocations allocations() const = 0;
  // The extent of the first waiting create, or 0.
  virtual uint64_t first_create_bytes() const = 0;
  // Allocations are stuck, and nothing is loading.
  virtual bool is_stalled() const = 0;
  // Calls hold objects, or the reserve does.
  virtual bool has_holds() const = 0;

  // The object's record is in storage that does not answer.
  virtual bool is_unresponsive(const ObjectId& id) const = 0;
  // The directory has not said yet whether any node has the object.
  virtual bool is_being_located(const ObjectId& id) const = 0;
};

}  // namespace obj
