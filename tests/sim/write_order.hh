// SPDX-License-Identifier: Apache-2.0
// tests/sim/write_order.hh -- whether the calls on one name are linearizable.
//
// A write that has succeeded, a write that the name's value has refused, and a read that has found
// a value or none are *required*: each has its moment between its begin and its end. A write with
// an unknown outcome is *optional*: it has a moment before the next recovery, or none. Any other
// call has none.
//
// The search walks through the history, and keeps every state that some order has reached.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/sim/exceptions.hh"
#include "tests/sim/history.hh"

namespace obj::sim::history {

// Lifetime: the exceptions must outlive it.
class WriteOrder {
 public:
  explicit WriteOrder(const Exceptions& exceptions) : exceptions_(exceptions) {}

  // The first call whose answer no order explains; null if there is none.
  const Call* first_misfit(const Calls& calls) {
    std::vector<std::tuple<Time, bool, uint32_t>> events;  // with "it is the end"
    for (const Call* call : calls) {
      calls_[call->number] = call;
      if (!is_required(*call) && !is_optional(*call)) continue;
      events.emplace_back(call->begin, false, call->number);
      if (last_moment(*call) != kNever) events.emplace_back(last_moment(*call), true, call->number);
    }
    std::ranges::sort(events);
    for (const auto& [time, is_end, number] : events) {
      const Call& call = *calls_.at(number);
      if (!is_end) {
        open_.push_back(&call);
      } else if (!close(call)) {
        return &call;
      }
    }
    return nullptr;
  }

  // What the name may have held before the misfit.
  std::string values_text() const {
    std::set<uint32_t> values;
    for (const State& state : states_) values.insert(state.value);
    std::string text;
    for (const uint32_t value : values) {
      text += text.empty() ? "" : " or ";
      text += value == kNothing ? "nothing" : "#" + std::to_string(value);
    }
    return text;
  }

 private:
  static constexpr uint32_t kNothing = UINT32_MAX;
  using Numbers = std::set<uint32_t>;

  // The sets have the open calls that have had their moment.
  struct State {
    uint32_t value = kNothing;  // the number of a put
    Numbers required{};
    Numbers optional{};
  };

  // Of two states that differ only in their optional calls, the one that has used fewer can do all
  // that the other can.
  class States {
   public:
    // False: it adds nothing.
    bool add(const State& state) {
      std::vector<Numbers>& known = optional_[{state.value, state.required}];
      const auto is_less = [&](const Numbers& each) {
        return std::ranges::includes(state.optional, each);
      };
      if (std::ranges::any_of(known, is_less)) return false;
      std::erase_if(
          known, [&](const Numbers& each) { return std::ranges::includes(each, state.optional); });
      known.push_back(state.optional);
      return true;
    }
    std::vector<State> all() const {
      std::vector<State> states;
      for (const auto& [key, sets] : optional_) {
        for (const Numbers& each : sets) states.push_back({key.first, key.second, each});
      }
      return states;
    }

   private:
    std::map<std::pair<uint32_t, Numbers>, std::vector<Numbers>> optional_;
  };

  // A put that misses fast is also refused beside one that is still being filled.
  static bool only_looks(const Call& call) {
    if (call.is_read())
      return call.read || call.is_called_absent || (call.must_find && call.outcome);
    return call.outcome == session::Outcome::kExists && !call.is_unknown && !call.misses_fast;
  }
  static bool is_required(const Call& call) {
    return only_looks(call) || (!call.is_read() && call.is_ok());
  }
  static bool is_optional(const Call& call) {
    return !call.is_read() && !is_required(call) && call.is_unknown;
  }
  static Time last_moment(const Call& call) {
    return is_required(call) ? call.end : call.acts_until;
  }

  // False: no state is left.
  bool close(const Call& call) {
    std::vector<State> reached = states_after(call);
    if (!is_required(call)) reached.insert(reached.end(), states_.begin(), states_.end());
    if (reached.empty()) return false;
    States merged;
    for (State& state : reached) {
      state.required.erase(call.number);
      state.optional.erase(call.number);
      merged.add(state);
    }
    states_ = merged.all();
    std::erase(open_, &call);
    return true;
  }

  std::vector<State> states_after(const Call& call) {
    std::vector<State> reached;
    States seen;
    for (std::deque<State> next(states_.begin(), states_.end()); !next.empty(); next.pop_front()) {
      State& state = next.front();
      for (const Call* each : open_) {
        if (only_looks(*each) && sees(*each, state.value)) state.required.insert(each->number);
      }
      if (!seen.add(state)) continue;
      if (state.required.contains(call.number) || state.optional.contains(call.number)) {
        reached.push_back(state);
      } else {
        add_successors(state, next);
      }
    }
    return reached;
  }

  // The open deletes that have failed are all alike, so the first one stands for them.
  void add_successors(const State& state, std::deque<State>& next) {
    bool has_optional_delete = false;
    for (const Call* write : open_) {
      const uint32_t number = write->number;
      if (only_looks(*write) || state.required.contains(number) ||
          state.optional.contains(number) || !may_follow(*write, state.value)) {
        continue;
      }
      const bool is_delete = write->kind == Call::Kind::kDelete;
      if (is_delete && !write->is_ok() && std::exchange(has_optional_delete, true)) continue;
      State& after = next.emplace_back(state);
      after.value = is_delete ? kNothing : number;
      (is_required(*write) ? after.required : after.optional).insert(number);
    }
  }

  bool may_follow(const Call& write, uint32_t value) {
    if (write.needs_absence()) return may_be_absent(value, write);
    if (!write.expected || write.expected == value) return true;
    return has_died_unanswered(value, write) || may_return(*write.expected, write);
  }

  bool sees(const Call& call, uint32_t value) {
    if (call.is_read()) {
      if (!call.read) return may_be_absent(value, call);
      return call.read == value || has_died_unanswered(value, call) || may_return(*call.read, call);
    }
    if (call.expected ? call.expected != value || may_be_absent(value, call) : value != kNothing) {
      return true;
    }
    return std::ranges::any_of(exceptions_.puts_of(call.name),
                               [&](const Call* put) { return may_return(put->number, call); });
  }

  // Its holders died before it had removed the older put for good, so that one may be back.
  bool has_died_unanswered(uint32_t value, const Call& call) const {
    return value != kNothing && calls_.at(value)->is_unknown &&
           exceptions_.is_killed(*calls_.at(value), last_moment(call));
  }

  // Whether the call may find no object, although the last write was that put.
  bool may_be_absent(uint32_t value, const Call& call) {
    if (value == kNothing) return true;
    const auto [known, is_new] = absences_.try_emplace({value, call.number});
    if (!is_new) return known->second;
    const Call& old = *calls_.at(value);
    const Time until = last_moment(call);
    return known->second = exceptions_.may_have_ended(old, until) ||
                           exceptions_.is_killed(old, until) ||
                           exceptions_.exception_4(old, call) ||
                           (call.is_read() && exceptions_.is_unwatched_loss(old, call)) ||
                           exceptions_.exception_5(old, call, call);
  }

  // Whether the put has lost its name to another one while its holders were lost, or was removed.
  // Exception 5 must cover each of its removals before the call.
  bool may_return(uint32_t number, const Call& call) const {
    const Call& put = *calls_.at(number);
    // A put that needs a free id removes the puts of absent nodes too.
    bool is_removed =
        exceptions_.may_give_way(put, call.end) ||
        std::ranges::any_of(exceptions_.puts_of(put.name), [&](const Call* later) {
          if (!later->needs_absence() || later->has_failed_cleanly() || later->holders.empty())
            return false;
          const Call grant{.kind = later->kind, .end = later->holders.front().since};
          return put.end < grant.end && grant.end < call.end &&
                 exceptions_.exception_5(put, grant, call);
        });
    for (const Call* removal : exceptions_.removals_of(put)) {
      if (removal->begin > call.end || removal == &call) continue;
      if (exceptions_.exception_5(put, *removal, call)) {
        is_removed = true;
      } else if (Exceptions::removes(*removal, put) && removal->end < call.begin) {
        return false;
      }
    }
    return is_removed;
  }

  const Exceptions& exceptions_;
  std::map<uint32_t, const Call*> calls_;  // by number
  Calls open_;
  std::vector<State> states_{State{}};
  std::map<std::pair<uint32_t, uint32_t>, bool> absences_;  // by put and call
};

}  // namespace obj::sim::history
