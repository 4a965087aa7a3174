// SPDX-License-Identifier: Apache-2.0
// tests/sim/random_clients.hh -- clients on all nodes that make every kind of call, on few names.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/fault_plan.hh"
#include "tests/sim/history.hh"
#include "tests/sim/recorded_cluster.hh"

namespace obj::sim::history {

// What the writers of one name do, in percent of their puts. The other puts are plain. Without
// deletes, nothing excuses a loss.
struct Habit {
  uint32_t steps = 0;  // of a counter: a lookup, a get, and a put on that condition
  uint32_t replacing = 0;
  uint32_t if_absent = 0;
  uint32_t scoped = 0;    // of all these
  uint32_t expiring = 0;  // likewise
  bool deletes = false;
};

inline constexpr std::array<Habit, 17> kHabits{{
    {.deletes = true},
    {},
    {.deletes = true},
    {},
    {.scoped = 100},
    {.scoped = 30, .deletes = true},
    {.scoped = 30},
    {.steps = 50, .replacing = 45, .scoped = 90},
    {.expiring = 70},
    {.steps = 50, .replacing = 40, .expiring = 90},
    {.steps = 100},
    {.steps = 95},
    {.steps = 100, .deletes = true},
    {.replacing = 100},
    {.steps = 50, .replacing = 47},
    {.steps = 30, .replacing = 30, .if_absent = 20, .deletes = true},
    {.steps = 30, .replacing = 40, .if_absent = 10, .scoped = 30, .deletes = true},
}};

// Lifetime: the constructor's arguments must outlive it.
class RandomClients {
 public:
  RandomClients(Dice& dice, const Shape& shape, RecordedCluster& site)
      : dice_(dice), shape_(shape), site_(site) {
    site_.on_answer = [this](const Call& call) { follow_up(call); };
  }

  uint32_t names() const { return static_cast<uint32_t>(names_.size()); }
  const Habit& habit_of(uint32_t name) const { return names_.at(name).habit; }
  uint32_t new_name(const Habit& habit) {
    names_.push_back({habit});
    return names() - 1;
  }
  uint32_t any_node() { return dice_.one_of(site_.living()); }
  uint32_t any_name() {
    const size_t recent = dice_.chance(70) ? std::min<size_t>(names_.size(), 5) : names_.size();
    return names() - 1 - dice_.below(recent);
  }

  // A few calls for one name, close enough to race.
  void burst() {
    const uint32_t name = dice_.chance(15) ? new_name(dice_.one_of(kHabits)) : any_name();
    for (uint32_t calls = 1 + dice_.below(4); calls > 0; calls--) {
      const uint32_t node = any_node();
      const uint32_t roll = dice_.below(100);
      if (roll < 50) {
        if (roll < 8) await_put(node, name);
        write(node, name);
      } else if (roll < 70 && habit_of(name).deletes) {
        erase(node, name);
        if (roll < 56) erase_more(node, name);
      } else {
        read(node, name);
      }
      for (uint32_t steps = dice_.chance(50) ? 0 : dice_.below(6); steps > 0; steps--) site_.step();
    }
  }

  void read(uint32_t node, uint32_t name) {
    site_.hit(node, name);
    if (!site_.takes_calls(node)) return;
    const int32_t timeout_ms = dice_.chance(40) ? 100 : kTimeoutMs;
    if (dice_.chance(6)) return get_several(node, name, timeout_ms);
    if (dice_.chance(8)) return get_newer(node, name, timeout_ms);
    if (dice_.chance(15)) {
      using enum Call::Kind;
      const Call::Kind kind = dice_.one_of(std::array{kWait, kPrefetch, kPush, kPin, kRestore});
      return site_.calls.fetch(kind, node, name, timeout_ms, any_node());
    }
    const uint32_t roll = dice_.below(100);
    if (roll < 15) {
      return site_.calls.read_range(node, name, timeout_ms, roll < 3,
                                    roll > 10 ? names_[name].last_writer : 0);
    }
    if (roll < 30) {
      site_.calls.look_up({.node = node, .name = name}, timeout_ms, roll < 18);
      return;
    }
    const uint32_t ticket = roll < 60 ? names_[name].last_writer : 0;
    site_.calls.get({.node = node, .name = name, .ticket = ticket}, timeout_ms, dice_.chance(70));
  }

  // The first call of a counter's step. The others follow from its answer. A step takes its version
  // from a lookup before the get, or from the get itself.
  void begin_step(uint32_t node, uint32_t name) {
    const Call first{.node = node, .name = name, .is_step = true};
    dice_.chance(60) ? site_.calls.look_up(first, kTimeoutMs)
                     : site_.calls.get(first, kTimeoutMs, true);
  }

  // A create of a whole arena makes the kept objects of a node move away. The next call aborts it.
  void squeeze(bool is_over) {
    constexpr SessionId kSqueezer = 50;
    const SessionId last = kSqueezer + 1000 * squeezes_++;
    for (uint32_t node = 1; node <= shape_.nodes; node++) {
      if (site_.cluster.has(node)) site_.cluster.node(node).service.end_session(last);
    }
    const uint32_t node = any_node();
    if (is_over || !site_.takes_calls(node)) return;
    // As if no node took the guests.
    Replication& pool = site_.cluster.node(node).objects.replication;
    if (dice_.chance(6)) pool.giver().overflow().make_room(pool.host().guests().bytes / 2, 0);
    const op::Create create{whole_id(UINT32_MAX - squeezes_), WholeNodeOptions().arena_bytes, 0,
                            90};
    site_.cluster.node(node).ask(create, last + 1000);
  }

  // The scope of a job that has ended may be used again. False: it could not be opened.
  bool start_job() {
    std::string scope = "scope" + std::to_string(site_.history.jobs.size());
    if (last_end_ != nullptr && last_end_->is_ok() && dice_.chance(50)) {
      Job& ended = site_.history.jobs.at(*last_end_->job);
      scope = ended.scope;
      ended.nodes = 0;
    }
    last_end_ = nullptr;
    const NodeSet first = only(any_node());
    return site_.start_job(scope, dice_.chance(50) ? first : first | only(any_node()));
  }
  // A member leaves the last job, and another one keeps its objects alive.
  // REQUIRES: all nodes have joined, and no call is open.
  void shrink_job() {
    const size_t job = site_.history.jobs.size() - 1;
    const std::vector<uint32_t> members = nodes_in(site_.history.jobs[job].nodes);
    if (members.size() < 2) return;
    const uint32_t node = members[dice_.below(members.size())];
    site_.note("node " + std::to_string(node) + " leaves job " + std::to_string(job));
    site_.cluster.node(node).service.end_session(RecordedCalls::session_of(job));
    site_.history.jobs[job].nodes &= ~only(node);
  }
  void end_job() {
    const uint32_t node = any_node();
    if (last_end_ != nullptr || !site_.takes_calls(node)) return;
    last_end_ = &site_.calls.end_scope(node, site_.history.jobs.size() - 1);
  }

  // Otherwise an answer leads to no further call but a follower's or a step's, with one copy.
  bool is_working = false;

 private:
  static constexpr int32_t kTimeoutMs = 2'000;
  // The search for their order takes time that doubles with each.
  static constexpr size_t kOpenWritesMax = 6;
  // They share their subscriptions and leave copies, and most gets should meet neither.
  static constexpr size_t kFollowersMax = 6;

  struct Name {
    Habit habit;
    uint32_t last_writer = 0;
    uint64_t last_read = 0;  // a version
  };

  bool may_write(uint32_t node, uint32_t name) const {
    return site_.takes_calls(node) && site_.calls.open_writes(name) < kOpenWritesMax;
  }
  void get_several(uint32_t node, uint32_t name, int32_t timeout_ms) {
    const bool if_exists = dice_.chance(70);
    for (uint32_t left = 2 + dice_.below(3); left > 0; left--, name = any_name()) {
      site_.calls.get({.node = node, .name = name, .is_in_multi_get = true}, timeout_ms, if_exists,
                      left > 1);
    }
  }
  void get_newer(uint32_t node, uint32_t name, int32_t timeout_ms) {
    const bool follows = site_.calls.followers().size() < kFollowersMax && dice_.chance(50);
    site_.calls.get_newer({.kind = dice_.chance(50) ? Call::Kind::kGet : Call::Kind::kLookup,
                           .node = node,
                           .name = name,
                           .after = dice_.chance(50) ? names_[name].last_read : 0,
                           .is_follower = follows},
                          follows ? -1 : timeout_ms);
  }
  void follow_on(const Call& last) {
    if (!last.is_ok() || last.version <= last.after || !site_.takes_calls(last.node)) return;
    site_.calls.get_newer({.kind = last.kind,
                           .node = last.node,
                           .name = last.name,
                           .after = last.version,
                           .is_follower = true},
                          -1);
  }
  void erase(uint32_t node, uint32_t name) {
    if (may_write(node, name)) site_.calls.erase(node, name);
  }

  // They travel as a run with the last delete.
  void erase_more(uint32_t node, uint32_t last) {
    for (uint32_t left = 3; left > 0; left--) {
      const uint32_t name = any_name();
      if (name != last && habit_of(name).deletes) erase(node, name);
    }
  }
  // Its ask may be parked at the writer before the put.
  void await_put(uint32_t writer, uint32_t name) {
    const uint32_t node = any_node();
    if (!site_.takes_calls(node)) return;
    site_.calls.get({.node = node, .name = name, .ticket = writer, .is_expected = dice_.chance(50)},
                    kTimeoutMs, false);
    for (uint32_t steps = dice_.below(8); steps > 0; steps--) site_.step();
  }

  void write(uint32_t node, uint32_t name) {
    const Habit& habit = habit_of(name);
    Call call{.node = node, .name = name};
    const uint32_t roll = dice_.below(100);
    const uint32_t replaces = habit.steps + habit.replacing + habit.if_absent;
    if (roll < habit.steps) {
      if (may_write(node, name)) begin_step(node, name);
      return;
    }
    call.attributes.is_replacing = roll < replaces;
    call.is_conditional = roll < replaces && roll >= habit.steps + habit.replacing;
    call.misses_fast = call.is_plain() && dice_.chance(10);
    call.is_inline = dice_.chance(40);
    if (dice_.chance(habit.expiring)) {
      call.attributes.ttl_ms = 100 + dice_.below(3'000);
      // Steps of the version clock count as time if they are below 10 ms: base/version_ages.hh.
      call.may_expire_at = site_.now() + ((call.attributes.ttl_ms - 11) * kMs);
    }
    if (dice_.chance(habit.scoped)) {
      const std::vector<Job>& jobs = site_.history.jobs;
      call.job = jobs.size() - 1 - dice_.below(std::min<size_t>(jobs.size(), 2));
      const std::vector<uint32_t> members = nodes_in(jobs[*call.job].nodes);
      if (members.empty()) return;
      call.node = members[dice_.below(members.size())];
    }
    put(call);
  }

  void put(Call call) {
    if (!may_write(call.node, call.name)) return;
    if (is_working) {
      call.attributes.replicas = dice_.one_of(std::array<uint8_t, 5>{1, 1, 2, 2, 3});
      call.attributes.is_durable = shape_.has_storage(call.node) && dice_.chance(30);
    }
    // A step succeeds only on the put that it expects, so the test knows what it must inherit.
    if (call.expected && dice_.chance(50)) {
      const Call& old = site_.history.calls.at(*call.expected);
      call.inherits = !old.attributes.is_durable || shape_.has_storage(call.node);
      if (call.inherits) {
        call.attributes = old.attributes;
        call.attributes.is_replacing = true;
        call.job = old.job;
        call.may_expire_at = old.may_expire_at;
      }
    }
    names_[call.name].last_writer = call.node;
    site_.calls.put(call, kTimeoutMs, dice_.chance(80) ? 0 : dice_.below(5));
  }

  void continue_step(const Call& call) {
    if (!site_.takes_calls(call.node)) return;
    Call next{.node = call.node, .name = call.name};
    // No comparison succeeds on a lost counter, so a put begins it again.
    if (call.outcome == session::Outcome::kLost) return put(next);
    if (!call.is_ok() && (call.expected || !call.is_called_absent)) return;
    next.if_version = call.expected ? call.if_version : call.version;
    if (call.kind == Call::Kind::kLookup && call.read) {
      next.expected = call.read;
      next.is_step = true;
      site_.calls.get(next, kTimeoutMs, true);
    } else if (call.kind == Call::Kind::kGet || call.version == 0) {
      next.attributes.is_replacing = next.is_conditional = true;
      next.expected = call.expected ? call.expected : call.read;
      next.based_on = call.read;
      put(next);
    }
  }

  // The moments after an answer are those in which it may not be true yet.
  void follow_up(const Call& call) {
    if (call.version != 0) names_[call.name].last_read = call.version;
    if (call.is_follower) return follow_on(call);
    if (call.is_step) return continue_step(call);
    if (call.kind >= Call::Kind::kWait && call.is_ok() && site_.takes_calls(call.node)) {
      site_.calls.get({.node = call.node, .name = call.name}, 0, false);
    }
    if (!is_working || !call.is_ok() || call.is_read() || call.kind == Call::Kind::kDrain) return;
    if (call.kind == Call::Kind::kEndScope) return read_all_over(call.job);
    if (call.kind == Call::Kind::kDelete || call.attributes.is_replacing) {
      for (const uint32_t node : nodes_in(site_.living())) site_.hit(node, call.name);
      for (uint32_t reads = dice_.below(4); reads > 0; reads--) read(any_node(), call.name);
      if (dice_.chance(25)) write(any_node(), call.name);
    }
    if (call.kind == Call::Kind::kDelete) return;
    const uint32_t other = any_node();
    if (dice_.chance(30)) read(other, call.name);
    if (habit_of(call.name).deletes && dice_.chance(15)) erase(other, call.name);
    if (shape_.has_storage(call.node) && dice_.chance(50) && site_.takes_calls(call.node)) {
      site_.cluster.node(call.node).ask(op::Spill{whole_id(call.name)});
    }
  }
  void read_all_over(std::optional<size_t> job) {
    for (size_t left = site_.history.calls.size(); left > 0; left--) {
      const Call& put = site_.history.calls[left - 1];
      if (put.kind == Call::Kind::kPut && put.job == job) read(any_node(), put.name);
    }
  }

  Dice& dice_;
  const Shape shape_;
  RecordedCluster& site_;
  std::vector<Name> names_;
  const Call* last_end_ = nullptr;  // of this round's job
  uint32_t squeezes_ = 0;
};

}  // namespace obj::sim::history
