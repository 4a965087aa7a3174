// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/rival_puts.hh -- watches the ids that have two puts. It removes what a
// published replacing put has replaced, and makes any other hidden put give way.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_set>

#include "base/containers/seeded_id_hash.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/member_service.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class RivalPuts {
 public:
  RivalPuts(DirectoryState& state, MemberService& members);

  void step();

 private:
  // The reports of one write's holders normally arrive well within this time.
  static constexpr uint64_t kCheckEveryNs = 200'000'000;
  static constexpr size_t kSlice = 1024;

  struct Due {
    ObjectId id;
    uint64_t at_ns;
  };

  bool examine(const ObjectId& id);

  DirectoryState& state_;
  MemberService& members_;
  std::unordered_set<ObjectId, SeededIdHash> ids_{16, SeededIdHash::random()};
  std::deque<Due> due_;  // one for each of them, the earliest first
};

}  // namespace obj::directory
