// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/promises.hh"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/exceptions.hh"
#include "tests/sim/write_order.hh"

namespace obj::sim::history {
namespace {

// Lifetime: the history must outlive it.
class Promises : private Exceptions {
 public:
  explicit Promises(const History& history)
      : Exceptions(history), calls_(history.calls), with_storage_(history.with_storage) {}

  std::vector<Violation> check() {
    std::map<uint32_t, Calls> by_name;
    for (const Call& call : calls_) {
      if (call.kind == Call::Kind::kDrain) {
        if (call.is_ok()) check_drained(call);
      } else if (call.kind != Call::Kind::kEndScope) {
        by_name[call.name].push_back(&call);
        check_call(call);
      }
    }
    for (const auto& [name, calls] : by_name) check_order(calls);
    std::ranges::stable_sort(found_, {}, &Violation::at);
    return found_;
  }

 private:
  void check_call(const Call& call) {
    for (const Holders& each : call.holders) {
      if (each.stop) check_stop(call, each, *each.stop);
    }
    if (call.after && call.is_ok() && call.version <= *call.after) {
      report("versions only rise", call, answer_text(call) + options_text(call));
    }
    if (call.kind == Call::Kind::kPut && call.is_ok()) {
      check_copies_at_answer(call);
      check_not_freed(call);
      check_one_winner(call);
      check_step(call);
    } else if (call.is_plain() && call.outcome == session::Outcome::kExists) {
      check_refusal(call);
    } else if (call.read) {
      check_version(call);
      check_not_removed(call, calls_.at(*call.read));
      check_not_failed(call, calls_.at(*call.read));
      check_winner_is_read(call, calls_.at(*call.read));
    } else if (call.is_called_absent || (call.must_find && call.has_failed())) {
      check_found(call);
    }
  }

  // ---- writes

  void check_order(const Calls& calls) {
    WriteOrder order(*this);
    const Call* const misfit = order.first_misfit(calls);
    if (misfit == nullptr) return;
    report("calls are linearizable", *misfit,
           "(" + answer_text(*misfit) + options_text(*misfit) + ") fits no order; the value was " +
               order.values_text());
  }

  void check_step(const Call& put) {
    if (!put.based_on || put.based_on == put.expected) return;
    report("a step builds on the value that it replaces", put, "succeeded" + options_text(put));
  }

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
      // Exception 5: the directory has lost the commit that absent holders had missed.
      if (put.attributes.is_replacing && count(now) > 0 && is_wiped(put.begin, now.since)) continue;
      return report("nothing is freed without a request", put,
                    "lost a copy at " + time_text(now.since), now.since);
    }
  }

  // A replace may have removed the old value although its client has got no answer. The leader
  // moves only the put that it shows, and only to a node without another one.
  void check_stop(const Call& put, const Holders& after, const StopChance& stop) {
    const Time at = after.since;
    // A write goes on without a holder that stops. check_copies_at_answer() judges the result.
    if (at < (put.is_ok() ? put.end : put.published_at) && after.nodes != 0) return;
    const bool stands = put.is_ok() || (put.attributes.is_replacing && !put.has_failed_cleanly());
    const auto is_rival = [&](const Call* other) {
      const bool is_replaced = put.attributes.is_replacing &&
                               other->sealed_version < put.sealed_version &&
                               !is_wiped(put.begin, at);  // exception 5
      return other != &put && !is_replaced &&
             (holders_during(*other, stop.begin, at) != 0 || other->pulled_until > stop.begin);
    };
    // A node that returns applies the replaces that it has missed, also while it stops, and also if
    // their holders have died meanwhile.
    const bool was_replaced = std::ranges::any_of(removals_of(put), [&](const Call* removal) {
      return removal->end < stop.begin &&
             (removes(*removal, put) || (removal->is_unknown && is_killed(*removal, at)));
    });
    if (!stands || was_replaced || may_be_deleted(put, at) || may_give_way(put, at) ||
        std::ranges::any_of(puts_of(put.name), is_rival)) {
      return;
    }
    // An heir may have been killed after it had confirmed its copy. The order to release a surplus
    // copy may have been on its way when the stop began.
    constexpr Time kFlight = 5 * kMs;
    const auto killed = std::ranges::count_if(put.holders, [&](const Holders& each) {
      return each.is_by_kill && !each.stop && stop.begin <= each.since + kFlight && each.since < at;
    });
    const bool is_durable = put.attributes.is_durable;
    const int possible =
        std::min<int>(put.attributes.replicas,
                      std::popcount(is_durable ? stop.takers & with_storage_ : stop.takers));
    if (std::popcount(after.nodes) + killed > 0 &&
        std::popcount(is_durable ? after.stored : after.nodes) + killed >= possible) {
      return;
    }
    report("a stop loses nothing", put,
           "is left on " + nodes_text(after.nodes) + " at " + time_text(at), at);
  }

  // A put that is only being filled, or waits for its turn, may never exist.
  void check_refusal(const Call& put) {
    const bool has_cause = std::ranges::any_of(puts_of(put.name), [&](const Call* other) {
      const bool may_have_stood = other->published_at != kNever || !other->has_failed_cleanly();
      return other != &put && other->begin < put.end && (may_have_stood || put.misses_fast);
    });
    if (!has_cause) report("a refused put's name has existed", put, answer_text(put));
  }

  void check_one_winner(const Call& later) {
    if (!later.is_plain()) return;
    for (const Call* earlier : puts_of(later.name)) {
      if (!earlier->is_plain() || !earlier->is_ok() || earlier->end >= later.end) {
        continue;
      }
      // Of two concurrent puts, either may have been decided first.
      const auto makes_room = [&](const Call& first, const Call& second) {
        return first.begin < second.end &&
               (is_requested(first, second.end) || is_killed(first, second.end) ||
                may_give_way(first, second.end) || exception_5(first, second, second));
      };
      if (makes_room(*earlier, later) || makes_room(later, *earlier)) continue;
      report("one put wins", later, "won after " + call_text(*earlier));
    }
  }

  void check_drained(const Call& drain) {
    for (const Call& put : calls_) {
      if (put.holders_at(drain.end).nodes != only(drain.node) || !must_exist(put, drain.end) ||
          kills(put, last_recovery(drain.begin), drain.end) > 0) {
        continue;
      }
      report("a drained node has no only copy", put, "is left by " + call_text(drain), drain.end);
    }
  }

  // ---- reads

  void check_version(const Call& read) {
    if (!read.version_of || read.version_of == read.read) return;
    report("a get gives the version of its bytes", read,
           answer_text(read) + " with the version of #" + std::to_string(*read.version_of));
  }

  void check_not_removed(const Call& read, const Call& put) {
    for (const Call* removal : removals_of(put)) {
      if (!removes(*removal, put) || read.begin < removal->end) continue;
      // The end of a scope waits until the objects are freed, and not for the reports of that.
      if (removal->kind == Call::Kind::kEndScope && read.kind == Call::Kind::kLookup) continue;
      if (exception_5(put, *removal, read)) {
        continue;
      }
      return report(removal->kind == Call::Kind::kPut ? "nothing replaced is read again"
                                                      : "nothing deleted is read again",
                    read, answer_text(read) + " after " + call_text(*removal));
    }
  }

  void check_not_failed(const Call& read, const Call& put) {
    if (!put.has_failed_cleanly()) return;
    // Exception 5: the directory has lost the removal that a holder of its record owed.
    if (put.attributes.is_durable && is_wiped(put.begin, read.end)) return;
    report("a failed put is never seen", read, answer_text(read), std::max(read.end, put.end));
  }

  // After a recovery, nobody reads a put whose name was granted again.
  void check_winner_is_read(const Call& get, const Call& put) {
    if (!get.must_find || !put.is_plain() || !put.is_ok()) return;
    for (const Call* winner : puts_of(get.name)) {
      if (!winner->is_plain() || winner->begin < put.end) continue;
      if (!must_exist(*winner, get.end) || is_requested(put, winner->end)) continue;
      if (is_wiped(put.begin, get.begin)) continue;  // exception 5
      return report("all nodes read the winner", get,
                    answer_text(get) + ", not " + call_text(*winner));
    }
  }

  // A replace leaves no gap, so a read finds the put or one that has replaced it.
  void check_found(const Call& read) {
    // Exception 5: a node has missed the end of a scope, so the others wait for a put that they
    // refuse.
    const auto has_returned = [&](const Call* put) {
      return may_lack_scope(*put, read.begin) && is_wiped(put->begin, read.begin);
    };
    if (read.outcome == session::Outcome::kTimeout &&
        std::ranges::any_of(puts_of(read.name), has_returned))
      return;
    const auto may_be_gone = [&](const Call* put) {
      return put->kind == Call::Kind::kPut && put->begin < read.end &&
             (may_be_deleted(*put, read.end) || is_killed(*put, read.end) ||
              may_give_way(*put, read.end) ||
              (!read.must_find &&
               (are_holders_lost(*put, read.begin, read.end) || is_wiped(put->begin, read.end))));
    };
    for (const Call* put : puts_of(read.name)) {
      if (!put->is_ok() || put->end > read.begin || may_be_gone(put) ||
          std::ranges::any_of(removals_of(*put), may_be_gone)) {
        continue;
      }
      return report("a kept object is not absent", read, "missed #" + std::to_string(put->number));
    }
  }

  void report(const std::string& promise, const Call& call, const std::string& what, Time at = 0) {
    found_.push_back({promise, call.name, call_text(call) + " " + what, std::max(at, call.end)});
  }

  const std::deque<Call>& calls_;
  const NodeSet with_storage_;
  std::vector<Violation> found_;
};

}  // namespace

std::vector<Violation> broken_promises(const History& history) { return Promises(history).check(); }

bool must_exist(const History& history, const Call& put) {
  return Exceptions(history).must_exist(put, kNever - 1);
}

}  // namespace obj::sim::history
