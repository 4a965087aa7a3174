// SPDX-License-Identifier: Apache-2.0
// tests/sim/promises.hh -- the promises of docs/lifetimes.md, checked against a History.
//
// The functions named exception_N are the only exemptions, and are numbered as on that page.
// Exception 3 is Job::may_end_at.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/history.hh"

namespace obj::sim::history {

// A node is silent for up to a heartbeat timeout and a lease before its Absence begins.
inline constexpr Time kDetection = 1'200 * kMs;
// A giver that hears nothing more obeys a release for a second, and the observer needs 50 ms.
inline constexpr Time kReleaseTime = 1'050 * kMs;

struct Violation {
  std::string promise;
  std::optional<uint32_t> name;
  std::string what;
};

// Lifetime: the history must outlive it.
class Promises {
 public:
  explicit Promises(const History& history) : history_(history) {
    for (const Call& call : history.calls) {
      if (call.kind == Call::Kind::kPut) puts_[call.name].push_back(&call);
      if (call.kind == Call::Kind::kDelete) deletes_[call.name].push_back(&call);
      if (call.kind == Call::Kind::kEndScope) scope_ends_.push_back(&call);
    }
  }

  std::vector<Violation> check() {
    for (const Call& call : history_.calls) {
      if (call.kind == Call::Kind::kPut && call.is_ok()) {
        check_copies_at_answer(call);
        check_not_freed(call);
        check_one_winner(call);
      } else if (call.kind == Call::Kind::kGet && call.read) {
        check_not_deleted(call, history_.calls.at(*call.read));
        check_one_value(call, history_.calls.at(*call.read));
      } else if (call.kind == Call::Kind::kGet && call.has_failed()) {
        check_found(call);
      }
    }
    return found_;
  }

  // Whether the put was acknowledged, and nothing until `time` allows it to be gone.
  bool must_exist(const Call& put, Time time) {
    return put.is_ok() && put.end < time && !is_requested(put, time) && !is_killed(put, time) &&
           !may_give_way(put, time);
  }

 private:
  using Calls = std::vector<const Call*>;

  // ---- the promises
  // ------------------------------------------------------------------------------

  void check_copies_at_answer(const Call& put) {
    if (is_requested(put, put.end)) return;
    const Holders holders = put.holders_at(put.end);
    const int copies = std::popcount(put.attributes.is_durable ? holders.stored : holders.nodes);
    if (copies + kills(put, put.begin, put.end) >= put.attributes.replicas) return;
    if (may_give_way(put, put.end)) return;
    report("an acknowledged put has its copies", put, "has " + std::to_string(copies));
  }

  // This also shows that a failed put removes nothing else, since it is no request.
  void check_not_freed(const Call& put) {
    for (size_t at = 1; at < put.holders.size(); at++) {
      const Holders& now = put.holders[at];
      const auto count = [&put](const Holders& holders) {
        return std::popcount(put.attributes.is_durable ? holders.stored : holders.nodes);
      };
      if (now.is_by_kill || count(now) >= count(put.holders[at - 1])) continue;
      // A surplus copy may be released on the word of a holder that is killed meanwhile.
      const int killed = kills(put, last_recovery(now.since), now.since);
      if (count(now) + killed >= put.attributes.replicas || !must_exist(put, now.since)) continue;
      return report("nothing is freed without a request", put,
                    "lost a copy at " + time_text(now.since));
    }
  }

  void check_one_winner(const Call& later) {
    if (!later.attributes.is_exclusive) return;
    for (const Call* earlier : puts_[later.name]) {
      if (!earlier->attributes.is_exclusive || !earlier->is_ok() || earlier->end >= later.end) {
        continue;
      }
      // Of two concurrent puts, either may have been decided first.
      const auto makes_room = [&](const Call& first, const Call& second) {
        return first.begin < second.end &&
               (is_requested(first, second.end) || is_killed(first, second.end) ||
                may_give_way(first, second.end));
      };
      if (makes_room(*earlier, later) || makes_room(later, *earlier)) continue;
      report("one exclusive put wins", later, "won after " + call_text(*earlier));
    }
  }

  void check_not_deleted(const Call& get, const Call& put) {
    for (const Call* removal : removals_of(put)) {
      if (!removal->is_ok() || removal->begin < put.end || get.begin < removal->end) continue;
      if (exception_1(put, *removal, get) || exception_2(put, *removal) ||
          exception_5(put, *removal, get)) {
        continue;
      }
      return report("nothing deleted is read again", get,
                    "read #" + std::to_string(put.number) + " after " + call_text(*removal));
    }
  }

  // After a recovery, nobody reads a put that failed, or one that an exclusive put has superseded.
  void check_one_value(const Call& get, const Call& put) {
    if (!get.must_find) return;
    if (put.has_failed() && !has_restarted(put.node, put.end, get.begin) &&
        !is_wiped(put.begin, get.begin)) {
      return report("a failed put leaves nothing", get, "read #" + std::to_string(put.number));
    }
    if (!put.attributes.is_exclusive || !put.is_ok()) return;
    for (const Call* winner : puts_[get.name]) {
      if (!winner->attributes.is_exclusive || winner->begin < put.end) continue;
      if (!must_exist(*winner, get.end) || is_requested(put, winner->end)) continue;
      if (is_wiped(put.begin, get.begin)) continue;  // exception 5
      return report("all nodes read the winner", get,
                    "read #" + std::to_string(put.number) + ", not " + call_text(*winner));
    }
  }

  void check_found(const Call& get) {
    for (const Call* put : puts_[get.name]) {
      if (put->heard_at > get.begin || !must_exist(*put, get.end)) continue;
      const std::string what = "missed #" + std::to_string(put->number);
      if (get.must_find) return report("service returns", get, what);
      // A standby, or a leader that never saw the lost holders, knows no better.
      if (!get.is_called_absent || was_absent(get.node, get.begin, get.end) ||
          are_holders_lost(*put, get.begin, get.end) || is_wiped(put->begin, get.end)) {
        continue;
      }
      return report("a stalled holder's object is not absent", get, what);
    }
  }

  // ---- the exceptions
  // ----------------------------------------------------------------------------

  // The reader's node has been cut off from the leader ever since the removal. That does not cover
  // a record that it found at a start since then: it knows that it may have missed removals.
  // Or it is cut off now, and fetches from a holder that has been ever since.
  bool exception_1(const Call& put, const Call& removal, const Call& get) const {
    const Holders holders = put.holders_at(removal.end);
    const auto may_serve = [&](uint32_t node) {
      const bool had_record = (holders.stored & only(node)) != 0;
      return is_cut_off(node, removal.end, get.begin) &&
             !(had_record && has_restarted(node, removal.end, get.begin));
    };
    return may_serve(get.node) || (is_cut_off(get.node, get.begin, get.begin) &&
                                   std::ranges::any_of(nodes_in(holders.nodes), may_serve));
  }

  // No leader had heard of the put, and its node was cut off or the leader knew another put.
  bool exception_2(const Call& put, const Call& removal) {
    if (removal.kind != Call::Kind::kDelete || put.heard_at < removal.begin) return false;
    const bool is_node_cut_off = any_absence(put.node, [&](const Absence& each) {
      return each.has_cause && each.begin < removal.end && removal.begin < each.end;
    });
    return is_node_cut_off || std::ranges::any_of(puts_[put.name], [&](const Call* other) {
             return other != &put && may_be_known(*other, removal);
           });
  }

  // All holders of `old` were lost while the exclusive put `put` was decided.
  bool exception_4(const Call& old, const Call& put) const {
    return put.attributes.is_exclusive && are_holders_lost(old, put.begin, put.end);
  }

  // A holder was absent from the removal until the directory lost its disk, or the other way round.
  bool exception_5(const Call& put, const Call& removal, const Call& get) const {
    return std::ranges::any_of(history_.wipes, [&](Time wipe) {
      const Time from = std::min(wipe, removal.end);
      const Time to = std::max(wipe, removal.end);
      const NodeSet holders = put.holders_at(from).nodes | put.readers;
      return wipe < get.end && std::ranges::any_of(
                                   nodes_in(holders),
                                   [&](uint32_t node) {
                                     return any_absence(node, [&](const Absence& each) {
                                       return each.begin <= from &&
                                              to <= each.end;  // the wipe is cause enough
                                     });
                                   });
    });
  }

  // ---- facts
  // -------------------------------------------------------------------------------------

  Calls removals_of(const Call& put) {
    Calls all = deletes_[put.name];
    for (const Call* end : scope_ends_) {
      if (end->job == put.job) all.push_back(end);
    }
    return all;
  }

  // Whether a delete, or the end of its scope, may have removed the put by then.
  bool is_requested(const Call& put, Time time) {
    if (put.job && history_.jobs.at(*put.job).may_end_at <= time) return true;
    return std::ranges::any_of(removals_of(put), [&](const Call* removal) {
      return removal->begin < time &&
             (removal->kind == Call::Kind::kEndScope || put.begin < removal->acts_until);
    });
  }

  // An exclusive put that has not failed may have superseded it.
  bool may_give_way(const Call& put, Time time) {
    return std::ranges::any_of(puts_[put.name], [&](const Call* other) {
      return other != &put && other->begin < time && !other->has_failed() &&
             exception_4(put, *other);
    });
  }

  // Faults have destroyed all of its copies by then.
  bool is_killed(const Call& put, Time time) const {
    for (size_t at = 1; at < put.holders.size() && put.holders[at].since <= time; at++) {
      const Holders& now = put.holders[at];
      if (now.nodes == 0 && (now.is_by_kill || had_moved(put.holders[at - 1], now))) return true;
    }
    return false;
  }
  // The host of a move was killed after it had confirmed its copy, and the giver released its own
  // before word of that could reach it. No giver can tell this from a death after its release:
  // see "The last message" in docs/internals/pool.md.
  bool had_moved(const Holders& after_death, const Holders& after_release) const {
    if (!history_.is_pooled || !after_death.is_by_kill || after_death.nodes == 0) return false;
    const auto next = history_.deaths.upper_bound(after_death.since);
    if (next == history_.deaths.begin()) return false;
    const Time died_at = std::prev(next)->first;
    const Death& death = std::prev(next)->second;
    return after_release.since <= died_at + kReleaseTime &&
           std::ranges::all_of(nodes_in(after_death.nodes), [&](uint32_t giver) {
             const auto heard = death.heard_at.find(giver);
             return heard == death.heard_at.end() || after_release.since < heard->second;
           });
  }
  static int kills(const Call& put, Time from, Time to) {
    return static_cast<int>(std::ranges::count_if(put.holders, [&](const Holders& each) {
      return each.is_by_kill && from <= each.since && each.since <= to;
    }));
  }

  // Whether the leader may have known the put when the removal came.
  bool may_be_known(const Call& put, const Call& removal) const {
    if (put.begin > removal.end) return false;
    if (put.holders.empty()) return put.is_ok() && put.end >= removal.begin;  // removed in its step
    if (put.holders.front().since > removal.end + kDetection) return false;
    // It remembers a put that went with its node, and hears of any other departure soon.
    const Holders last = put.holders_at(removal.begin);
    if (last.nodes != 0 || last.is_by_kill || last.since == 0) return true;
    return last.since > last_recovery(removal.begin);
  }

  // Whether, at some time in the period, all its holders had been silent for the loss timeout.
  bool are_holders_lost(const Call& put, Time from, Time to) const {
    for (size_t at = 0; at < put.holders.size(); at++) {
      Time lost_from = std::max(from, put.holders[at].since);
      Time lost_to = at + 1 < put.holders.size() ? std::min(to, put.holders[at + 1].since) : to;
      const auto is_lost = [&](uint32_t node) {
        return any_absence(node, [&](const Absence& each) {
          const Time since = std::max(lost_from, each.begin + history_.loss_timeout - kDetection);
          if (!each.has_cause || since > std::min(lost_to, each.end)) return false;
          lost_from = since;
          lost_to = std::min(lost_to, each.end);
          return true;
        });
      };
      const NodeSet nodes = put.holders[at].nodes;
      if (nodes != 0 && std::ranges::all_of(nodes_in(nodes), is_lost)) return true;
    }
    return false;
  }

  template <class Predicate>
  bool any_absence(uint32_t node, Predicate predicate) const {
    return std::ranges::any_of(history_.absences.at(node), predicate);
  }
  bool is_cut_off(uint32_t node, Time from, Time to) const {
    return any_absence(node, [&](const Absence& each) {
      return each.has_cause && each.begin <= from && to <= each.end;
    });
  }
  bool was_absent(uint32_t node, Time from, Time to) const {
    return any_absence(node,
                       [&](const Absence& each) { return each.begin <= to && from <= each.end; });
  }
  static bool has_between(const std::vector<Time>& times, Time from, Time to) {
    return std::ranges::any_of(times, [&](Time time) { return from <= time && time <= to; });
  }
  bool has_restarted(uint32_t node, Time from, Time to) const {
    return has_between(history_.starts.at(node), from, to);
  }
  bool is_wiped(Time from, Time to) const { return has_between(history_.wipes, from, to); }
  Time last_recovery(Time before) const {
    Time last = 0;
    for (const Time time : history_.recoveries) {
      if (time < before) last = time;
    }
    return last;
  }

  void report(const std::string& promise, const Call& call, const std::string& what) {
    found_.push_back({promise, call.name, call_text(call) + " " + what});
  }

  const History& history_;
  std::map<uint32_t, Calls> puts_;  // by name
  std::map<uint32_t, Calls> deletes_;
  Calls scope_ends_;
  std::vector<Violation> found_;
};

}  // namespace obj::sim::history
