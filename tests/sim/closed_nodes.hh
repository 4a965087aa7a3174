// SPDX-License-Identifier: Apache-2.0
// tests/sim/closed_nodes.hh -- checks that a closed node has no returned, unreported put.
#pragma once

#include <gtest/gtest.h>

#include <cstddef>
#include <optional>
#include <vector>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim {

// It follows each put from its return until the leader's table shows it, or its node has lost it.
class ClosedNodes {
 public:
  // Version 0: the put was deleted in the step of its seal. An unsealed successor has that too.
  void on_returned(const WholeNode& node, const ObjectId& id, Version version) {
    if (version != 0) unreported_.push_back({node.self(), id, version});
  }

  // Call it after each step.
  void check(WholeCluster& cluster) {
    std::erase_if(unreported_, [&](const Put& put) { return has_ended(cluster, put); });
  }

 private:
  struct Put {
    SourceNode node;
    ObjectId id;
    Version version;
  };

  static bool has_ended(WholeCluster& cluster, const Put& put) {
    const uint32_t number = put.node.node;
    if (!cluster.has(number) || cluster.node(number).self() != put.node) return true;
    WholeNode& node = cluster.node(number);
    const std::optional<LocalPut> held = node.parts().puts.current(put.id);
    if (!held || held->version != put.version) return true;
    const std::optional<size_t> leader = node.objects.directory.queried();
    if (!leader || !node.objects.membership.is_admitted()) return false;
    const directory::FlushRounds* const rounds = cluster.flush_rounds(*leader);
    if (rounds == nullptr) return false;
    directory::DirectoryState& state = cluster.directory_state(*leader);
    if (!state.members().is_present(number)) return false;
    const auto is_it = [&](uint32_t /*holder*/, Version version, const directory::Copy& /*copy*/) {
      return version == put.version;
    };
    // The table hides a put that it has heard of, and is deleting.
    if (state.holdings().has_put(put.id, is_it) ||
        state.removals().was_removed(put.id, {.origin = held->origin, .version = put.version})) {
      return true;
    }
    if (rounds->may_lack_puts_of(number)) return false;
    ADD_FAILURE() << "node " << number << " is closed, and has not reported its put of "
                  << to_hex(put.id) << " at " << cluster.now_ns() << " ns";
    return true;
  }

  std::vector<Put> unreported_;
};

}  // namespace obj::sim
