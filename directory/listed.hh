// SPDX-License-Identifier: Apache-2.0
// directory/listed.hh -- an object as a list of the cluster shows it, and the messages of
// Topic::kNames, which are records of base/fields.hh.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <tuple>

#include "base/listing.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

struct ListRequest {
  uint64_t tag = 0;
  ListQuery query{};
  bool wants_flush = false;  // the page is to show the puts that have returned on any node

  static auto fields(auto& m) { return std::tie(m.tag, m.query, m.wants_flush); }
};

struct ListAnswer {
  uint64_t tag = 0;
  bool is_rebuilding = false;
  ListPage page{};           // empty while the directory rebuilds
  bool has_flushed = false;  // or has waited long enough for a member

  static auto fields(auto& m) { return std::tie(m.tag, m.is_rebuilding, m.page, m.has_flushed); }
};

// REQUIRES: `located` has copies.
inline ListedObject listed_object(const ObjectId& id, const Located& located) {
  std::set<NodeId> holders;
  bool is_in_memory = false;
  for (const Location& location : located.copies) {
    const Copy& copy = location.copy;
    const bool is_moving = copy.state == CopyState::kPartial && copy.role == CopyRole::kPrimary;
    if (copy.state != CopyState::kPartial || is_moving) holders.insert(location.node.node);
    if (copy.state == CopyState::kSealed || is_moving) is_in_memory = true;
  }
  const ListedState away = holders.empty() ? ListedState::kCreating : ListedState::kSpilled;
  const auto shown = static_cast<uint32_t>(located.copies.size());
  const uint32_t unshown = std::max(located.copies_known, shown) - shown;
  return {.id = id,
          .state = is_in_memory ? ListedState::kSealed : away,
          .data_bytes = located.shape.data_bytes,
          .metadata_bytes = located.shape.metadata_bytes,
          .copies = static_cast<uint32_t>(holders.size()) + unshown,
          .version = located.shape.version,
          .attributes = located.shape.attributes};
}

}  // namespace obj::directory
