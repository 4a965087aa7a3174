// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/port_match.hh"

#include <algorithm>
#include <functional>
#include <tuple>
#include <vector>

namespace obj::verbs {

uint32_t rail_id(std::string_view name) {
  uint32_t hash = 2166136261;  // FNV-1a
  for (const char letter : name) hash = (hash ^ static_cast<uint8_t>(letter)) * 16777619;
  return hash;
}

std::optional<MatchedPort> match_port(std::span<const OwnerPort> ports, const OfferedLane& lane) {
  std::vector<MatchedPort> all;
  for (size_t i = 0; i < ports.size(); i++) {
    if (ports[i].facts == nullptr) continue;
    for (const GidEntry& gid : ports[i].facts->gids) {
      if (gid.kind == lane.reader.kind) all.push_back({static_cast<uint8_t>(i), gid});
    }
  }
  if (all.empty()) return std::nullopt;
  // Longer matches say nothing about the network: they are between addresses of one subnet.
  const uint32_t subnet_bits = lane.reader.kind == GidKind::kRoceV2Ipv4 ? 96 + 24 : 64;
  std::ranges::stable_sort(all, std::greater(), [&](const MatchedPort& each) {
    const uint32_t bits = std::min(common_bits(each.gid.gid, lane.reader.gid), subnet_bits);
    const bool is_same_rail = rail_id(ports[each.port].facts->name) == lane.rail_id;
    const size_t turn = (each.port + ports.size() - lane.index % ports.size()) % ports.size();
    return std::tuple(bits == subnet_bits, is_same_rail, bits, ports.size() - turn);
  });
  for (size_t i = 0; i < all.size(); i++) {
    const MatchedPort& each = all[(lane.choice + i) % all.size()];
    if (ports[each.port].is_usable) return each;
  }
  return std::nullopt;
}

}  // namespace obj::verbs
