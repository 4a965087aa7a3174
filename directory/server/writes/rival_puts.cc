// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/rival_puts.hh"

#include <algorithm>

namespace obj::directory {

RivalPuts::RivalPuts(DirectoryState& state, DeleteCoordinator& deletes)
    : state_(state), deletes_(deletes) {
  state_.holdings().set_on_rivals([this](const ObjectId& id) {
    if (ids_.insert(id).second) due_.push_back({id, state_.now_ns() + kCheckEveryNs});
  });
}

void RivalPuts::step(const Repair& repair) {
  const uint64_t now_ns = state_.now_ns();
  for (size_t count = 0; count < kSlice && !due_.empty() && due_.front().at_ns <= now_ns; count++) {
    const ObjectId id = due_.front().id;
    due_.pop_front();
    if (examine(id, repair)) {
      due_.push_back({id, now_ns + kCheckEveryNs});
    } else {
      ids_.erase(id);
    }
  }
}

// False: the id has one put or none. A standby only remembers the others, for when it takes over.
bool RivalPuts::examine(const ObjectId& id, const Repair& repair) {
  std::vector<PutSource> copies;
  state_.holdings().for_each_copy(id, [&](const ObjectShape& put, const Location& location) {
    copies.push_back({put, location});
  });
  const auto differs = [&](const PutSource& each) { return each.shape != copies.front().shape; };
  if (std::ranges::none_of(copies, differs)) return false;
  if (!state_.is_leading()) return true;
  std::ranges::stable_sort(copies, std::greater(),
                           [](const PutSource& each) { return each.shape.version; });
  const uint32_t shown = state_.describe(id).shape.origin;
  for (const PutSource& each : copies) {
    const auto& [put, location] = each;
    if (replaces(put, copies.back().shape.version)) {
      deletes_.remove_older({id, put.version});
      return true;
    }
    // The writer of an exclusive put may have died before it told the older one to give way.
    const ObjectShape& oldest = copies.back().shape;
    const bool is_stored =
        !put.attributes.is_durable() || location.copy.state == CopyState::kSpilled;
    if (put.attributes->is_exclusive && oldest.attributes->is_exclusive && is_stored &&
        oldest.version < put.version &&
        count_holders(id, put, copies) >= put.attributes->replicas) {
      deletes_.remove_put({id, oldest.version});
      return true;
    }
    const bool is_source = location.copy.role == CopyRole::kPrimary &&
                           location.copy.state != CopyState::kPartial &&
                           location.copy.state != CopyState::kShared &&
                           state_.members().is_present(location.node.node);
    if (is_source && put.origin != shown && state_.is_settled() &&
        count_holders(id, put, copies) < put.attributes->replicas) {
      repair(id, each);
    }
  }
  return true;
}

// A silent holder counts until it is lost.
size_t RivalPuts::count_holders(const ObjectId& id, const ObjectShape& put,
                                const std::vector<PutSource>& copies) const {
  const auto live = std::ranges::count_if(copies, [&](const PutSource& each) {
    const Copy& copy = each.location.copy;
    return each.shape == put && copy.role == CopyRole::kPrimary && copy.state != CopyState::kShared;
  });
  const auto silent =
      std::ranges::count_if(state_.members().silent_holders(id), [&](const auto& each) {
        return each.second.origin == put.origin && !state_.is_lost(each.first);
      });
  return static_cast<size_t>(live + silent);
}

}  // namespace obj::directory
