// SPDX-License-Identifier: Apache-2.0
// directory/server/room_service.hh -- keeps the table within the memory limit of its process.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>

#include "base/fields.hh"
#include "base/log.hh"
#include "base/memory_limit.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/member_service.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"
#include "directory/topic.hh"

namespace obj::directory {

// Only nodes can drop objects or refuse puts, so it tells them of the pressure. If the table still
// grows to the ceiling, it takes no further objects.
//
// Only nodes know when their objects were used. They answer each notice with the age of their
// coldest ones, and the next notice asks only for objects that are nearly as old as the oldest.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class RoomService : public DirectoryService, private ObjectObserver {
 public:
  RoomService(DirectoryState& state, NodeChannel& nodes, MemberService& members)
      : state_(state), nodes_(nodes), members_(members), headroom_(state.options().memory_limit) {
    state_.holdings().add_observer(*this);
  }

  bool on_message(NodeId from, std::span<const std::byte> message) override {
    const auto answer = decode_record<RoomAnswer>(message);
    const auto node = connected_.find(from);
    if (answer && node != connected_.end()) node->second = Heard{*answer, state_.now_ns()};
    return answer.has_value();
  }
  // The answer to this notice says how old the objects are that the node brings along.
  void on_connected(const NodeRef& node) override {
    connected_[node.node] = Heard{{}, state_.now_ns()};
    if (state_.options().memory_limit == nullptr) return;
    nodes_.send(node.node, Topic::kRoom, encode_record(RoomNotice{}).bytes());
  }
  void on_disconnected(NodeId node) override { connected_.erase(node); }
  void step(uint64_t now_ns) override {
    const uint32_t objects = state_.objects();
    if (headroom_.is_due(objects, now_ns)) {
      shed_lost_members();
      headroom_.measure(objects, now_ns);
      state_.set_takes_objects(!headroom_.is_at_ceiling());
    }
    const Pressure pressure = headroom_.pressure(objects);
    if (pressure == told_ && now_ns < repeat_at_ns_) return;
    told_ = pressure;
    repeat_at_ns_ = pressure == Pressure::kNone ? kForeverNs : now_ns + kRepeatNs;
    if (pressure != Pressure::kNone) warn();
    const ByteWriter notice = encode_record(notice_of(pressure, now_ns));
    for (const auto& [node, heard] : connected_) nodes_.send(node, Topic::kRoom, notice.bytes());
  }
  [[nodiscard]] uint64_t next_deadline_ns() const override { return repeat_at_ns_; }

 private:
  struct Heard {
    RoomAnswer answer;
    uint64_t at_ns;
  };

  static constexpr uint64_t kRepeatNs = 100'000'000;
  // Fewer cache copies than this part of the objects may all be pinned, and would free little.
  static constexpr uint64_t kCacheShare = 64;

  // What the leader knows of lost members goes before any object of a living node.
  void shed_lost_members() {
    const MemoryLimit& limit = *state_.options().memory_limit;
    if (state_.members().holding().empty() || limit.used_bytes() <= limit.mark_bytes()) return;
    if (members_.forget_lost_copies()) limit.trim();
  }

  void on_copy_changed(const LocationChange& change, ChangeCause /*cause*/) override {
    if (!change.shape.attributes.is_cache()) return;
    if (change.kind == ChangeKind::kAdded) cache_copies_++;
    if (change.kind == ChangeKind::kRemoved) cache_copies_--;
  }

  void warn() const {
    log::remind(log::Level::kWarn, "directory_memory_limit_reached",
                {{"limit_bytes", state_.options().memory_limit->limit_bytes()},
                 {"objects", state_.objects()},
                 {"note", "nodes evict cache objects and pulled copies, then refuse puts"},
                 {"mend", "raise memory_limit of objdir, or of the node that runs the directory"}});
  }

  // Three quarters of the greatest age that the node's objects can have by now. A node that is slow
  // to answer thus keeps the others from dropping warmer objects in its place.
  [[nodiscard]] static uint64_t age_for(const Heard& heard, uint64_t now_ns) {
    return (heard.answer.age_ns / 4 + (now_ns - std::min(now_ns, heard.at_ns)) / 4) * 3;
  }

  // The allowances of all nodes add up to a part of the room between kFull and the ceiling.
  [[nodiscard]] RoomNotice notice_of(Pressure pressure, uint64_t now_ns) const {
    const uint64_t share = state_.objects() / kCacheShare;
    uint64_t age_ns = 0;
    for (const auto& [node, heard] : connected_) age_ns = std::max(age_ns, age_for(heard, now_ns));
    uint64_t cold_nodes = 0;
    for (const auto& [node, heard] : connected_) {
      if (age_for(heard, now_ns) >= age_ns / 4 * 3) cold_nodes++;
    }
    const auto quota = static_cast<uint32_t>(share / std::max<uint64_t>(cold_nodes, 1) + 1);
    const bool gains_room = cache_copies_ > share && !headroom_.is_at_ceiling();
    const uint64_t allowance = gains_room ? share / (connected_.size() + 1) : 0;
    return {pressure, age_ns, static_cast<uint32_t>(allowance), quota};
  }

  DirectoryState& state_;
  NodeChannel& nodes_;
  MemberService& members_;
  Headroom headroom_;
  std::map<NodeId, Heard> connected_;
  Pressure told_ = Pressure::kNone;
  uint64_t repeat_at_ns_ = kForeverNs;
  uint64_t cache_copies_ = 0;
};

}  // namespace obj::directory
