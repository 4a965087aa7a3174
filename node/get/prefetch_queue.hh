// SPDX-License-Identifier: Apache-2.0
// node/get/prefetch_queue.hh -- what clients named ahead of time, and nobody has asked for yet.
// Pure.
//
// A training run names the order of a whole epoch, millions of ids perhaps. Who brings objects here
// keeps a record of each that he wants, so he is told of them little by little.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "store/object_ref.hh"

namespace obj {

// Threads: the reactor thread.
class PrefetchQueue {
 public:
  // Of all clients together: 64 MiB.
  static constexpr size_t kIdsMax = size_t{1} << 22;

  // Ids of one call, in their order.
  struct Slice {
    uint64_t deadline_ns;
    std::vector<ObjectId> ids;
  };

  // False: there are too many.
  bool add(SessionId session, const ObjectId& id, uint64_t deadline_ns) {
    if (size_ >= kIdsMax) return false;
    std::deque<Call>& calls = sessions_[session];
    if (calls.empty() || calls.back().is_over) calls.push_back({.deadline_ns = deadline_ns});
    calls.back().ids.push_back(id);
    size_++;
    return true;
  }
  // It may have wanted them for others: `objctl prefetch` does not wait for what it names.
  void end_session(SessionId session) {
    if (sessions_.contains(session)) ended_.insert(session);
  }
  // Nobody reads what came: what is left of sessions that have ended is for nobody.
  void forget_ended() {
    for (const SessionId session : std::exchange(ended_, {})) {
      const auto found = sessions_.find(session);
      if (found == sessions_.end()) continue;
      for (const Call& call : found->second) size_ -= call.ids.size();
      sessions_.erase(found);
    }
  }
  // What this session adds from now on is of another call.
  void end_call(SessionId session) {
    const auto found = sessions_.find(session);
    if (found != sessions_.end()) found->second.back().is_over = true;
  }

  bool is_empty() const { return size_ == 0; }

  // Takes the next `count_max` or less. Sessions have turns; the calls of one come one after the
  // other. REQUIRES: it is not empty.
  Slice take(size_t count_max) {
    auto next = sessions_.upper_bound(last_session_);
    if (next == sessions_.end()) next = sessions_.begin();
    last_session_ = next->first;
    Call& call = next->second.front();
    const auto end =
        call.ids.begin() + static_cast<ptrdiff_t>(std::min(count_max, call.ids.size()));
    Slice slice{call.deadline_ns, {call.ids.begin(), end}};
    call.ids.erase(call.ids.begin(), end);
    size_ -= slice.ids.size();
    if (call.ids.empty()) next->second.pop_front();
    if (next->second.empty()) sessions_.erase(next);
    return slice;
  }

 private:
  struct Call {
    uint64_t deadline_ns;
    std::deque<ObjectId> ids = {};
    bool is_over = false;
  };

  std::map<SessionId, std::deque<Call>> sessions_;  // those that have any
  std::set<SessionId> ended_;                       // some may have none by now
  SessionId last_session_ = 0;                      // whose turn it was
  size_t size_ = 0;
};

}  // namespace obj
