// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/client_routes.hh -- which of objd's own lanes a client's queue pair may follow.
#pragma once

#include <cstdint>
#include <vector>

#include "fabric/verbs/client_wire.hh"
#include "fabric/verbs/rails.hh"

namespace obj::verbs {

struct Link;

struct ClientRoute {
  ClientPath path;
  uint8_t rail;
  bool has_relaxed_ordering;
  bool has_other_rails;  // objd would stripe a large read
  bool is_second_best;   // a better rail has no lane up

  // Both join the same two ports.
  bool operator==(const ClientRoute& other) const {
    return rail == other.rail && path.holder_gid == other.path.holder_gid;
  }
};

// The routes of the best lanes that are up: those on that NUMA node, or else those on any other
// rail, or else the spare's. `link` may be null, and `numa_node` -1.
std::vector<ClientRoute> best_routes(const Link* link, const Rails& rails, int numa_node);

}  // namespace obj::verbs
