// SPDX-License-Identifier: Apache-2.0
// tests/sim/promises_test.cc -- small histories that the workload's checker must accept or reject.
#include "tests/sim/promises.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "tests/sim/history.hh"

namespace obj::sim::history::promises_test {
namespace {

using session::Outcome;
using Broken = std::set<std::string>;

constexpr Time kSecond = 1'000 * kMs;
constexpr const char* kOrder = "calls are linearizable";
constexpr const char* kReplaced = "nothing replaced is read again";
constexpr const char* kDeleted = "nothing deleted is read again";
constexpr const char* kAbsent = "a kept object is not absent";
constexpr const char* kFreed = "nothing is freed without a request";

// Each call takes a second and succeeds, and begins a second after the last one. A put stays on its
// node.
class Checker : public ::testing::Test {
 protected:
  Checker() {
    history.loss_timeout = 10 * kSecond;
    for (uint32_t node = 1; node <= 3; node++) {
      history.absences[node] = {};
      history.starts[node] = {0};
    }
  }

  Time later(Time time = kSecond) { return now += time; }
  Call& add(Call::Kind kind, uint32_t node) {
    Call call{.kind = kind, .number = static_cast<uint32_t>(history.calls.size()), .node = node};
    call.begin = later();
    call.acts_until = call.end = later();
    call.outcome = Outcome::kOk;
    return history.calls.emplace_back(call);
  }
  Call& put(uint32_t node = 1) {
    Call& call = add(Call::Kind::kPut, node);
    call.holders = {{.since = call.begin + 1, .nodes = only(node)}};
    return call;
  }
  Call& replace(uint32_t node = 1) {
    Call& call = put(node);
    call.attributes.is_replacing = true;
    return call;
  }
  Call& replace_if(const Call* expected, uint32_t node = 1) {
    Call& call = replace(node);
    call.is_conditional = true;
    if (expected != nullptr) call.expected = expected->number;
    return call;
  }
  Call& erase() { return add(Call::Kind::kDelete, 1); }
  Call& get(const Call* found, uint32_t node = 2) {
    Call& call = add(Call::Kind::kGet, node);
    if (found != nullptr) call.read = found->number;
    if (found == nullptr) call.outcome = Outcome::kNotFound;
    call.is_called_absent = found == nullptr;
    return call;
  }
  void final_get(const Call* found, uint32_t node = 2) {
    history.recoveries.push_back(later());
    for (Call& call : history.calls) call.acts_until = std::min(call.acts_until, now);
    get(found, node).must_find = true;
  }

  static Call& failed(Call& call, Outcome outcome = Outcome::kUnavailable) {
    call.outcome = outcome;
    call.acts_until = kNever;
    call.holders.clear();
    return call;
  }
  static Call& unknown(Call& call) {
    call.outcome = Outcome::kUnavailable;
    call.acts_until = kNever;
    call.is_unknown = true;
    return call;
  }
  static void overlap(Call& first, const Call& second) {
    first.acts_until = first.end = second.end + 1;
  }
  void free(Call& put) { put.holders.push_back({.since = later()}); }
  void kill_holder(Call& put) {
    put.holders.push_back({.since = later(), .is_by_kill = true});
    history.deaths[now] = {};
  }
  Absence& cut_off(uint32_t node) {
    return history.absences[node].emplace_back(Absence{.begin = later(), .has_cause = true});
  }

  Broken broken() const {
    Broken all;
    for (const Violation& each : broken_promises(history)) all.insert(each.promise);
    return all;
  }

  History history;
  Time now = 0;
};

TEST_F(Checker, accepts_calls_in_sequence) {
  get(nullptr);
  const Call& first = replace_if(nullptr);
  failed(replace_if(nullptr), Outcome::kExists);
  const Call& second = replace_if(&first);
  failed(replace_if(&first), Outcome::kExists);
  get(&second);
  erase();
  final_get(nullptr);
  EXPECT_EQ(broken(), Broken{});
}

TEST_F(Checker, rejects_two_winners_of_one_comparison) {
  const Call& old = replace();
  Call& first = replace_if(&old);
  overlap(first, replace_if(&old, 2));
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, rejects_a_counter_that_starts_again) {
  replace();
  replace_if(nullptr);
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, rejects_a_conflict_with_a_put_that_has_failed) {
  const Call& old = replace();
  failed(replace(2));
  failed(replace_if(&old), Outcome::kExists);
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, rejects_a_step_that_builds_on_another_value) {
  const Call& old = replace();
  const Call& current = replace();
  replace_if(&current).based_on = old.number;
  EXPECT_EQ(broken(), Broken{"a step builds on the value that it replaces"});
}

TEST_F(Checker, rejects_a_get_with_the_version_of_another_put) {
  const Call& old = replace();
  get(&replace()).version_of = old.number;
  EXPECT_EQ(broken(), Broken{"a get gives the version of its bytes"});
}

TEST_F(Checker, rejects_a_newer_version_that_is_not_newer) {
  Call& newer = get(&replace());
  newer.version = 7;
  newer.after = 6;
  EXPECT_EQ(broken(), Broken{});
  newer.after = 7;
  EXPECT_EQ(broken(), Broken{"versions only rise"});
}

TEST_F(Checker, lets_concurrent_writes_take_either_order_but_only_one) {
  Call& first = replace();
  const Call& second = replace(2);
  overlap(first, second);
  final_get(&first);
  EXPECT_EQ(broken(), Broken{});
  final_get(&second, 3);
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, lets_a_read_give_the_old_value_only_until_the_new_one_was_read) {
  const Call& old = replace();
  Call& next = replace();
  get(&old);
  overlap(next, get(&next));
  EXPECT_EQ(broken(), Broken{});
  overlap(next, get(&old));
  EXPECT_EQ(broken(), Broken{kOrder});
  get(&old);
  EXPECT_EQ(broken(), (Broken{kOrder, kReplaced}));
}

TEST_F(Checker, rejects_a_gap_during_a_replace) {
  replace();
  Call& next = replace();
  overlap(next, get(nullptr));
  EXPECT_EQ(broken(), (Broken{kAbsent, kOrder}));
}

TEST_F(Checker, rejects_a_read_of_a_replace_that_fails_later) {
  Call& next = failed(replace());
  overlap(next, get(&next));
  EXPECT_EQ(broken(), (Broken{"a failed put is never seen", kOrder}));
}

TEST_F(Checker, rejects_a_failed_replace_that_frees_the_old_value) {
  Call& old = replace();
  failed(replace());
  free(old);
  EXPECT_EQ(broken(), Broken{kFreed});
}

TEST_F(Checker, lets_an_unknown_write_take_effect_late) {
  const Call& old = replace();
  const Call& open = unknown(replace(2));
  get(&old);
  replace_if(&old);
  final_get(&open);
  EXPECT_EQ(broken(), Broken{});
}

TEST_F(Checker, lets_an_unknown_write_have_no_effect_but_none_after_the_recovery) {
  const Call& old = replace();
  const Call& open = unknown(replace(2));
  final_get(&old);
  EXPECT_EQ(broken(), Broken{});
  final_get(&open);
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, rejects_an_unknown_write_that_is_undone) {
  const Call& old = replace();
  unknown(replace(2));
  failed(replace_if(&old), Outcome::kExists);
  EXPECT_EQ(broken(), Broken{});
  final_get(&old);
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, lets_each_failed_delete_take_effect_once) {
  replace();
  unknown(erase());
  unknown(erase());
  replace_if(nullptr);
  replace_if(nullptr);
  EXPECT_EQ(broken(), Broken{});
  replace_if(nullptr);
  EXPECT_EQ(broken(), Broken{kOrder});
}

TEST_F(Checker, lets_a_value_die_with_its_last_holder) {
  kill_holder(replace());
  final_get(nullptr);
  replace_if(nullptr);
  EXPECT_EQ(broken(), Broken{});
}

TEST_F(Checker, rejects_the_loss_of_a_replicated_value_with_one_writer) {
  replace();
  Call& open = unknown(replace(2));
  open.attributes.replicas = 2;
  kill_holder(open);
  final_get(nullptr);
  EXPECT_EQ(broken(), (Broken{kAbsent, kOrder}));
}

TEST_F(Checker, rejects_a_drain_that_leaves_an_only_copy) {
  put(1);
  add(Call::Kind::kDrain, 2);
  EXPECT_EQ(broken(), Broken{});
  add(Call::Kind::kDrain, 1);
  EXPECT_EQ(broken(), Broken{"a drained node has no only copy"});
}

TEST_F(Checker, rejects_an_old_value_on_a_node_that_is_cut_off) {
  const Call& old = replace(3);
  cut_off(3);
  replace();
  get(&old, 3);
  EXPECT_EQ(broken(), (Broken{kOrder, kReplaced}));
}

TEST_F(Checker, a_delete_removes_the_put_of_a_node_that_was_cut_off) {
  const Call& old = put(3);
  Absence& absence = cut_off(3);
  erase();
  absence.end = later();
  get(&old);
  const Broken found = broken();
  EXPECT_EQ(std::ranges::count(found, kDeleted), 1);
}

TEST_F(Checker, exception_3_begins_when_the_job_may_end) {
  history.jobs.push_back({.scope = "job"});
  Call& scoped = put();
  scoped.job = 0;
  free(scoped);
  history.jobs[0].may_end_at = now - 1;
  EXPECT_EQ(broken(), Broken{});
  history.jobs[0].may_end_at = now + 1;
  EXPECT_EQ(broken(), Broken{kFreed});
}

TEST_F(Checker, exception_4_needs_the_loss_timeout) {
  replace(3);
  later(history.loss_timeout);
  Absence& absence = cut_off(3);
  replace_if(nullptr);
  EXPECT_EQ(broken(), Broken{kOrder});
  absence.begin -= history.loss_timeout;
  EXPECT_EQ(broken(), Broken{});
}

TEST_F(Checker, exception_5_needs_a_wipe_while_the_holder_is_absent) {
  const Call& old = replace(3);
  Absence& absence = cut_off(3);
  erase();
  history.wipes = {later()};
  absence.end = later();
  const Time after_the_return = later();
  final_get(&old);
  EXPECT_EQ(broken(), Broken{});
  history.wipes = {after_the_return};
  EXPECT_EQ(broken(), (Broken{kOrder, kDeleted}));
}

TEST_F(Checker, a_stop_loses_a_put_only_without_a_chance_or_beside_a_rival) {
  Call& first = put();
  kill_holder(first);
  EXPECT_EQ(broken(), Broken{});
  first.holders.back().stop = StopChance{.begin = first.end};
  EXPECT_EQ(broken(), Broken{"a stop loses nothing"});
  put(2).holders.front().since = first.begin;
  EXPECT_EQ(broken(), Broken{});
}

TEST_F(Checker, a_stop_leaves_as_many_replicas_as_there_are_takers) {
  Call& first = unknown(replace());
  first.attributes.replicas = 2;
  first.published_at = first.end;
  first.holders.push_back({later(), only(2), 0, true, StopChance{first.end, only(2)}});
  EXPECT_EQ(broken(), Broken{});
  first.holders.back().stop = StopChance{first.end, only(2) | only(3)};
  EXPECT_EQ(broken(), Broken{"a stop loses nothing"});
  first.published_at = later();  // the write has gone on without that holder
  EXPECT_EQ(broken(), Broken{});
}

TEST_F(Checker, rejects_a_second_put_of_a_name) {
  put();
  put(2);
  const Broken found = broken();
  EXPECT_EQ(std::ranges::count(found, "one put wins"), 1);
}

TEST_F(Checker, rejects_the_refusal_of_a_name_that_has_never_existed) {
  add(Call::Kind::kPut, 1).outcome = Outcome::kUnavailable;
  add(Call::Kind::kPut, 1).outcome = Outcome::kExists;
  EXPECT_EQ(broken(), (Broken{"a refused put's name has existed", kOrder}));
}

}  // namespace
}  // namespace obj::sim::history::promises_test
