// SPDX-License-Identifier: Apache-2.0
// directory/server/table/turns.hh -- the names whose answers wait for a write. Pure. See
// docs/internals/writes.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

// Threads: the reactor thread.
class Turns {
 public:
  struct Turn {
    // The table may show a put that is gone, or none although the name has a value.
    [[nodiscard]] bool removes() const { return is_replace || is_delete; }

    NodeId node = kNoNode;  // that ends a short turn; kNoNode: the leader ends it
    bool is_replace = false;
    bool is_delete = false;
    uint64_t batch = 0;  // a later turn has a greater number
    ObjectShape put{};   // of a short turn, as it was claimed; its real version will be higher
    Located before{};    // what the table showed
  };
  struct Batch {
    NodeId node = kNoNode;
    uint64_t granted_ns = 0;
    size_t open = 0;
  };

  explicit Turns(uint64_t seed) : turns_(0, SeededIdHash{seed}) {}

  [[nodiscard]] size_t size() const { return turns_.size(); }
  // Null: the name has no open turn. Valid until the next change.
  [[nodiscard]] const Turn* find(const ObjectId& id) const {
    if (turns_.empty()) return nullptr;
    const auto found = turns_.find(id);
    return found == turns_.end() ? nullptr : &found->second;
  }
  [[nodiscard]] bool is_removing(const ObjectId& id) const {
    const Turn* const turn = find(id);
    return turn != nullptr && turn->removes();
  }
  [[nodiscard]] bool has_any_of(NodeId node) const { return batches_of_.contains(node); }
  [[nodiscard]] std::vector<ObjectId> ids_of(NodeId node) const {
    std::vector<ObjectId> ids;
    if (!has_any_of(node)) return ids;
    for (const auto& [id, turn] : turns_) {
      if (turn.node == node) ids.push_back(id);
    }
    return ids;
  }

  [[nodiscard]] std::vector<ObjectId> ids() const {
    std::vector<ObjectId> ids;
    for (const auto& [id, turn] : turns_) ids.push_back(id);
    return ids;
  }

  // Whoever must wait for the turns that are open now takes this number.
  [[nodiscard]] uint64_t last_batch() const { return last_batch_; }
  [[nodiscard]] bool have_ended(uint64_t batch) const {
    return batches_.empty() || batches_.begin()->first > batch;
  }
  // The same for the short turns of other nodes than this one.
  [[nodiscard]] bool have_others_ended(uint64_t batch, NodeId node) const {
    return std::all_of(batches_.begin(), batches_.upper_bound(batch), [node](const auto& each) {
      return each.second.node == kNoNode || each.second.node == node;
    });
  }
  // Of the oldest batch with an open turn.
  [[nodiscard]] uint64_t oldest_number() const {
    return batches_.empty() ? UINT64_MAX : batches_.begin()->first;
  }
  // Null: no turn is open.
  [[nodiscard]] const Batch* oldest() const {
    return batches_.empty() ? nullptr : &batches_.begin()->second;
  }

  // The turns that begin from now on belong to a new batch. They must all be of one node.
  void begin_batch() { last_batch_++; }
  // REQUIRES: the name has no open turn.
  void begin(const ObjectId& id, Turn turn, uint64_t now_ns) {
    const NodeId node = turn.node;
    turn.batch = last_batch_;
    turns_.try_emplace(id, std::move(turn));
    Batch& batch = batches_.try_emplace(batches_.end(), last_batch_, node, now_ns)->second;
    if (batch.open++ == 0) batches_of_[node]++;
  }
  // REQUIRES: it has one.
  Turn end(const ObjectId& id) {
    Turn turn = extract(turns_, id).value_or(Turn());
    const auto batch = batches_.find(turn.batch);
    if (--batch->second.open > 0) return turn;
    if (--batches_of_.at(turn.node) == 0) extract(batches_of_, turn.node);
    batches_.erase(batch);
    return turn;
  }

 private:
  FlatMap<ObjectId, Turn, SeededIdHash> turns_;
  std::map<uint64_t, Batch> batches_;  // those with open turns
  FlatMap<NodeId, size_t> batches_of_;
  uint64_t last_batch_ = 0;
};

}  // namespace obj::directory
