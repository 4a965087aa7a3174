// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/client_routes.hh"

#include <algorithm>

#include "fabric/verbs/link.hh"

namespace obj::verbs {

std::vector<ClientRoute> best_routes(const Link* link, const Rails& rails, int numa_node) {
  if (link == nullptr) return {};
  const auto rank_of = [numa_node](const Rail& rail) {
    const int node = rail.adapter != nullptr ? rail.adapter->facts().numa_node : -1;
    return rail.is_spare ? 2 : node >= 0 && numa_node >= 0 && node != numa_node ? 1 : 0;
  };
  const int first_rank = rank_of(*std::ranges::min_element(rails, {}, rank_of));
  const auto striped = std::ranges::count_if(
      rails, [](const Rail& rail) { return !rail.is_spare && rail.is_usable(); });
  std::vector<ClientRoute> routes;
  for (int rank = first_rank; rank <= 2 && routes.empty(); rank++) {
    for (const auto& lane : link->lanes) {
      const Rail& rail = rails[lane->rail];
      if (!lane->state.is_up() || rank_of(rail) != rank) continue;
      const AdapterFacts& facts = rail.adapter->facts();
      ClientPath path{
          {}, lane->queue->path(), lane->queue->address(), lane->owner.gid, facts.has_fences};
      path.address.mtu_bytes = lane->mtu_bytes();
      facts.name.copy(path.device.data(), std::min(facts.name.rfind(':'), path.device.size() - 1));
      const ClientRoute route{path, lane->rail, facts.has_relaxed_ordering,
                              striped > 1 && !rail.is_spare, rank > first_rank};
      if (std::ranges::count(routes, route) == 0) routes.push_back(route);
    }
  }
  return routes;
}

}  // namespace obj::verbs
