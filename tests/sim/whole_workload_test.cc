// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_workload_test.cc -- every call under every fault keeps the promises.
//
// The seed chooses the cluster, the calls of tests/sim/random_clients.hh and the faults of
// tests/sim/fault_plan.hh. The run goes into a history, which tests/sim/promises.hh judges. A
// failure prints its seed and the history of the name. OBJ_SIM_RUNS=N sets the number of seeds,
// which count up from OBJ_SEED.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/log.hh"
#include "tests/seed.hh"
#include "tests/sim/fault_plan.hh"
#include "tests/sim/folder_files.hh"
#include "tests/sim/gone_members.hh"
#include "tests/sim/long_names.hh"
#include "tests/sim/promises.hh"
#include "tests/sim/random_clients.hh"
#include "tests/sim/recorded_cluster.hh"
#include "tests/sim/seeded_entropy.hh"

namespace obj::sim::history::whole_workload_test {
namespace {

constexpr int kRounds = 3;
constexpr uint32_t kSpares = 6;
constexpr int64_t kHourNs = 3'600'000'000'000;
constexpr Time kPatience = 30'000 * kMs;

// What the runs have exercised, so that the test cannot pass by doing nothing.
using Tally = std::map<std::string, int>;

class RandomRun {
 public:
  explicit RandomRun(uint64_t seed)
      : dice_(seed),
        shape_(any_shape()),
        site_(seed, shape_,
              [this] { return (static_cast<int64_t>(dice_.below(3)) - 1) * kHourNs; }),
        folder_(seed + 1, site_),
        meets_limits_(seed % 3 == 0) {
    FakeFabric& fabric = site_.cluster.fabric;
    fabric.proves = dice_.chance(50);
    fabric.via = fabric.proves ? ReadVia::kUcx : ReadVia::kVerbs;
    fabric.steps_max = dice_.one_of(std::array<uint32_t, 3>{4, 20, 60});
    // Small chunks make small windows, with which slow reads would miss every timeout.
    if (shape_.has_small_chunks) fabric.steps_max = 4;
    const Time commit_delay = dice_.one_of(std::array<Time, 3>{0, 20 * kMs, 150 * kMs});
    for (size_t index = 0; index < shape_.directories; index++) {
      site_.cluster.decisions(index).commit_delay_ns = commit_delay;
    }
    site_.note(std::to_string(shape_.nodes - kSpares) + " nodes, storage on " +
               nodes_text(shape_.with_storage) + (shape_.is_ephemeral ? " until a stop" : "") +
               (shape_.is_pooled ? ", a pool, " : ", no pool, ") +
               (shape_.has_small_chunks ? "small chunks, " : "") +
               (shape_.is_short_of_memory ? "little memory in " : "") +
               std::to_string(shape_.directories) + " directories" +
               (shape_.is_elected ? " with etcd" : "") + ", reads of up to " +
               time_text(fabric.steps_max * RecordedCluster::kStep) + " s, commits of " +
               time_text(commit_delay) + " s");
  }

  std::vector<Violation> run() {
    bool is_serving = recover();
    if (is_serving && dice_.chance(25)) is_serving = grow_old();
    for (int round = 0; round < kRounds && is_serving; round++) {
      if (round > 0 && dice_.chance(50)) clients_.shrink_job();
      expect(clients_.start_job(), "a scope could not be opened");
      if (meets_limits_ && round + 1 == kRounds) {
        long_names_at_ = site_.now() + 900 * kMs;
        site_.cluster.fabric.refusals_per_1000 = 50;
      }
      work_under(plan_.any_episodes(site_.now() + 1'000 * kMs, site_.leader(), site_.living(),
                                    site_.spares()));
      is_serving = recover();
      if (is_serving && dice_.chance(15)) is_serving = scale_in();
      if (is_serving && dice_.chance(30)) is_serving = bring_one_back();
      if (is_serving) end_followers();
      if (is_serving && round == 1) folder_.forget_gaps();
      if (is_serving) audit(round + 1 == kRounds);
    }
    if (is_serving) await_repairs();
    if (is_serving) step_counters();
    if (is_serving) leave_scopes();
    if (is_serving) remove_everything();
    if (is_serving) expect_empty_nodes();
    if (is_serving) expect_no_traces();
    std::vector<Violation> all = broken_promises(site_.history);
    all.insert(all.end(), found_.begin(), found_.end());
    all.insert(all.end(), folder_.violations.begin(), folder_.violations.end());
    return all;
  }

  const History& history() const { return site_.history; }

  void count(Tally& tally) const {
    tally["hot restarts"] += site_.hot_restarts;
    tally["followers at the last version"] += followers_at_last_;
    for (const auto& [what, count] : events_) tally[what] += count;
    tally["nodes that left for good"] += std::popcount(site_.gone());
    tally["lists over the limit"] += site_.lists_over_the_limit;
    tally["whole listings"] += folder_.whole_listings;
    tally["listings with gaps"] += folder_.listings_with_gaps;
    tally["stops"] += site_.stops;
    tally["stops that must hand on"] += site_.stops_with_chance;
    tally["guests in files"] += site_.guests_in_files;
    for (const Call& call : site_.history.calls) {
      const auto count_if = [&](bool holds, const char* what) { tally[what] += holds ? 1 : 0; };
      const auto is_elsewhere = [&](const Holders& each) {
        return !each.is_by_kill && each.nodes != 0 && (each.nodes & only(call.node)) == 0;
      };
      if (call.kind == Call::Kind::kPut) {
        count_if(true, call.is_ok() ? "puts" : "failed puts");
        count_if(call.is_ok() && call.attributes.is_replacing, "replaces");
        count_if(call.is_ok() && call.based_on, "steps");
        count_if(call.is_ok() && call.inherits && call.attributes.replicas > 1, "heirs");
        count_if(call.is_ok() && call.inherits && call.job, "heirs of a scope");
        count_if(call.is_ok() && call.inherits && call.may_expire_at != kNever, "heirs of a TTL");
        count_if(call.is_conditional && call.outcome == session::Outcome::kExists, "conflicts");
        count_if(call.is_plain() && call.outcome == session::Outcome::kExists, "refused puts");
        count_if(call.is_ok() && call.is_inline, "inline puts");
        count_if(call.is_ok() && call.misses_fast, "fast puts");
        count_if(call.is_unknown && call.attributes.is_replacing, "unknown replaces");
        count_if(call.attributes.replicas == 1 && std::ranges::any_of(call.holders, is_elsewhere),
                 "moves");
      } else if (call.is_ok() && call.after) {
        count_if(true, call.kind == Call::Kind::kGet ? "newer values" : "newer versions");
      } else if (call.is_ok()) {
        count_if(call.is_in_multi_get, "multi-get");
        count_if(call.is_hit, "hits");
        count_if(true, kKindNames.at(static_cast<size_t>(call.kind)));
      }
    }
  }

 private:
  Shape any_shape() {
    Shape shape{.nodes = 3 + dice_.below(3) + kSpares,
                .directories = dice_.one_of(std::array{1U, 1U, 2U, 3U, 3U})};
    shape.is_elected = shape.directories > 1 && dice_.chance(75);
    const NodeSet all = only(shape.nodes + 1) - 2;
    shape.with_storage = dice_.one_of(std::array<NodeSet, 3>{0, all, all & dice_.below(all)});
    // So durable replicas find as many disks after each change of members.
    if (shape.with_storage != 0) shape.with_storage |= all & ~(only(shape.nodes - kSpares + 1) - 1);
    shape.is_pooled = dice_.chance(60);
    shape.is_ephemeral = dice_.chance(20);
    shape.has_small_chunks = dice_.chance(25);
    shape.spares = kSpares;
    shape.is_short_of_memory = dice_.chance(30);
    return shape;
  }

  bool run_until(const std::function<bool()>& done, Time limit = kPatience) {
    const Time until = site_.now() + limit;
    while (!done() && site_.now() < until) site_.step();
    return done();
  }
  void run_for(Time time) {
    run_until([] { return false; }, time);
  }
  const Call& await(const Call& call) {
    run_until([&] { return call.end != kNever; });
    return call;
  }

  // ---- members come and go

  Episode kill_of_the_leader() {
    const NodeSet leader = only(site_.leader().value());
    return {"kill the leader", {.dead = leader}, site_.now(), site_.now() + 1'000 * kMs};
  }
  bool counts_only_the_living() {
    return site_.leader() &&
           std::ranges::all_of(site_.leader_state().members().all(), [](const auto& each) {
             return each.second.is_linked() || each.second.record.is_lost;
           });
  }

  // The second leader inherits many members that are lost, and perhaps former ones. The disks are
  // full of cache.
  bool grow_old() {
    constexpr uint32_t kFirst = 100;
    constexpr uint32_t kCount = 50;
    events_["old clusters"]++;
    for (uint32_t first = kFirst; first < kFirst + 2 * kCount; first += kCount) {
      site_.note("fifty members come and go");
      come_and_go(site_.cluster, first, kCount);
      if (!expect(run_until([&] { return counts_only_the_living(); }), "gone members count"))
        return false;
      if (first == kFirst) run_for(dice_.below(RecordedCluster::kRetentionS) * 1'000 * kMs);
    }
    for (const uint32_t node : nodes_in(site_.living() & shape_.with_storage)) {
      std::ranges::copy(site_.fill_disk_with_cache(node), std::back_inserter(unrecorded_));
    }
    site_.set_faults(kill_of_the_leader().faults);
    site_.set_faults({});
    return recover();
  }

  // All but two nodes stop for good. Service must return before new ones take their place.
  bool scale_in() {
    NodeSet leaving = site_.living();
    for (int stays = 0; stays < 2; stays++) leaving &= ~only(dice_.one_of(leaving));
    if (std::popcount(leaving) > std::popcount(site_.spares())) return true;
    events_["scale-ins"]++;
    if (!expect(run_until([&] { return counts_only_the_living(); }), "gone members count"))
      return false;
    const Time now = site_.now();
    work_under({{"scale in " + nodes_text(leaving), {.leaving = leaving}, now, now + 500 * kMs}});
    if (site_.gone() == (site_.gone() | leaving) && dice_.chance(50))
      work_under({kill_of_the_leader()});
    if (!recover()) return false;
    if (!expect(run_until([&] { return counts_only_the_living(); }), "stopped members count"))
      return false;
    NodeSet arriving = 0;
    while (std::popcount(arriving) < std::popcount(leaving))
      arriving |= only(dice_.one_of(site_.spares()));
    site_.note("scale out " + nodes_text(arriving));
    site_.set_faults({.arriving = arriving});
    site_.set_faults({});
    return recover();
  }

  // A former member returns with what has been deleted since. Exception 5 covers a wiped directory.
  bool bring_one_back() {
    if (site_.gone() == 0 || !site_.history.wipes.empty()) return true;
    const uint32_t node = dice_.one_of(site_.gone());
    if (dice_.chance(50)) {
      site_.cluster.node(clients_.any_node()).ask(op::Forget{node});
      folder_.note_forget();
    }
    const auto is_out = [&] { return !site_.leader_state().members().is_member(node); };
    if (!expect(run_until(is_out, 2 * kPatience), "a member is never written off")) return false;
    events_["returns of former members"]++;
    run_for(500 * kMs);
    if (dice_.chance(50)) work_under({kill_of_the_leader()});
    if (!recover()) return false;
    site_.bring_back(node, dice_.chance(50));
    const auto read_all = [&] {
      for (uint32_t name = 0; name < clients_.names(); name++) clients_.read(node, name);
    };
    read_all();
    if (!recover()) return false;
    read_all();
    site_.cluster.node(node).objects.membership.review().set_policy(UnconfirmedPolicy::kWithhold);
    return recover();
  }

  // ---- under faults

  void work_under(const std::vector<Episode>& episodes) {
    const Time until = std::ranges::max(episodes, {}, &Episode::end).end + 1'500 * kMs;
    const Time ends_job_at = dice_.chance(40) ? until - dice_.below(2'500) * kMs : kNever;
    std::vector<bool> is_active(episodes.size());
    clients_.is_working = true;
    while (site_.now() < until || std::ranges::count(is_active, true) > 0) {
      if (site_.now() > ends_job_at) clients_.end_job();
      if (shape_.is_pooled) clients_.squeeze(dice_.chance(60));
      clients_.burst();
      folder_.act();
      if (site_.now() >= long_names_at_) put_long_names();
      // A fault meets the burst's messages on their way.
      for (uint32_t steps = dice_.below(8); steps > 0; steps--) site_.step();
      update_faults(episodes, is_active);
      run_for(dice_.below(120) * kMs);
    }
    if (shape_.is_pooled) clients_.squeeze(true);
    clients_.is_working = false;
    site_.cluster.fabric.refusals_per_1000 = 0;
  }

  // They are no part of the history, but the cluster must serve beside them and free them all.
  void put_long_names() {
    const uint32_t node = clients_.any_node();
    if (!site_.takes_calls(node)) return;
    long_names_at_ = kNever;
    events_["bursts of long names"]++;
    site_.note("node " + std::to_string(node) + " puts long names");
    const Attributes kind =
        dice_.one_of(std::array{Attributes{}, Attributes{.is_replacing = true}});
    for (const NamedPut& put : begin_long_puts(site_.cluster.node(node), kind, 130))
      unrecorded_.push_back(put.id);
  }

  void update_faults(const std::vector<Episode>& episodes, std::vector<bool>& is_active) {
    const Time now = site_.now();
    Faults all;
    NodeSet returned = 0;
    bool has_changed = false;
    for (size_t at = 0; at < episodes.size(); at++) {
      const Episode& episode = episodes[at];
      const bool is_due = episode.begin <= now && now < episode.end;
      if (is_due) all.add(episode.faults);
      if (is_due == is_active[at]) continue;
      site_.note((is_due ? "FAULT " : "END OF ") + episode.text);
      if (!is_due) returned |= episode.faults.dead | episode.faults.frozen | episode.faults.stopped;
      is_active[at] = is_due;
      has_changed = true;
    }
    if (has_changed) site_.set_faults(all);
    // A node that returns is asked for all that it holds, before it has heard any news.
    for (const uint32_t host : nodes_in(returned)) {
      if ((site_.living() & only(host)) == 0) continue;
      for (int reads = 0; reads < 4; reads++) clients_.read(host, clients_.any_name());
      for (size_t left = site_.history.calls.size(); left > 0; left--) {
        const Call& put = site_.history.calls[left - 1];
        if ((put.holders_at(now).nodes & only(host)) != 0) clients_.read(host, put.name);
      }
    }
  }

  // ---- after the faults

  bool expect(bool holds, const std::string& what, std::optional<uint32_t> name = std::nullopt) {
    if (!holds) found_.push_back({"service returns", name, what, site_.now()});
    return holds;
  }

  // False: the cluster does not serve.
  bool recover() {
    if (!expect(run_until([&] { return site_.have_all_joined(); }), "a node has not joined"))
      return false;
    if (!expect(run_until([&] { return !site_.awaits_restart_of_gone(); }), "a restart never ends"))
      return false;
    if (!run_until([&] { return site_.calls.open_calls() == 0; })) {
      const Call& open = *std::ranges::find_if(site_.history.calls, [](const Call& call) {
        return call.end == kNever && !call.is_follower;
      });
      return expect(false, call_text(open) + " has no answer", open.name);
    }
    site_.calls.unpin_all();
    const uint32_t name = clients_.new_name({.deletes = true});
    const Attributes demanding{.replicas = 2};
    const auto serves = [&] {
      return await(site_.calls.erase(clients_.any_node(), name)).is_ok() &&
             await(site_.calls.put(
                       {.node = clients_.any_node(), .name = name, .attributes = demanding}, 2'000))
                 .is_ok() &&
             await(site_.calls.get({.node = clients_.any_node(), .name = name}, 2'000, false))
                 .is_ok();
    };
    const Time until = site_.now() + kPatience;
    while (!serves()) {
      if (!expect(site_.now() < until, "calls still fail", name)) return false;
      run_for(500 * kMs);
    }
    run_for(2'000 * kMs);
    site_.note_recovery();
    return true;
  }

  // Exception 5: the directory that knew what became of a put has lost its disk, so a node keeps
  // that put and withholds it.
  bool is_doubted_after_a_wipe(uint32_t name) {
    if (site_.history.wipes.empty()) return false;
    for (const uint32_t node : nodes_in(site_.living())) {
      if (site_.cluster.node(node).service.parts().puts.withheld(whole_id(name))) return true;
    }
    return false;
  }

  // A get or a repeated call would make up for a missed wake-up. A lookup wakes nobody.
  void end_followers() {
    for (const Call* const parked : site_.calls.followers()) {
      if (is_doubted_after_a_wipe(parked->name)) continue;
      const auto has_last = [&] {
        const Call& last =
            await(site_.calls.look_up({.node = parked->node, .name = parked->name}, 2'000));
        if (last.version != 0 && last.version == parked->after) followers_at_last_++;
        return last.version <= parked->after;
      };
      expect(has_last() || run_until([&] { return parked->end != kNever; }, 10'000 * kMs) ||
                 has_last(),
             call_text(*parked) + " has missed the last version", parked->name);
    }
    site_.calls.cancel_followers();
  }

  // A get leaves a copy, so only the last audit reads everything everywhere.
  void audit(bool is_last) {
    for (uint32_t name = 0; name < clients_.names(); name++) {
      const uint32_t chosen = clients_.any_node();
      const bool must_find = !is_doubted_after_a_wipe(name);
      for (const uint32_t node : nodes_in(site_.living())) {
        if (!is_last && node != chosen) continue;
        site_.calls.get({.node = node, .name = name, .must_find = must_find}, 10'000, true);
      }
    }
    expect(run_until([&] { return site_.calls.open_calls() == 0; }), "a get has no answer");
  }

  // A step may find the version of a put that is hidden, but the next one must not.
  void step_counters() {
    for (uint32_t name = 0; name < clients_.names(); name++) {
      if (clients_.habit_of(name).steps == 0) continue;
      const uint32_t node = clients_.any_node();
      if (is_doubted_after_a_wipe(name)) continue;
      const auto steps = [&] {
        clients_.begin_step(node, name);
        run_until([&] { return site_.calls.open_calls() == 0; });
        const Call& last = site_.history.calls.back();
        // A scale-in may have left too few nodes with storage for what the step inherits.
        const bool lacks_storage =
            last.attributes.is_durable &&
            last.attributes.replicas > std::popcount(site_.living() & site_.history.with_storage);
        return last.kind == Call::Kind::kPut && (last.is_ok() || lacks_storage);
      };
      if (steps()) continue;
      run_for(500 * kMs);
      expect(steps(), "a counter is stuck on node " + std::to_string(node), name);
    }
  }

  // A node keeps one put of a name, so only a put without a rival is certain to find room.
  void await_repairs() {
    std::map<uint32_t, int> kept;
    for (const Call& put : site_.history.calls) {
      if (put.holders_at(kNever).nodes != 0) kept[put.name]++;
    }
    for (const Call& put : site_.history.calls) {
      if (put.attributes.replicas == 1 || kept[put.name] != 1) continue;
      if (is_doubted_after_a_wipe(put.name)) continue;
      int possible = put.attributes.replicas;
      if (put.attributes.is_durable) {  // a scale-in may have left too few nodes with storage
        possible = std::min(possible, std::popcount(site_.living() & site_.history.with_storage));
      }
      const auto is_whole = [&] { return std::popcount(put.holders_at(kNever).nodes) == possible; };
      if (put.holders_at(kNever).nodes == 0 || is_whole() || !must_exist(site_.history, put))
        continue;
      if (!expect(run_until(is_whole) || !must_exist(site_.history, put),
                  call_text(put) + " has too few or too many replicas", put.name))
        return;
    }
  }

  void leave_scopes() {
    for (size_t index = 0; index < site_.history.jobs.size(); index++) {
      Job& job = site_.history.jobs[index];
      job.may_end_at = std::min(job.may_end_at, site_.now() + RecordedCluster::kGraceMs * kMs);
      for (const uint32_t node : nodes_in(site_.living())) {
        site_.cluster.node(node).service.end_session(RecordedCalls::session_of(index));
      }
    }
    site_.note("all jobs leave their scopes");
    for (const Call& put : site_.history.calls) {
      const auto is_freed = [&] { return !put.job || put.holders_at(kNever).nodes == 0; };
      if (!expect(run_until(is_freed), call_text(put) + " outlives its scope", put.name)) return;
    }
  }

  void remove_everything() {
    folder_.close_scopes();
    folder_.forget_gaps();
    std::ranges::copy(folder_.ids(), std::back_inserter(unrecorded_));
    for (const ObjectId& id : unrecorded_)
      site_.cluster.node(clients_.any_node()).ask(op::Delete{id});
    for (uint32_t name = 0; name < clients_.names(); name++)
      site_.calls.erase(clients_.any_node(), name);
    const auto kept = [&] {
      return std::ranges::find_if(site_.history.calls, [](const Call& put) {
        return !put.holders.empty() && put.holders.back().nodes != 0;
      });
    };
    if (!run_until(
            [&] { return site_.calls.open_calls() == 0 && kept() == site_.history.calls.end(); })) {
      const bool is_kept = kept() != site_.history.calls.end();
      expect(false, "a delete did not finish",
             is_kept ? std::optional(kept()->name) : std::nullopt);
    }
    const directory::FakeDecisionService& decisions = site_.cluster.decisions(0);
    expect(run_until([&] { return decisions.entries(directory::DecisionTable::kCommits) == 0; }),
           "commits are still stored");
    const auto owes_nothing = [&] {
      return decisions.entries(directory::DecisionTable::kRemovals) == 0;
    };
    if (run_until(owes_nothing)) return;
    expect(false, "removals are still stored", first_owed_name());
  }
  void expect_empty_nodes() {
    for (const uint32_t number : nodes_in(site_.living())) {
      WholeNode& node = site_.cluster.node(number);
      const auto is_empty = [&] {
        const Ledger& ledger = node.store.ledger();
        return ledger.free_bytes == ledger.capacity_bytes && ledger.unsealed.objects == 0 &&
               node.lifetimes.index().size() == 0 && node.lifetimes.uses().all().empty();
      };
      expect(run_until(is_empty), "something is left on node " + std::to_string(number));
      node.store.check_invariants();
    }
  }
  // A pushed object is wanted for a minute, and a new leader keeps the end of a scope that it does
  // not know for ten. So these steps are long, and are not recorded.
  void expect_no_traces() {
    site_.cluster.step_ns = 50 * kMs;
    site_.cluster.run_until([this] { return !first_trace(); }, 660'000);
    if (const auto trace = first_trace()) expect(false, *trace);
  }
  std::optional<std::string> first_trace() {
    // Exception 5: a directory that has lost its disk does not know all scopes.
    const bool knows_scopes = site_.history.wipes.empty();
    if (knows_scopes && site_.cluster.decisions(0).entries(directory::DecisionTable::kScopes) > 0)
      return "scopes are still stored";
    for (const auto table :
         {directory::DecisionTable::kFolderCounts, directory::DecisionTable::kFileNames}) {
      if (site_.cluster.decisions(0).entries(table) > 0) return "folders or files are still stored";
    }
    for (const uint32_t number : nodes_in(site_.living())) {
      WholeNode& node = site_.cluster.node(number);
      const std::string who = "node " + std::to_string(number);
      if (node.objects.reads_in_flight() > 0) return who + " still reads";
      if (node.objects.driver.pulls().wanted_objects() > 0) return who + " still wants an object";
      for (uint32_t name = 0; name < clients_.names(); name++) {
        if (node.objects.directory.subscriptions().contains(whole_id(name)))
          return who + " still has a subscription";
      }
      if (node.objects.membership.tombstones() > 0) return who + " still has a tombstone";
      if (knows_scopes && site_.has_scopes_in_journal(number)) return who + " still stores a scope";
    }
    return std::nullopt;
  }
  std::optional<uint32_t> first_owed_name() {
    const auto& owed = site_.leader_state().removals().owed();
    if (owed.empty()) return std::nullopt;
    uint32_t name = 0;
    std::memcpy(&name, owed.begin()->second.begin()->second.tombstone.id.bytes.data(), sizeof name);
    site_.note("node " + std::to_string(owed.begin()->first) + " still owes a removal");
    return name;
  }

  Dice dice_;
  const Shape shape_;
  RecordedCluster site_;
  FolderFiles folder_;
  const bool meets_limits_;  // of the length of names, and of connections
  Time long_names_at_ = kNever;
  RandomClients clients_{dice_, shape_, site_};
  FaultPlan plan_{dice_, shape_};
  std::vector<Violation> found_;
  Tally events_;
  std::vector<ObjectId> unrecorded_;
  int followers_at_last_ = 0;
};

std::string report(const History& history, const std::vector<Violation>& violations) {
  constexpr size_t kShownMax = 5;
  const Violation& first = violations.front();
  std::string text = first.name ? "the calls with id " + std::to_string(*first.name) + ":\n" : "";
  text += history.text(first.name, first.at);
  for (size_t at = 0; at < std::min(violations.size(), kShownMax); at++) {
    const Violation& each = violations[at];
    text += time_text(each.at) + " broken: " + each.promise + ": " + each.what + "\n";
  }
  return text;
}

TEST(Workload, keeps_the_promises) {
  constexpr int kUsualRuns = 60;
#ifdef SIM_SANITIZED
  constexpr int kDefaultRuns = 20;
#else
  constexpr int kDefaultRuns = kUsualRuns;
#endif
  log::open(log::Level::kError, "/dev/null");
  const char* const given = std::getenv("OBJ_SIM_RUNS");
  const int runs =
      given != nullptr ? static_cast<int>(std::strtol(given, nullptr, 10)) : kDefaultRuns;
  const int failures_max = given != nullptr ? 10 : 1;
  uint64_t seed = test_seed();
  Tally tally;
  int failures = 0;
  for (int done = 0; done < runs && failures < failures_max; done++, seed++) {
    SCOPED_TRACE("OBJ_SEED=" + std::to_string(seed) + " OBJ_SIM_RUNS=1");
    seed_entropy(seed);
    RandomRun run(seed);
    const std::vector<Violation> violations = run.run();
    EXPECT_TRUE(violations.empty()) << report(run.history(), violations);
    if (!violations.empty()) failures++;
    run.count(tally);
  }
  for (const auto& [what, count] : tally) std::printf("%s: %d\n", what.c_str(), count);
  // Few runs may lack a kind of fault.
  if (failures > 0 || runs < kUsualRuns) return;
  const Tally least_in_ten_runs{{"puts", 500},
                                {"failed puts", 300},
                                {"replaces", 200},
                                {"steps", 100},
                                {"heirs", 10},
                                {"heirs of a scope", 1},
                                {"heirs of a TTL", 1},
                                {"conflicts", 50},
                                {"refused puts", 200},
                                {"inline puts", 100},
                                {"fast puts", 10},
                                {"unknown replaces", 2},
                                {"delete", 300},
                                {"get", 1000},
                                {"range", 100},
                                {"lookup", 500},
                                {"end of scope", 2},
                                {"drain", 1},
                                {"moves", 15},
                                {"hot restarts", 3},
                                {"stops", 3},
                                {"multi-get", 100},
                                {"hits", 500},
                                {"wait", 20},
                                {"prefetch", 20},
                                {"push", 10},
                                {"pin", 20},
                                {"restore", 10},
                                {"stops that must hand on", 1},
                                {"guests in files", 1},
                                {"newer values", 50},
                                {"newer versions", 50},
                                {"followers at the last version", 20},
                                {"old clusters", 1},
                                {"scale-ins", 1},
                                {"bursts of long names", 2},
                                {"returns of former members", 1},
                                {"nodes that left for good", 5},
                                {"lists over the limit", 1},
                                {"whole listings", 100},
                                {"listings with gaps", 5}};
  for (const auto& [what, least] : least_in_ten_runs) {
    EXPECT_GE(10 * tally[what], least * runs) << "too few: " << what;
  }
}

// The leader hears nothing of the holder's death, and a standby serves its next process.
TEST(Ticket, gives_no_copy_that_its_holder_has_pulled_before_it_joined) {
  constexpr uint32_t kLeader = 4;
  RecordedCluster site(1, {.directories = 3}, [] { return 0; });
  site.cluster.fabric.proves = true;  // so the answer carries the bytes
  site.cluster.fabric.via = ReadVia::kUcx;
  const auto run = [&] {
    for (int steps = 0; steps < 24; steps++) site.step();
  };
  site.cluster.run_ms(5'000);
  site.calls.put({.node = 3, .name = 1}, 2'000);
  run();
  site.set_faults({.dropping = {{kLeader, 2}, {2, kLeader}}});
  site.set_faults({.dead = only(2), .dropping = {{kLeader, 2}, {2, kLeader}}});
  site.set_faults({.dropping = {{kLeader, 2}, {2, kLeader}}});
  site.cluster.node(2).objects.membership.allow_stale_reads(true);
  run();
  const Call& pull = site.calls.get({.node = 2, .name = 1}, 2'000, false);
  run();
  const Call& erased = site.calls.erase(3, 1);
  run();
  ASSERT_TRUE(pull.is_ok() && erased.is_ok());
  const Call& get = site.calls.get({.node = 1, .name = 1, .ticket = 2}, 2'000, true);
  while (!get.outcome) site.step();
  EXPECT_FALSE(get.is_ok());
}

TEST(FirstWrite, that_a_delete_has_hit_is_not_told_that_the_object_exists) {
  RecordedCluster site(1, {}, [] { return 0; });
  site.cluster.run_ms(5'000);
  Call wanted{.node = 1, .name = 1, .attributes = {.replicas = 2}};
  wanted.attributes.is_replacing = wanted.is_conditional = true;
  const Call& put = site.calls.put(wanted, 2'000);
  NodeParts& parts = site.cluster.node(1).parts();
  while (parts.staged.size() == 0 && !put.outcome) site.step();
  parts.deleter->delete_up_to({.id = whole_id(1), .version = parts.store.clock().stamp()});
  while (!put.outcome) site.step();
  EXPECT_EQ(put.outcome, session::Outcome::kUnavailable);
}

TEST(Successor, that_is_stopped_at_once_stores_the_copy_on_which_a_commit_counts) {
  int successes = 0;
  for (int steps_before = 0; steps_before < 40; steps_before += 2) {
    SCOPED_TRACE(steps_before);
    RecordedCluster site(1, {.nodes = 2, .with_storage = only(2)}, [] { return 0; });
    site.cluster.run_ms(5'000);
    site.cluster.decisions(0).commit_delay_ns = 150 * kMs;
    Call wanted{.node = 1, .name = 1, .attributes = {.replicas = 2}};
    wanted.attributes.is_replacing = true;
    const Call& put = site.calls.put(wanted, 2'000);
    for (int steps = 0; steps < steps_before; steps++) site.step();
    site.set_faults({.restarting = only(2)});
    site.set_faults({.stopped = only(2)});
    while (!put.outcome || site.cluster.has(2)) site.step();
    if (!put.is_ok()) continue;
    successes++;
    EXPECT_EQ(put.holders.back().stored, only(2));
  }
  EXPECT_GT(successes, 0);
}

TEST(Standbys, decide_nothing_while_the_first_directory_is_dead) {
  RecordedCluster site(1, {.directories = 3}, [] { return 0; });
  site.set_faults({.dead = only(4)});
  site.cluster.run_ms(8'000);
  const Call& erased = site.calls.erase(1, 1);
  const Call& put = site.calls.put({.node = 2, .name = 2}, 2'000);
  for (int steps = 0; site.calls.open_calls() > 0; steps++) {
    ASSERT_LT(steps, 60'000);
    site.step();
  }
  EXPECT_EQ(erased.outcome, session::Outcome::kUnavailable);
  EXPECT_EQ(put.outcome, session::Outcome::kUnavailable);
}

}  // namespace
}  // namespace obj::sim::history::whole_workload_test
