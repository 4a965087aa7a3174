// SPDX-License-Identifier: Apache-2.0
// directory/server/open_deletes.hh -- deletes whose holders were told, until they have let go.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

// What one message asked to delete.
struct Delete {
  PeerId asker;
  uint64_t cookie;
  std::vector<ObjectId> ids;
  std::vector<uint32_t> holders;  // of each, so far
};

// Of one asker, waiting: a node sends fewer before it has answers.
inline constexpr int kDeletesOfOneAskerMax = 64;

// Who has deleted an object must not find it anywhere afterwards, and may put the id anew on any
// node. So the answer comes when no holder has it any more. One that is connected and does not do
// as it is told is waited for no longer than kPatienceNs.
//
// Threads: the reactor thread.
class OpenDeletes {
 public:
  static constexpr uint64_t kPatienceNs = 1'000'000'000;

  // False: its asker does not wait for answers.
  [[nodiscard]] bool add(Delete&& one, uint64_t now_ns) {
    const auto asker_of = [](const Open& open) { return open.what.asker; };
    if (std::ranges::count(open_, one.asker, asker_of) >= kDeletesOfOneAskerMax) return false;
    open_.push_back({std::move(one), 0, now_ns + kPatienceNs});
    return true;
  }

  // Those that are over. `is_held(id)`: somebody still has what was deleted.
  template <class IsHeld>
  std::vector<Delete> take_over(uint64_t now_ns, IsHeld&& is_held) {
    std::vector<Delete> over;
    std::erase_if(open_, [&](Open& open) {
      const std::vector<ObjectId>& ids = open.what.ids;
      while (open.let_go < ids.size() && !is_held(ids[open.let_go])) open.let_go++;
      if (open.let_go < ids.size() && now_ns < open.until_ns) return false;
      over.push_back(std::move(open.what));
      return true;
    });
    return over;
  }
  // When time alone ends one.
  uint64_t next_step_ns() const { return open_.empty() ? kForeverNs : open_.front().until_ns; }

 private:
  struct Open {
    Delete what;
    size_t let_go;  // the first ids, which nobody holds any more
    uint64_t until_ns;
  };

  std::vector<Open> open_;  // the oldest first
};

}  // namespace obj::directory
