// SPDX-License-Identifier: Apache-2.0
// tests/directory/recording_owner.hh -- a node that notes all that its directory client tells it.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "directory/client/directory_client.hh"

namespace obj::directory {

class RecordingOwner : public DirectoryClientOwner, public LocationListener {
 public:
  // The inventory, at most `chunk_max` at a time.
  size_t next_of_inventory(uint64_t& cursor, std::span<CopyReport> chunk) override {
    size_t count = 0;
    while (count < std::min(chunk.size(), chunk_max) && cursor < held.size()) {
      chunk[count++] = held[cursor++];
    }
    return count;
  }
  void on_locations(const ObjectId& id, const Located& known) override {
    locations.emplace_back(id, known);
  }
  void on_promote_order(const PromoteOrder& order) override { promotions.push_back(order); }

  // Callbacks that record their answer under `tag`.
  OnAnswer<Located> on_located(uint64_t tag) {
    return [this, tag](const auto& result) { located.emplace_back(tag, result); };
  }
  OnAnswer<NodeAnswer> on_node(uint64_t tag) {
    return [this, tag](const auto& result) { nodes.emplace_back(tag, result); };
  }
  OnAnswer<NodeList> on_nodes(uint64_t tag) {
    return [this, tag](const auto& result) { pages.emplace_back(tag, result); };
  }

  std::vector<CopyReport> held;
  size_t chunk_max = SIZE_MAX;
  std::vector<std::pair<uint64_t, Result<Located>>> located;
  std::vector<std::pair<ObjectId, Located>> locations;
  std::vector<std::pair<uint64_t, Result<NodeAnswer>>> nodes;
  std::vector<std::pair<uint64_t, Result<std::vector<NodeAnswer>>>> pages;
  std::vector<PromoteOrder> promotions;
};

}  // namespace obj::directory
