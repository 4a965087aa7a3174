// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/lane_choice.hh"

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.hh"
#include "fabric/verbs/destinations.hh"
#include "fabric/verbs/exchange_wire.hh"

namespace obj::verbs {
namespace {

// More than a fast link has in flight.
constexpr uint64_t kSmallLaneFullBytes = 1 << 20;

}  // namespace

std::optional<size_t> choose_lane(std::span<const LaneLoad> lanes, uint32_t size_bytes) {
  uint64_t fastest = 0;
  for (const LaneLoad& lane : lanes) {
    if (lane.is_up) fastest = std::max(fastest, lane.rail_bytes_per_s);
  }
  const auto seconds = [&](const LaneLoad& lane) {
    const uint64_t known = lane.rail_bytes_per_s != 0 ? lane.rail_bytes_per_s : fastest;
    const double rate = known != 0 ? static_cast<double>(known) : 1.0;
    return static_cast<double>((lane.rail_bytes + size_bytes) * (1 + lane.far_ends)) / rate;
  };
  std::optional<size_t> best;
  for (size_t i = 0; i < lanes.size(); i++) {
    if (!lanes[i].is_up) continue;
    if (!best) {
      best = i;
      continue;
    }
    const double mine = seconds(lanes[i]);
    const double others = seconds(lanes[*best]);
    const bool is_better =
        mine < others || (mine == others && lanes[i].lane_bytes < lanes[*best].lane_bytes);
    if (is_better) best = i;
  }
  return best;
}

Lane& LaneChoice::for_small(const Link& link) const {
  Lane* best = link.small_lane->state.is_up() ? link.small_lane : nullptr;
  if (best != nullptr && best->window->bytes() < kSmallLaneFullBytes) return *best;
  for (const auto& lane : link.lanes) {
    if (!lane->state.is_up()) continue;
    const auto load = [this](const Lane& each) {
      return std::pair(rails_[each.rail].is_spare, each.window->bytes());
    };
    if (best == nullptr || load(*lane) < load(*best)) best = lane.get();
  }
  OBJ_CHECK(best != nullptr);
  return *best;
}

Lane& LaneChoice::for_large(const Link& link, const Operation& operation, uint64_t now_ns) const {
  std::array<LaneLoad, kLanesMax> loads;
  const auto rank_of = [&](const Lane& lane) {
    return rails_[lane.rail].is_spare ? 2 : &lane == link.small_lane ? 1 : 0;
  };
  int best_rank = 2;
  for (const auto& lane : link.lanes) {
    if (lane->state.is_up()) best_rank = std::min(best_rank, rank_of(*lane));
  }
  for (size_t i = 0; i < link.lanes.size(); i++) {
    const Lane& lane = *link.lanes[i];
    const Rail& rail = rails_[lane.rail];
    loads[i] = {.is_up = lane.state.is_up() && rank_of(lane) == best_rank,
                .lane_bytes = lane.window ? lane.window->bytes() : 0,
                .rail_bytes = rail.bytes,
                .rail_bytes_per_s = rail.meter.bytes_per_s(now_ns),
                .far_ends = lane.state.is_up() ? far_ends(lane, operation) : 0};
  }
  const auto best = choose_lane(std::span(loads).first(link.lanes.size()), operation.size_bytes());
  OBJ_CHECK(best.has_value());
  return *link.lanes[*best];
}

// REQUIRES: the lane is up.
uint32_t LaneChoice::far_ends(const Lane& lane, const Operation& operation) const {
  const ReadOrder& order = operation.order;
  const Destination* const outside = operation.destination;
  const LocalRegion* const region =
      outside != nullptr ? outside->regions[lane.rail].get() : nullptr;
  const MemoryLayout& own =
      region != nullptr ? region->layout() : rails_[lane.rail].adapter->memory().arena;
  return (data_of(lane, operation).is_far(order.copy.offset + order.object_offset) ? 1U : 0U) +
         (own.is_far(reinterpret_cast<uintptr_t>(order.destination) - own.address) ? 1U : 0U);
}

}  // namespace obj::verbs
