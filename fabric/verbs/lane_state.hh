// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/lane_state.hh -- how far one queue pair to an owner has come. Pure.
//
//           queue pair made   offer sent    owner connected    probe brought the right bytes
//     Idle ----> Creating --------> Offered ---------> Probing -------------------> Up
//      ^            | error, late      | refused          | error, late             | error
//      |            |                  '------------------+                         |
//      |<-----------|--- a GID is left to try ------------+ none is left            v
//      |            '-------------------------------------'------------------> Broken
//      '------------------------------ its time has come ---------------------------'
//
// A port may have several GIDs, and which of them lead to the owner only a probe tells: each is
// tried, best first, before the lane is called broken. The next rounds ask for each other port of
// the owner once, with one GID, and then for all again. What worked is kept for as long as the
// connection for messages lasts.
//
// A late answer says nothing about an address: the owner's card may be busy with the queue pairs of
// a thousand readers. The lane waits for as long as the connection lives, but no read waits for it.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/loop/backoff.hh"
#include "base/loop/jitter.hh"

namespace obj::verbs {

struct LaneTimes {
  uint64_t connect_ns = 2'000'000'000;  // for each of: a queue pair, the answer, the probes
  uint64_t retry_least_ns = 50'000'000;
  uint64_t retry_most_ns = 10'000'000'000;
};

// Which of `count` ports an attempt takes; the caller counts the result round. Each gets a turn
// before one gets a second. Every other attempt then takes the first, which may have been away for
// a moment only.
constexpr uint32_t turn_of(uint32_t attempt, uint32_t count) {
  if (attempt < count) return attempt;
  return (attempt - count) % 2 == 0 ? (attempt + count) / 2 : 0;
}

class LaneState {
 public:
  enum class State : uint8_t { kIdle, kCreating, kOffered, kProbing, kUp, kBroken };

  // REQUIRES: candidates > 0: the GIDs that its port has.
  LaneState(uint32_t candidates, const LaneTimes& times)
      : candidates_(candidates),
        times_(times),
        backoff_(times.retry_least_ns, times.retry_most_ns) {
    OBJ_CHECK(candidates > 0);
  }

  State state() const { return state_; }
  uint32_t candidate() const { return candidate_; }
  // Which of the owner's ports to ask for; 0 is the one that the owner thinks best.
  uint8_t choice() const { return static_cast<uint8_t>(worked_ + turn_of(rounds_, owner_ports_)); }
  void set_owner_ports(uint32_t count) { owner_ports_ = count; }
  bool is_up() const { return state_ == State::kUp; }
  // It may come up soon: whoever waits for it should wait on. Not so for a lane that was broken:
  // its retries must not keep reads from another transport.
  bool is_undecided() const { return !is_up() && !was_broken_; }
  bool wants_offer() const { return state_ == State::kIdle; }

  // ---- events ----------------------------------------------------------------------------------
  // REQUIRES: wants_offer().
  void on_creating(uint64_t now_ns) {
    OBJ_CHECK(state_ == State::kIdle);
    state_ = State::kCreating;
    deadline_ns_ = now_ns + times_.connect_ns;
  }
  // REQUIRES: kCreating.
  void on_offered(uint64_t now_ns) {
    OBJ_CHECK(state_ == State::kCreating);
    state_ = State::kOffered;
    deadline_ns_ = now_ns + times_.connect_ns;
  }
  // REQUIRES: kOffered.
  void on_connected(uint64_t now_ns) {
    OBJ_CHECK(state_ == State::kOffered);
    state_ = State::kProbing;
    deadline_ns_ = now_ns + times_.connect_ns;
  }
  // REQUIRES: kOffered.
  void on_answer_late() {
    OBJ_CHECK(state_ == State::kOffered);
    was_broken_ = true;
    deadline_ns_ = kForeverNs;
  }
  // REQUIRES: kProbing.
  void on_probed() {
    OBJ_CHECK(state_ == State::kProbing);
    state_ = State::kUp;
    was_broken_ = false;
    worked_ = choice();
    tried_ = rounds_ = 0;
    deadline_ns_ = kForeverNs;
  }
  // A read came through: only this makes the next failure a first one.
  void on_progress() { backoff_.reset(); }
  // REQUIRES: not kBroken.
  void on_failed(uint64_t now_ns, Jitter& jitter) {
    OBJ_CHECK(state_ != State::kBroken);
    if (state_ == State::kOffered || state_ == State::kProbing) {
      const bool takes_one_gid = rounds_ > 0 && rounds_ < owner_ports_;
      if (!takes_one_gid) candidate_ = (candidate_ + 1) % candidates_;
      if (!takes_one_gid && ++tried_ < candidates_) {
        state_ = State::kIdle;
        return;
      }
      rounds_++;
    }
    back_off(now_ns, jitter);
  }
  // A failure that is not the address's fault: the next attempt is the same.
  void back_off(uint64_t now_ns, Jitter& jitter) {
    tried_ = 0;
    state_ = State::kBroken;
    was_broken_ = true;
    deadline_ns_ = now_ns + backoff_.next(jitter);
  }
  // A new connection for messages: whatever was agreed on over the old one is void.
  void start_over() {
    state_ = State::kIdle;
    candidate_ = 0;  // the best may have been away, and a worse one have worked
    tried_ = 0;
    rounds_ = worked_ = 0;
    was_broken_ = false;
    deadline_ns_ = kForeverNs;
  }
  // The owner has a better port for it. Reads may wait for the new attempt.
  void ask_for_best() {
    state_ = State::kIdle;
    tried_ = rounds_ = worked_ = 0;
  }
  // The port has other GIDs now. A lane that is up stays so.
  void on_port_changed(uint32_t candidates) {
    OBJ_CHECK(candidates > 0);
    candidates_ = candidates;
    candidate_ = 0;
    if (!is_up()) start_over();
  }
  // Gives a broken lane a new attempt at once, which is worth waiting for.
  void retry() {
    was_broken_ = false;
    if (state_ == State::kBroken) state_ = State::kIdle;
  }
  // Somebody wants it: do not stay broken for longer than until then.
  void hasten(uint64_t at_ns) {
    if (state_ == State::kBroken) deadline_ns_ = std::min(deadline_ns_, at_ns);
  }
  // Time passed. True: it is overdue, so on_answer_late() or on_failed() is due.
  bool tick(uint64_t now_ns) {
    if (now_ns < next_ns()) return false;
    if (state_ == State::kBroken) {
      state_ = State::kIdle;
      return false;
    }
    return true;
  }
  uint64_t next_ns() const { return state_ == State::kIdle ? kForeverNs : deadline_ns_; }

 private:
  uint32_t candidates_;
  LaneTimes times_;
  Backoff backoff_;
  State state_ = State::kIdle;
  uint32_t candidate_ = 0;
  uint32_t tried_ = 0;   // candidates, since it was last up or broken
  uint32_t rounds_ = 0;  // that have failed since it was last up
  uint32_t worked_ = 0;  // the choice with which it was
  uint32_t owner_ports_ = 1;
  bool was_broken_ = false;  // since it was last up
  uint64_t deadline_ns_ = kForeverNs;
};

}  // namespace obj::verbs
