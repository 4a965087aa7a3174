// SPDX-License-Identifier: Apache-2.0
// directory/server/missing_objects.hh -- objects whose primary copy went with a silent node, and
// kept objects that have none. See docs/internals/replicas.md.
//
//              last primary gone             node_loss_timeout_s later, if it is kept
//     (none) --------------------> missing -------------------------------------------> lost
//        ^                            |                                                   |
//        '----------------------------'---------------------------------------------------'
//           a primary copy is reported; the object is deleted; its TTL or its scope ends;
//           it is not kept, and its holder is lost or has returned without it
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "directory/server/folders/folders.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"

namespace obj::directory {

// Lifetime: `state` must outlive it.  Threads: the directory's reactor thread.
// Limits:   DirectoryOptions::missing_objects_max kept objects, and as many others. A loss beyond
//           kStoredBytesMax is known only to the directory that declared it.
class MissingObjects : private ObjectObserver, private MissingPuts {
 public:
  // About 50,000 losses of unnamed objects. Deletes wait behind their commit.
  static constexpr size_t kStoredBytesMax = size_t{4} << 20;

  struct Entry : ObjectShape {
    NodeId node = kNoNode;      // its last holder
    bool holds_back = false;    // it hides another put of the id
    uint16_t stored_bytes = 0;  // of its loss in the decision store
    uint64_t since_ns = 0;
    uint64_t loss_number = 0;  // 0: not declared lost
  };
  // The ids that are declared lost, by scope and then in the order of their loss numbers.
  using Losses = std::map<std::pair<ScopeId, uint64_t>, ObjectId>;
  // Whether the end of a scope has freed the puts of that version.
  using HasEnded = std::function<bool(ScopeId, Version)>;
  // Is called before the id's subscribers hear that the copy is gone. It must not change the table.
  using OnMissing = std::function<void(const ObjectId&)>;

  // `folders` hears of the names of kept objects, and must outlive it.
  MissingObjects(DirectoryState& state, Folders& folders, HasEnded has_ended, OnMissing on_missing);

  // Replaces the losses in memory by those that earlier leaders have stored.
  void on_epoch();
  // Appends the ids whose entry was made, declared lost or removed since the last call.
  void step(std::vector<ObjectId>& changed);
  bool has_work() const {
    return !noted_.empty() || !released_.empty() || !changed_.empty() || is_behind_ ||
           (!untold_.empty() && may_tell_any());
  }

  // Returns null if the object is not missing. The entry is valid until the next call.
  const Entry* find(const ObjectId& id);
  // Makes the table show the puts that were held back by missing ones that have ended by now.
  void uncover(std::span<const ObjectId> ids);
  // That member has lost its connection in a put's turn, and may have made the put.
  void note_unreported(const ObjectId& id, ObjectShape claimed, NodeId writer);
  // It has not made it.
  void forget_unreported(const ObjectId& id, NodeId writer);
  // A silent node with more objects than there was room for, so that any id may be one of them.
  NodeId unrecorded_holder() const { return unrecorded_holder_; }
  // The last time that the node fell silent, it had kept objects for which there was no room here.
  bool has_skipped(NodeId node) const { return skipped_.contains(node); }
  bool empty() const { return entries_.empty(); }
  // The end of its scope has freed that put, though its nodes may not have reported that yet.
  bool has_ended(const ObjectShape& put) const {
    return put.attributes->scope != kNoScope && has_ended_(put.attributes->scope, put.version);
  }
  // The same, or its TTL has passed.
  bool is_freed(const ObjectShape& put) const;
  // All that has gone with the node is declared lost, and the decision store gets those losses.
  bool has_stored_all_of(NodeId node) const {
    return !holders_.contains(node) && stored_bytes_ < kStoredBytesMax;
  }

  const Losses& losses() const { return losses_; }
  const std::map<uint64_t, ObjectId>& losses_in_order() const { return losses_in_order_; }
  uint64_t kept_missing() const { return kept_ - losses_.size(); }
  // How many objects were declared lost since the last call, by their last holder.
  std::map<NodeId, uint64_t> take_declared() { return std::exchange(declared_, {}); }
  // More objects are about to be declared lost.
  bool is_declaring() const;

 private:
  // Ids examined in one step: about a millisecond.
  static constexpr size_t kSlice = 4096;

  struct Waiting {
    ObjectId id;
    uint64_t since_ns;
  };
  // Its lists have the oldest first, and some of their items are outdated.
  struct LastHolder {
    bool is_silent = false;   // it has not reported, and is not lost
    bool is_overdue = false;  // it would be lost by now, if the leader heard a majority
    bool has_unrecorded = false;
    uint64_t since_ns = 0;
    std::deque<Waiting> droppable{};  // end when it is no longer silent
    std::deque<Waiting> lasting{};    // kept: they wait for the whole loss timeout
    std::vector<ObjectId> holding_back{};
  };

  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  void on_retiring(const ObjectId& id, const ObjectShape& put, NodeId holder) override;
  void on_withdrawn(const ObjectId& id, const ObjectShape& put, NodeId holder) override;
  bool holds_back(const ObjectId& id, const ObjectShape& put) override;

  void record(const ObjectId& id, const ObjectShape& put, NodeId node);
  Entry& insert(const ObjectId& id, const ObjectShape& put, NodeId node);
  bool is_current(const Waiting& waiting);
  uint64_t loss_delay_ns() const;
  void examine(const ObjectId& id);
  void check_holders();
  bool is_heard(NodeId node) const;
  [[nodiscard]] bool may_tell_any() const;
  [[nodiscard]] bool is_freed_at(NodeId holder, const ObjectShape& put) const;
  bool is_still_silent(NodeId node, const LastHolder& holder) const;
  bool has_silent_rival(const ObjectId& id, const ObjectShape& put) const;
  void end_waits(NodeId node, LastHolder& holder, size_t& work);
  void declare(const ObjectId& id, Entry& entry);
  void store(const ObjectId& id, Entry& entry);
  void drop_outdated();
  void forget_freed();
  void erase(const ObjectId& id);

  DirectoryState& state_;
  Folders& folders_;
  const HasEnded has_ended_;
  const OnMissing on_missing_;
  std::unordered_map<ObjectId, Entry, SeededIdHash> entries_{16, SeededIdHash::random()};
  size_t kept_ = 0;  // of them
  std::map<NodeId, LastHolder> holders_;
  NodeId unrecorded_holder_ = kNoNode;
  std::set<NodeId> skipped_;
  uint64_t check_holders_ns_ = 0;
  // How many nodes were alive before those that are silent now fell silent.
  uint32_t usual_nodes_ = 0;
  uint64_t usual_until_ns_ = 0;
  std::deque<ObjectId> noted_;     // their copies have changed
  std::deque<ObjectId> released_;  // another put of them was held back
  Losses losses_;
  std::map<uint64_t, ObjectId> losses_in_order_;
  uint64_t next_to_check_ = 0;
  uint64_t last_loss_number_ = 0;
  std::map<NodeId, uint64_t> declared_;
  size_t stored_bytes_ = 0;
  uint64_t last_change_ = 0;     // of the decision store
  uint64_t stored_through_ = 0;  // a loss number
  bool is_behind_ = false;       // more waits are over
  std::vector<ObjectId> changed_;
  std::vector<ObjectId> untold_;  // changed in a turn that is still open
};

}  // namespace obj::directory
