// SPDX-License-Identifier: Apache-2.0
// node/service/call_turns.hh -- which multi-gets bring their objects from storage now, and which
// wait. Pure.
//
// A client views what it has got of a call while it waits for the rest. Calls that each hold a part
// of memory would wait for one another for ever, so a call holds nothing before its turn. Several
// have their turn at once only while all of them together are sure to fit.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <numeric>
#include <span>
#include <utility>
#include <vector>

#include "node/service/waiters.hh"

namespace obj {

// Threads: the reactor thread.  Limits: at most twice as many calls wait as have waiters.
class CallTurns {
 public:
  // `bytes`: what the objects of the call take in the arena. The members are held back in `waiters`
  // until take_next() gives the call its turn.
  void add(std::span<const Waiter> members, uint64_t bytes, Waiters& waiters) {
    if (waiting_.size() >= sweep_at_) forget_ended(waiters);
    Call call{++last_number_, bytes, {members.begin(), members.end()}};
    for (Waiter& member : call.members) {
      member.turn = call.number;
      waiters.hold_back(member);
    }
    waiting_.push_back(std::move(call));
  }

  // Those who still wait of the next call whose turn has come, no longer held back; empty: none.
  std::vector<Waiter> take_next(uint64_t capacity_bytes, Waiters& waiters) {
    std::erase_if(collecting_,
                  [&](const Call& call) { return waiters.waiting_in_turn(call.number) == 0; });
    std::vector<Waiter> members;
    while (members.empty() && !waiting_.empty() && has_turn(waiting_.front(), capacity_bytes)) {
      Call call = std::move(waiting_.front());
      waiting_.pop_front();
      for (const Waiter& member : std::exchange(call.members, {})) {
        if (waiters.let_go(member)) members.push_back(member);
      }
      if (!members.empty()) collecting_.push_back(std::move(call));
    }
    return members;
  }

  size_t waiting() const { return waiting_.size(); }

 private:
  struct Call {
    uint32_t number;
    uint64_t bytes;
    std::vector<Waiter> members;  // until it has its turn
  };

  // The call that has its turn may take it for ever, and those behind it end meanwhile.
  void forget_ended(const Waiters& waiters) {
    std::erase_if(waiting_,
                  [&](const Call& call) { return waiters.waiting_in_turn(call.number) == 0; });
    sweep_at_ = std::max(kSweptMin, 2 * waiting_.size());
  }

  bool has_turn(const Call& call, uint64_t capacity_bytes) const {
    if (collecting_.empty()) return true;
    const uint64_t bytes =
        std::accumulate(collecting_.begin(), collecting_.end(), call.bytes,
                        [](uint64_t sum, const Call& each) { return sum + each.bytes; });
    return bytes <= capacity_bytes / 2;  // objects lie scattered: not all of it is of use
  }

  static constexpr size_t kSweptMin = 16;

  std::deque<Call> waiting_;
  size_t sweep_at_ = kSweptMin;  // so that each call is looked at once or twice, however many wait
  std::vector<Call> collecting_;
  uint32_t last_number_ = 0;
};

}  // namespace obj
