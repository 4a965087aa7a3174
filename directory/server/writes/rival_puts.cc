// SPDX-License-Identifier: Apache-2.0
#include "directory/server/writes/rival_puts.hh"

#include <algorithm>
#include <functional>
#include <vector>

namespace obj::directory {

RivalPuts::RivalPuts(DirectoryState& state, MemberService& members)
    : state_(state), members_(members) {
  state_.holdings().set_on_rivals([this](const ObjectId& id) {
    if (ids_.insert(id).second) due_.push_back({id, state_.now_ns() + kCheckEveryNs});
  });
}

void RivalPuts::step() {
  const uint64_t now_ns = state_.now_ns();
  for (size_t count = 0; count < kSlice && !due_.empty() && due_.front().at_ns <= now_ns; count++) {
    const ObjectId id = due_.front().id;
    due_.pop_front();
    if (examine(id)) {
      due_.push_back({id, now_ns + kCheckEveryNs});
    } else {
      ids_.erase(id);
    }
  }
}

// False: the id has one put or none. A standby only remembers the others, for when it takes over.
bool RivalPuts::examine(const ObjectId& id) {
  std::vector<ObjectShape> puts;
  state_.holdings().for_each_copy(
      id, [&](const ObjectShape& put, const Location& /*location*/) { puts.push_back(put); });
  if (std::ranges::all_of(puts, [&](const ObjectShape& put) { return put == puts.front(); }))
    return false;
  if (!state_.is_leading() || state_.holdings().turns().find(id) != nullptr) return true;
  std::ranges::stable_sort(puts, std::greater(), &ObjectShape::version);
  const auto replace = std::ranges::find_if(
      puts, [&](const ObjectShape& put) { return replaces(put, puts.back().version); });
  if (replace != puts.end()) {
    const Tombstone older = Tombstone::of_older({id, replace->version});
    state_.holdings().for_each_put(id, [&](NodeId holder, Version put, const Copy& /*copy*/) {
      if (older.covers(put) && !state_.members().is_present(holder)) members_.owe(holder, older);
    });
    state_.delete_up_to(older);
  } else {
    state_.holdings().make_hidden_give_way(id);
  }
  return true;
}

}  // namespace obj::directory
