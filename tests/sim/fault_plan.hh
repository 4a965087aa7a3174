// SPDX-License-Identifier: Apache-2.0
// tests/sim/fault_plan.hh -- what can be wrong with a cluster of whole nodes, and a random choice
// of it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/history.hh"

namespace obj::sim::history {

class Dice {
 public:
  explicit Dice(uint64_t seed) : random_(seed) {}

  uint32_t below(size_t limit) { return static_cast<uint32_t>(random_() % limit); }
  bool chance(uint32_t percent) { return below(100) < percent; }
  template <class Value, size_t kCount>
  Value one_of(const std::array<Value, kCount>& values) {
    return values.at(below(kCount));
  }
  uint32_t one_of(NodeSet set) {
    const std::vector<uint32_t> nodes = nodes_in(set);
    return nodes.at(below(nodes.size()));
  }

 private:
  std::mt19937_64 random_;
};

// Hosts 1..nodes run a node each, and the following ones a directory each.
struct Shape {
  uint32_t nodes = 3;
  uint32_t directories = 1;
  bool is_elected = false;
  NodeSet with_storage = 0;
  bool is_pooled = false;
  bool is_ephemeral = false;        // a stop ends its node's storage
  bool has_small_chunks = false;    // an object takes several reads
  uint32_t spares = 0;              // so many of the last nodes start only when they arrive
  bool is_short_of_memory = false;  // the leader has none for what lost members have held

  uint32_t hosts() const { return nodes + directories; }
  bool is_node(uint32_t host) const { return host <= nodes; }
  bool has_storage(uint32_t node) const { return (with_storage & only(node)) != 0; }
  std::string host_name(uint32_t host) const {
    return is_node(host) ? "node:" + std::to_string(host)
                         : "directory:" + std::to_string(host - nodes);
  }
};

// What is broken. The sets have a bit for each host.
struct Faults {
  NodeSet dead = 0;
  NodeSet wiped = 0;  // of the dead ones: their disks are lost
  NodeSet frozen = 0;
  NodeSet stopped = 0;     // as by SIGTERM
  NodeSet restarting = 0;  // as by `objctl restart`, once
  NodeSet draining = 0;
  NodeSet retiring = 0;  // of the draining ones: they are stopped when the drain has succeeded
  NodeSet leaving = 0;   // for good, with their disks; those that are not dead are stopped
  NodeSet arriving = 0;  // spares, which stay
  NodeSet with_stalled_storage = 0;
  NodeSet with_slow_reads = 0;
  NodeSet without_etcd = 0;
  NodeSet stepping_forward = 0;  // these two: their wall clock, once and for good
  NodeSet stepping_back = 0;
  std::set<std::pair<uint32_t, uint32_t>> dropping{};   // links, from one host to another
  std::set<std::pair<uint32_t, uint32_t>> resetting{};  // from a node to a directory
  bool fails_commits = false;
  bool is_flaky = false;  // any connection may break, and any read may fail

  void add(const Faults& other) {
    dead |= other.dead;
    wiped |= other.wiped;
    frozen |= other.frozen;
    stopped |= other.stopped;
    restarting |= other.restarting;
    draining |= other.draining;
    retiring |= other.retiring;
    leaving |= other.leaving;
    arriving |= other.arriving;
    with_stalled_storage |= other.with_stalled_storage;
    with_slow_reads |= other.with_slow_reads;
    without_etcd |= other.without_etcd;
    stepping_forward |= other.stepping_forward;
    stepping_back |= other.stepping_back;
    dropping.insert(other.dropping.begin(), other.dropping.end());
    resetting.insert(other.resetting.begin(), other.resetting.end());
    fails_commits = fails_commits || other.fails_commits;
    is_flaky = is_flaky || other.is_flaky;
  }
};

struct Episode {
  std::string text{};
  Faults faults{};
  Time begin = 0;
  Time end = 0;
};

// Lifetime: the dice must outlive it.
class FaultPlan {
 public:
  FaultPlan(Dice& dice, const Shape& shape) : dice_(dice), shape_(shape) {}

  // Most of them overlap. The lengths are below the heartbeat timeout, the lease, the loss timeout,
  // and beyond all.
  std::vector<Episode> any_episodes(Time begin, std::optional<uint32_t> leader, NodeSet living,
                                    NodeSet spares) {
    const Time first = begin;
    living_ = living;
    std::vector<Episode> episodes(1 + dice_.below(4));
    for (Episode& episode : episodes) {
      const uint32_t node = dice_.one_of(living);
      const uint32_t directory =
          leader && dice_.chance(70) ? *leader : shape_.nodes + 1 + dice_.below(shape_.directories);
      episode = dice_.chance(35) ? any_maintenance(node) : any_failure(node, directory);
      if (dice_.chance(25)) add_clock_step(episode, only(dice_.chance(65) ? node : directory));
      begin += dice_.below(dice_.chance(50) ? 100 : 3'000) * kMs;
      episode.begin = begin;
      episode.end = begin + dice_.one_of(std::array<Time, 5>{50, 600, 1'500, 3'500, 9'000}) * kMs;
      episode.end += dice_.below(500) * kMs;
    }
    // Two of at least three, so the others and the new ones are more than half.
    for (int left = 2; left > 0 && spares != 0 && dice_.chance(30); left--) {
      const NodeSet old = only(dice_.one_of(living));
      const NodeSet fresh = only(dice_.one_of(spares));
      living &= ~old;
      spares &= ~fresh;
      const auto add = [&](const std::string& text, const Faults& faults) {
        const Time at = first + dice_.below((begin - first) / kMs + 2'000) * kMs;
        episodes.push_back({text, faults, at, at + 1'000 * kMs});
      };
      const bool is_killed = dice_.chance(50);
      add((is_killed ? "kill for good" : "stop for good") + hosts_text(old),
          {.dead = is_killed ? old : 0, .leaving = old});
      add("add" + hosts_text(fresh), {.arriving = fresh});
    }
    return episodes;
  }

 private:
  std::string hosts_text(NodeSet hosts) const {
    std::string text;
    for (const uint32_t host : nodes_in(hosts)) text += " " + shape_.host_name(host);
    return text;
  }
  NodeSet all_hosts() const { return living_ | all_directories(); }
  NodeSet all_directories() const { return only(shape_.hosts() + 1) - only(shape_.nodes + 1); }

  // A daemon acts on a step at its next start, so the step prefers the hosts that start again.
  void add_clock_step(Episode& episode, NodeSet otherwise) {
    Faults& faults = episode.faults;
    const NodeSet starting = faults.dead | faults.stopped | faults.restarting;
    const NodeSet hosts = starting != 0 ? starting : otherwise;
    const bool is_forward = dice_.chance(50);
    (is_forward ? faults.stepping_forward : faults.stepping_back) = hosts;
    episode.text += (is_forward ? ", and advance the clock of" : ", and set back the clock of") +
                    hosts_text(hosts);
  }

  Episode any_partition(NodeSet side) {
    const uint32_t roll = dice_.below(4);
    const bool is_mute = roll != 0;
    const bool is_deaf = roll != 1;
    Episode episode{std::array{"deafen", "mute", "isolate", "isolate"}.at(roll) + hosts_text(side)};
    for (const uint32_t inside : nodes_in(side)) {
      for (const uint32_t outside : nodes_in((only(shape_.hosts() + 1) - 2) & ~side)) {
        if (is_mute) episode.faults.dropping.emplace(inside, outside);
        if (is_deaf) episode.faults.dropping.emplace(outside, inside);
      }
    }
    if (shape_.is_elected && (side & all_directories()) != 0 && dice_.chance(60)) {
      episode.faults.without_etcd = side & all_directories();
      episode.text += ", also from etcd";
    }
    return episode;
  }

  Episode any_maintenance(uint32_t number) {
    const NodeSet node = only(number);
    const NodeSet all = all_hosts() & ~all_directories();
    const uint32_t roll = dice_.below(100);
    if (roll < 30) return {"restart" + hosts_text(node), {.restarting = node}};
    if (roll < 38) return {"restart all nodes", {.restarting = all}};
    if (roll < 58) return {"stop" + hosts_text(node), {.stopped = node}};
    const NodeSet other = only(dice_.one_of(all_hosts()));
    if (roll < 64)
      return {"stop" + hosts_text((node | other) & all), {.stopped = (node | other) & all}};
    if (roll < 70) {
      return {"stop" + hosts_text(node) + " and pause" + hosts_text(other),
              {.frozen = other, .stopped = node}};
    }
    if (roll < 75) return {"stop all nodes", {.stopped = all}};
    if (roll < 85) return {"drain" + hosts_text(node), {.draining = node}};
    return {"drain and stop" + hosts_text(node), {.draining = node, .retiring = node}};
  }

  Episode any_failure(uint32_t node, uint32_t directory) {
    const NodeSet host = only(dice_.chance(65) ? node : directory);
    const uint32_t roll = dice_.below(100);
    if (roll < 18) return {"kill" + hosts_text(host), {.dead = host}};
    if (roll < 21) return {"kill all", {.dead = all_hosts()}};
    if (roll < 26) {
      const NodeSet wiped = only(shape_.directories == 1 && dice_.chance(70) ? directory : node);
      return {"kill and wipe" + hosts_text(wiped), {.dead = wiped, .wiped = wiped}};
    }
    if (roll < 41) return {"pause" + hosts_text(host), {.frozen = host}};
    if (roll < 45) {
      return {"stall the storage of" + hosts_text(only(node)),
              {.with_stalled_storage = only(node)}};
    }
    if (roll < 48 && !shape_.has_small_chunks)
      return {"slow" + hosts_text(only(node)), {.with_slow_reads = only(node)}};
    if (roll < 60) return any_partition(host);
    if (roll < 68) return any_partition(only(node) | only(directory));
    if (roll < 75) return any_partition(dice_.below(only(shape_.hosts() + 1)) & all_hosts());
    if (roll < 80) return {"break connections and reads", {.is_flaky = true}};
    const std::string link = hosts_text(only(node) | only(directory));
    if (roll < 85) {
      return {"drop between" + link, {.dropping = {{node, directory}, {directory, node}}}};
    }
    if (roll < 90) return {"reset between" + link, {.resetting = {{node, directory}}}};
    if (roll < 94 || !shape_.is_elected) return {"fail commits", {.fails_commits = true}};
    const NodeSet lonely = dice_.chance(50) ? all_directories() : only(directory);
    return {"no etcd for" + hosts_text(lonely), {.without_etcd = lonely}};
  }

  Dice& dice_;
  const Shape shape_;
  NodeSet living_ = 0;
};

}  // namespace obj::sim::history
