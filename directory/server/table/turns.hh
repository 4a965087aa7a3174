// SPDX-License-Identifier: Apache-2.0
// directory/server/table/turns.hh -- the names that the leader has granted to a put, and whose
// reports it has yet to get. Pure. See docs/internals/puts.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/location.hh"

namespace obj::directory {

// Threads: the reactor thread.
class Turns {
 public:
  struct Turn {
    NodeId node = kNoNode;
    uint64_t batch = 0;  // a later grant has a greater number
    ObjectShape put{};   // as it was claimed; its real version will be above this one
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
  [[nodiscard]] bool has_any_of(NodeId node) const { return batches_of_.contains(node); }
  [[nodiscard]] std::vector<ObjectId> ids_of(NodeId node) const {
    std::vector<ObjectId> ids;
    if (!has_any_of(node)) return ids;
    for (const auto& [id, turn] : turns_) {
      if (turn.node == node) ids.push_back(id);
    }
    return ids;
  }

  // Whoever must wait for the turns that are open now takes this number.
  [[nodiscard]] uint64_t last_batch() const { return last_batch_; }
  [[nodiscard]] bool have_ended(uint64_t batch) const {
    return batches_.empty() || batches_.begin()->first > batch;
  }
  // Null: no turn is open.
  [[nodiscard]] const Batch* oldest() const {
    return batches_.empty() ? nullptr : &batches_.begin()->second;
  }

  // The turns that begin from now on belong to a new batch. They must all be of one node.
  void begin_batch() { last_batch_++; }
  // REQUIRES: the name has no open turn.
  void begin(const ObjectId& id, NodeId node, ObjectShape put, uint64_t now_ns) {
    turns_.try_emplace(id, Turn{node, last_batch_, std::move(put)});
    Batch& batch = batches_.try_emplace(batches_.end(), last_batch_, node, now_ns)->second;
    if (batch.open++ == 0) batches_of_[node]++;
  }
  // REQUIRES: it has one.
  void end(const ObjectId& id) {
    const auto batch = batches_.find(extract(turns_, id).value_or(Turn()).batch);
    if (--batch->second.open > 0) return;
    const NodeId node = batch->second.node;
    if (--batches_of_.at(node) == 0) extract(batches_of_, node);
    batches_.erase(batch);
  }
  void clear() {
    turns_.clear();
    batches_.clear();
    batches_of_.clear();
  }

 private:
  FlatMap<ObjectId, Turn, SeededIdHash> turns_;
  std::map<uint64_t, Batch> batches_;  // those with open turns
  FlatMap<NodeId, size_t> batches_of_;
  uint64_t last_batch_ = 0;
};

}  // namespace obj::directory
