// SPDX-License-Identifier: Apache-2.0
#include "node/base/cluster_health.hh"

#include <algorithm>
#include <string>

#include "base/log.hh"

namespace obj {

bool ClusterHealth::LastingCount::has_grown(uint64_t count, uint64_t now_ns) {
  above_since_ns_ = count > logged_ ? std::min(above_since_ns_, now_ns) : kForeverNs;
  logged_ = std::min(logged_, count);
  if (count == logged_ || now_ns - above_since_ns_ < kLastingNs) return false;
  logged_ = count;
  above_since_ns_ = kForeverNs;
  was_logged_ = true;
  return true;
}

void ClusterHealth::on_health(directory::Health health) {
  const auto growth = [](uint64_t before, uint64_t now) { return now - std::min(before, now); };
  const uint64_t added = std::exchange(is_same_directory_, true)
                             ? growth(health_.declared, health.declared)
                             : growth(health_.lost_objects, health.lost_objects);
  if (added > 0) {
    log::error(
        "objects_lost",
        {{"objects", added},
         {"note", "these kept objects have no copy left in the cluster"},
         {"mend", "`objctl ls --cluster --lost` lists them; put them again or delete them"}});
  }
  if (!health.store_trouble.empty() && health_.store_trouble.empty()) {
    log::error("leader_cannot_store", {{"why", health.store_trouble}});
  }
  losses_ += added;
  health_ = std::move(health);
}

void ClusterHealth::check(uint64_t under_replicated, uint64_t now_ns) {
  if (absent_.has_grown(health_.nodes_absent, now_ns)) {
    std::string nodes;
    for (const directory::NodeId node : health_.absent_nodes) {
      nodes += (nodes.empty() ? "" : ",") + std::to_string(node);
    }
    log::warn("nodes_absent",
              {{"count", health_.nodes_absent},
               {"nodes", nodes},
               {"mend", "start them, or run `objctl forget NODE` for one that is gone for good"}});
  }
  if (absent_.has_ended()) log::info("no_node_absent");
  if (under_replicated_.has_grown(std::min<uint64_t>(under_replicated, 1), now_ns)) {
    log::warn("replicas_missing",
              {{"objects", under_replicated},
               {"note", "objd repairs them when their holder is lost, if another node has room"},
               {"mend", "`objctl ls --cluster --under-replicated` lists them"}});
  }
  if (under_replicated_.has_ended()) log::info("no_replica_missing");
}

}  // namespace obj
