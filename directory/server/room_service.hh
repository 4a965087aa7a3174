// SPDX-License-Identifier: Apache-2.0
// directory/server/room_service.hh -- keeps the table within the memory limit of its process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>

#include "base/fields.hh"
#include "base/memory_limit.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/topic.hh"

namespace obj::directory {

// Only nodes can drop objects or refuse puts, so it tells them of the pressure. If the table still
// grows to the ceiling, it takes no further objects.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class RoomService : public DirectoryService {
 public:
  RoomService(DirectoryState& state, NodeChannel& nodes)
      : state_(state), nodes_(nodes), headroom_(state.options().memory_limit) {}

  bool on_message(NodeId /*from*/, std::span<const std::byte> /*message*/) override {
    return false;
  }
  void on_connected(const NodeRef& node) override { connected_.insert(node.node); }
  void on_disconnected(NodeId node) override { connected_.erase(node); }
  void step(uint64_t now_ns) override {
    constexpr uint64_t kRepeatNs = 100'000'000;
    const uint32_t objects = state_.objects();
    if (headroom_.is_due(objects, now_ns)) {
      headroom_.measure(objects, now_ns);
      state_.set_takes_objects(!headroom_.is_at_ceiling());
    }
    const Pressure pressure = headroom_.pressure(objects);
    if (pressure == told_ && now_ns < repeat_at_ns_) return;
    told_ = pressure;
    repeat_at_ns_ = pressure == Pressure::kNone ? kForeverNs : now_ns + kRepeatNs;
    const ByteWriter notice = encode_record(RoomNotice{pressure});
    for (const NodeId node : connected_) nodes_.send(node, Topic::kRoom, notice.bytes());
  }
  [[nodiscard]] uint64_t next_deadline_ns() const override { return repeat_at_ns_; }

 private:
  DirectoryState& state_;
  NodeChannel& nodes_;
  Headroom headroom_;
  std::set<NodeId> connected_;
  Pressure told_ = Pressure::kNone;
  uint64_t repeat_at_ns_ = kForeverNs;
};

}  // namespace obj::directory
