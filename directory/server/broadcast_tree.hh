// SPDX-License-Identifier: Apache-2.0
// directory/server/broadcast_tree.hh -- assigns a sender to each reader of one large object. Pure.
//
// The rules and their reasons are in docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "directory/location.hh"

namespace obj::directory {

// An *origin* is a copy that the tree starts from: a primary, or a record in storage. A *member* is
// a node that subscribes to the object or holds another copy. A member becomes a *reader*, with a
// place in the tree, when it has reserved memory. A *head* is a reader without a single sender: it
// reads from the members that have finished, or from the origins while there are none.
//
// Threads: the reactor thread.
class BroadcastTree {
 public:
  // The caller polls the readers and calls end_round() at this interval.
  static constexpr uint64_t kRoundNs = 250'000'000;
  // Smaller objects get no tree, because a pipeline needs several chunks.
  static constexpr uint64_t kChunksMin = 4;

  // `chunk_bytes`: the usual size of a read. REQUIRES: chunk_bytes > 0.
  BroadcastTree(uint64_t size_bytes, uint64_t chunk_bytes);

  // ---- events; repeats are harmless ------------------------------------------------------------
  // A copy is new or has changed.
  void on_copy(const Location& location);
  void on_copy_gone(const Location& location);
  void on_subscribed(NodeId node);
  void on_unsubscribed(NodeId node);
  // The node's answer to a poll.
  void on_progress(NodeId node, uint64_t ready_bytes);
  // Compares the readers' progress, and moves those that hold others up.
  void end_round();

  // ---- results ---------------------------------------------------------------------------------
  // The subscribers whose sources may have changed since the last call.
  std::vector<NodeId> take_changed();
  // The node's senders, and the origins as standby copies. REQUIRES: the node subscribes.
  std::vector<Location> sources_of(NodeId node) const;
  // The readers to poll. A single reader needs no poll.
  std::vector<NodeId> readers_to_poll() const;
  // False: no whole copy is left, so the tree cannot deliver the object.
  bool has_origin() const { return !origins_.empty(); }
  // Nobody has subscribed for a second.
  bool is_abandoned() const { return idle_rounds_ > kGraceRounds; }

 private:
  static constexpr uint32_t kGraceRounds = 4;
  // Of origins, and of a head's senders, that one subscriber is told.
  static constexpr size_t kSourcesMax = 8;

  struct Member {
    NodeId node = kNoNode;
    std::optional<Location> copy{};
    bool is_subscribed = false;
    bool is_changed = false;  // it is in changed_

    bool is_head = false;
    bool was_head = false;  // and no child has taken its place yet
    Member* sender = nullptr;
    std::vector<Member*> children{};

    uint64_t ready_bytes = 0;          // by its last answer
    uint64_t earlier_ready_bytes = 0;  // a round before
    uint64_t pace_bytes = 1;           // gained in its last round as a reader; 1: unknown
    uint32_t late_rounds = 0;          // in a row
    uint32_t grace_rounds = kGraceRounds;
    uint32_t unsubscribed_rounds = 0;
    NodeId late_child = kNoNode;  // the last one that fell behind it
    bool is_slow = false;

    bool is_reader() const { return is_head || sender != nullptr; }
    bool is_whole() const { return copy && copy->copy.state == CopyState::kSealed; }
  };

  // Copies.
  Member& member(NodeId node);
  bool update_origin(const Location& location);
  void update_member(const Location& location);
  void finish(Member& member);
  void drop_copy(Member& member);
  void keep_origin_in_memory();
  void forget_if_unused(const Member& member);
  std::vector<const Member*> finished() const;

  // Places.
  void attach(Member& reader, Member* avoided = nullptr);
  Member* best_sender(const Member& reader, const Member* avoided);
  static std::optional<uint32_t> depth_of(const Member& member);
  void detach(Member& reader);
  void reassign_children(Member& sender);

  // Repair.
  static bool is_late(const Member& reader);
  bool may_hold_others_up(const Member& reader) const;
  void move_late(Member& reader);
  void make_leaf(Member& member, Member* avoided = nullptr);
  void rotate_leaders();

  // Notifications.
  void mark(Member& member);
  void mark_unassigned();
  void mark_all();

  // Fixed after construction.
  uint64_t size_bytes_;
  uint32_t chain_max_;  // up to so many readers, each sender has one child

  std::vector<Location> origins_;
  std::map<NodeId, Member> members_;
  std::vector<NodeId> changed_;
  uint32_t subscribers_ = 0;
  uint32_t readers_ = 0;
  uint32_t heads_ = 0;
  bool has_added_head_ = false;  // in place of a slow sender, which is allowed once
  uint32_t idle_rounds_ = 0;
  uint32_t busy_rounds_ = 0;  // since the last rotation
  uint32_t rotation_rounds_ = kGraceRounds;
};

}  // namespace obj::directory
