// SPDX-License-Identifier: Apache-2.0
// tests/sim/exceptions.hh -- when docs/lifetimes.md allows a put to be gone, or to be read although
// it was removed.
//
// The functions named exception_N are the only exemptions, and are numbered as on that page.
// Exception 3 is Job::may_end_at.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <vector>

#include "tests/sim/history.hh"

namespace obj::sim::history {

using Calls = std::vector<const Call*>;

// Lifetime: the history must outlive it.
class Exceptions {
 public:
  explicit Exceptions(const History& history) : history_(history) {
    for (const Call& call : history.calls) {
      if (call.kind == Call::Kind::kPut) puts_[call.name].push_back(&call);
    }
    for (const Call& call : history.calls) {
      if (call.kind == Call::Kind::kEndScope) {
        for (const Call& put : history.calls) {
          if (put.kind == Call::Kind::kPut && put.job == call.job) add_removal(put, call);
        }
      } else if (call.kind == Call::Kind::kDelete ||
                 (call.attributes.is_replacing && !call.has_failed_cleanly())) {
        for (const Call* put : puts_of(call.name)) {
          if (put != &call && put->begin < call.acts_until) add_removal(*put, call);
        }
      }
    }
  }

  // ---- the exceptions

  // All holders of `old` were lost while `put` was decided.
  bool exception_4(const Call& old, const Call& put) const {
    return (put.is_plain() || put.is_conditional) && are_holders_lost(old, put.begin, put.end);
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

  // No directory has watched the loss: the reader's node has changed leaders since the put.
  bool is_unwatched_loss(const Call& put, const Call& read) const {
    return are_holders_lost(put, read.begin, read.end) &&
           any_absence(read.node, [&](const Absence& each) {
             return put.begin < each.end && each.end <= read.end;
           });
  }

  // ---- requests

  const Calls& puts_of(uint32_t name) const { return calls_in(puts_, name); }
  // The deletes, replaces and ends of its scope that may have removed the put.
  const Calls& removals_of(const Call& put) const { return calls_in(removals_, put.number); }

  // Whether the removal has succeeded, and certainly came after the put.
  static bool removes(const Call& removal, const Call& put) {
    const Time put_until = put.attributes.is_replacing ? put.acts_until : put.end;
    return removal.is_ok() && (put_until < removal.begin || removal.expected == put.number);
  }
  // A node that starts may have a clock that is an hour ahead: see docs/limits.md.
  bool may_have_expired(const Call& put, Time time) const {
    if (put.may_expire_at == kNever) return false;
    const Time since = last_recovery(put.may_expire_at - (put.attributes.ttl_ms * kMs));
    return put.may_expire_at <= time || std::ranges::any_of(history_.starts, [&](const auto& each) {
             return has_between(each.second, since, time);
           });
  }
  bool may_lack_scope(const Call& put, Time time) const {
    return (put.job && history_.jobs.at(*put.job).may_end_at <= time) ||
           has_removal(put, Call::Kind::kEndScope, time);
  }
  bool may_have_ended(const Call& put, Time time) const {
    return may_have_expired(put, time) || may_lack_scope(put, time);
  }
  bool may_be_deleted(const Call& put, Time time) const {
    return may_have_ended(put, time) || has_removal(put, Call::Kind::kDelete, time);
  }
  bool is_requested(const Call& put, Time time) const {
    return may_be_deleted(put, time) || has_removal(put, Call::Kind::kPut, time);
  }

  // A later put may have been granted its name.
  bool may_give_way(const Call& put, Time time) const {
    return std::ranges::any_of(puts_of(put.name), [&](const Call* other) {
      return other != &put && other->begin < time && !other->has_failed_cleanly() &&
             exception_4(put, *other);
    });
  }
  static NodeSet holders_during(const Call& put, Time from, Time to) {
    NodeSet nodes = put.holders_at(from).nodes;
    for (const Holders& each : put.holders) {
      if (from < each.since && each.since <= to) nodes |= each.nodes;
    }
    return nodes;
  }

  // Whether the put was acknowledged, and nothing until `time` allows it to be gone.
  bool must_exist(const Call& put, Time time) const {
    return put.is_ok() && put.end < time && !is_requested(put, time) && !is_killed(put, time) &&
           !may_give_way(put, time);
  }

  // ---- faults

  // Faults have destroyed all of its copies by then. A replace takes effect only with all its
  // replicas, so it takes as many deaths to lose one, also if its outcome is unknown.
  bool is_killed(const Call& put, Time time) const {
    if (have_holders_failed_in_write(put, time)) return true;
    if (put.attributes.is_replacing && deaths(put.begin, time) < put.attributes.replicas) {
      return false;
    }
    for (size_t at = 1; at < put.holders.size() && put.holders[at].since <= time; at++) {
      const Holders& now = put.holders[at];
      if (now.nodes == 0 && (now.is_by_kill || had_moved(put.holders[at - 1], now))) return true;
    }
    return false;
  }
  // A write goes on without a holder that is cut off before it has decided, and that node drops its
  // copy. So this counts as the failure of a holder, if the call has not succeeded.
  bool have_holders_failed_in_write(const Call& put, Time time) const {
    if (!put.is_unknown || put.holders_at(time).nodes != 0 || kills(put, put.begin, time) == 0)
      return false;
    const auto has_failed = [&](uint32_t node) {
      return any_absence(node, [&](const Absence& each) {
        return each.has_cause && put.begin <= each.begin && each.begin <= put.end + kDetection;
      });
    };
    return std::ranges::count_if(nodes_in(holders_during(put, put.begin, put.end)), has_failed) >=
           put.attributes.replicas;
  }
  static int kills(const Call& put, Time from, Time to) {
    return static_cast<int>(std::ranges::count_if(put.holders, [&](const Holders& each) {
      return each.is_by_kill && from <= each.since && each.since <= to;
    }));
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
      // The leader does not hear that a silent node has deleted its copy.
      const bool is_gone = put.holders[at].nodes == 0 && at > 0;
      const NodeSet nodes = put.holders[is_gone ? at - 1 : at].nodes;
      if (nodes != 0 && std::ranges::all_of(nodes_in(nodes), is_lost)) return true;
    }
    return false;
  }

  template <class Predicate>
  bool any_absence(uint32_t node, Predicate predicate) const {
    return std::ranges::any_of(history_.absences.at(node), predicate);
  }
  static bool has_between(const std::vector<Time>& times, Time from, Time to) {
    return std::ranges::any_of(times, [&](Time time) { return from <= time && time <= to; });
  }
  bool is_wiped(Time from, Time to) const { return has_between(history_.wipes, from, to); }
  Time last_recovery(Time before) const {
    Time last = 0;
    for (const Time time : history_.recoveries) {
      if (time < before) last = time;
    }
    return last;
  }

 private:
  static const Calls& calls_in(const std::map<uint32_t, Calls>& all, uint32_t key) {
    static const Calls kNone;
    const auto found = all.find(key);
    return found == all.end() ? kNone : found->second;
  }
  void add_removal(const Call& put, const Call& removal) {
    removals_[put.number].push_back(&removal);
  }
  bool has_removal(const Call& put, Call::Kind kind, Time before) const {
    return std::ranges::any_of(removals_of(put), [&](const Call* removal) {
      return removal->kind == kind && removal->begin < before;
    });
  }
  int deaths(Time from, Time to) const {
    return static_cast<int>(std::ranges::count_if(
        history_.deaths, [&](const auto& each) { return from <= each.first && each.first <= to; }));
  }

  // The host of a move was killed after it had confirmed its copy, and the giver released its own
  // before word of that could reach it. No giver can tell this from a death after its release:
  // see "The last message" in docs/internals/replicas.md.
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

  const History& history_;
  std::map<uint32_t, Calls> puts_;      // by name
  std::map<uint32_t, Calls> removals_;  // by the number of the put
};

}  // namespace obj::sim::history
