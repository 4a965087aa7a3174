// SPDX-License-Identifier: Apache-2.0
// node/get/node_room.hh -- the CallRoom of the daemon: its store, storage and cluster.
#pragma once

#include <algorithm>
#include <cstdint>

#include "node/base/node_parts.hh"
#include "node/get/call.hh"
#include "node/get/call_room.hh"
#include "node/network/remote_objects.hh"
#include "store/object_entry.hh"

namespace obj {

// Lifetime: `parts` must outlive it.  Threads: the reactor thread.
class NodeRoom final : public CallRoom {
 public:
  explicit NodeRoom(const NodeParts& parts)
      : parts_(parts), store_(parts.store), queue_(parts.admission) {}

  Space room() const override { return queue_.budget().room(); }
  uint64_t count_views(uint64_t now_ns) override {
    queue_.budget().count_views(now_ns);
    return queue_.budget().viewed().slots;
  }
  uint64_t needed_bytes(const CallMember& member) const override {
    if (const auto object = store_.look_up(member.id)) {
      return queue_.budget().is_outside_room(*object) ? 0 : extent_bytes(object->placement);
    }
    const SpillCopy* const copy = parts_.find_cold(member.id);
    return copy == nullptr ? 0 : extent_bytes(copy->data_bytes, copy->metadata_bytes);
  }
  uint64_t overflow_bytes() const override {
    return store_.ledger().reserve_capacity_bytes + store_.ledger().fallback_capacity_bytes;
  }
  uint64_t unread_bytes() const override { return store_.uses().unread_bytes(); }
  uint64_t room_for_copies() const override {
    return store_.room().room_for_copies() + store_.room().being_pulled().bytes +
           store_.room().being_restored().bytes;
  }
  // Gets queue behind these reads.
  uint64_t restoring_bytes_max() const override {
    return std::min(store_.ledger().capacity_bytes / 16, uint64_t{64} << 20);
  }

  Allocations allocations() const override {
    return {queue_.waiting(), queue_.waiting_creates(), queue_.wakes(), queue_.is_load_stuck()};
  }
  uint64_t first_create_bytes() const override {
    const CreateSpec* const create = queue_.first_create();
    return create == nullptr ? 0 : extent_bytes(create->data_bytes, create->metadata_bytes);
  }
  bool is_stalled() const override {
    if (!queue_.is_load_stuck() && !queue_.is_create_stuck()) return false;
    const uint64_t loading =
        store_.room().being_pulled().objects + store_.room().being_restored().objects;
    return loading == 0 && !queue_.needs_turn();
  }
  bool has_holds() const override {
    return store_.held().objects > 0 || store_.ledger().reserve.objects > 0;
  }

  bool is_unresponsive(const ObjectId& id) const override {
    return parts_.storage->is_unresponsive(id);
  }
  bool is_being_located(const ObjectId& id) const override {
    return parts_.cluster != nullptr && parts_.cluster->availability(id) == Availability::kUnknown;
  }

 private:
  const NodeParts& parts_;
  const ObjectStore& store_;
  Admission& queue_;
};

}  // namespace obj
