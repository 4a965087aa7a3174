// SPDX-License-Identifier: Apache-2.0
// directory/server/missing_objects.hh -- kept and exclusive objects whose last primary copy is
// gone.
//
//              last primary gone             node_loss_timeout_s later, if it is kept
//     (none) --------------------> missing -------------------------------------------> lost
//        ^                            |                                                   |
//        '----------------------------'---------------------------------------------------'
//           a primary copy is reported; the object is deleted; its TTL or its scope ends
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/seeded_id_hash.hh"
#include "directory/server/directory_state.hh"
#include "directory/server/object_observer.hh"

namespace obj::directory {

// Lifetime: `state` must outlive it.  Threads: the directory's reactor thread.
// Limits:   kObjectsMax; further ones are not recorded, and gets of them end as "not found".
class MissingObjects : private ObjectObserver {
 public:
  static constexpr size_t kObjectsMax = size_t{1} << 22;

  struct Entry {
    Version version = 0;
    AttributesRef attributes{};
    NodeId node = kNoNode;  // its last holder
    uint64_t since_ns = 0;
    uint64_t loss_number = 0;  // 0: not declared lost
  };
  // The ids that are declared lost, by scope and then in the order of their loss numbers.
  using Losses = std::map<std::pair<ScopeId, uint64_t>, ObjectId>;
  // Whether the end of a scope has freed the puts of that version.
  using HasEnded = std::function<bool(ScopeId, Version)>;

  MissingObjects(DirectoryState& state, HasEnded has_ended);

  // Appends the ids whose entry was made, declared lost or removed since the last call.
  void step(std::vector<ObjectId>& changed);
  bool has_work() const { return !noted_.empty() || !changed_.empty() || is_behind_; }

  // Null: the object is not missing. It is valid until the next call.
  const Entry* find(const ObjectId& id);
  const Losses& losses() const { return losses_; }
  bool empty() const { return entries_.empty(); }

 private:
  // Ids examined in one step: about a millisecond.
  static constexpr size_t kSlice = 4096;

  struct Waiting {
    ObjectId id;
    uint64_t since_ns;
  };

  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  bool is_freed(const Entry& entry) const;
  void examine(const ObjectId& id);
  void declare_overdue();
  void forget_freed();
  void erase(const ObjectId& id);

  DirectoryState& state_;
  const HasEnded has_ended_;
  std::unordered_map<ObjectId, Entry, SeededIdHash> entries_{16, SeededIdHash::random()};
  std::deque<ObjectId> noted_;   // their copies have changed
  std::deque<Waiting> waiting_;  // missing, the oldest first; some are outdated
  Losses losses_;
  Losses::key_type next_to_check_{};
  uint64_t last_loss_number_ = 0;
  bool is_behind_ = false;  // more of `waiting_` are overdue
  std::vector<ObjectId> changed_;
};

}  // namespace obj::directory
