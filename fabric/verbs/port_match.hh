// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/port_match.hh -- which of the owner's ports answers a reader's lane. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/exchange_wire.hh"

namespace obj::verbs {

struct MatchedPort {
  uint8_t port;  // index in the ports given
  GidEntry gid;
};

// Stands for the name of a port, such as "mlx5_3:1", on the wire.
uint32_t rail_id(std::string_view name);

struct OwnerPort {
  const AdapterFacts* facts = nullptr;  // null: never opened
  bool is_usable = false;
};

// Ranks the owner's GIDs of the reader's kind: those in the reader's subnet first, then the port
// with the name of the reader's, as rail-optimized fabrics need it, then the nearest address. Equal
// ones take turns by lane. Returns the one at the rank `lane.choice`, or the next usable one after
// it, so that a port that is down shifts no other. Empty if no usable port has that kind.
std::optional<MatchedPort> match_port(std::span<const OwnerPort> ports, const OfferedLane& lane);

}  // namespace obj::verbs
