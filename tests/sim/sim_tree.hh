// SPDX-License-Identifier: Apache-2.0
// tests/sim/sim_tree.hh -- the directory's real BroadcastTree, in the types of the simulator.
#pragma once

#include <cstdint>
#include <vector>

#include "directory/server/broadcast_tree.hh"
#include "fabric/pull/source.hh"

namespace obj::sim {

// The simulator numbers its nodes from 0, and the directory from 1.
class SimTree {
 public:
  // `first`: the copy of the put.
  SimTree(const ObjectShape& shape, const Source& first, uint64_t chunk_bytes)
      : shape_(shape), primary_(first.node), tree_(shape.transfer_bytes, chunk_bytes) {}

  void on_copy(const Source& copy) { tree_.on_copy(location_of(copy)); }
  void on_copy_gone(const Source& copy) { tree_.on_copy_gone(location_of(copy)); }
  void on_subscribed(uint32_t node) { tree_.on_subscribed(node + 1); }
  void on_unsubscribed(uint32_t node) { tree_.on_unsubscribed(node + 1); }

  // ready_bytes(node) answers the poll.
  template <class ReadyBytes>
  void end_round(const ReadyBytes& ready_bytes) {
    tree_.end_round();
    for (const uint32_t node : tree_.readers_to_poll()) {
      tree_.on_progress(node, ready_bytes(node - 1));
    }
  }

  std::vector<uint32_t> take_changed() {
    std::vector<uint32_t> nodes = tree_.take_changed();
    for (uint32_t& node : nodes) node--;
    return nodes;
  }

  ObjectRecord record_for(uint32_t node) const {
    ObjectRecord record{.shape = shape_};
    for (const auto& [holder, copy] : tree_.sources_of(node + 1)) {
      const bool is_whole = copy.state == directory::CopyState::kSealed;
      record.sources.push_back({.node = {holder.node - 1, holder.incarnation},
                                .slot = copy.slot,
                                .generation = copy.generation,
                                .offset = copy.offset,
                                .ready_bytes = is_whole ? shape_.transfer_bytes : 0,
                                .use = copy.use});
    }
    return record;
  }

 private:
  directory::Location location_of(const Source& copy) const {
    const bool is_whole = copy.ready_bytes == shape_.transfer_bytes;
    return {{copy.node.node + 1, copy.node.incarnation},
            {.offset = copy.offset,
             .generation = copy.generation,
             .slot = copy.slot,
             .state = is_whole ? directory::CopyState::kSealed : directory::CopyState::kPartial,
             .role = copy.node == primary_ ? CopyRole::kPrimary : CopyRole::kSecondary}};
  }

  ObjectShape shape_;
  SourceNode primary_;
  directory::BroadcastTree tree_;
};

}  // namespace obj::sim
