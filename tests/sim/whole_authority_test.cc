// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_authority_test.cc -- nothing acknowledged is lost, and nothing deleted returns.
//
// All nodes write the same names while nodes, directories and links fail at random. The run goes
// into a history, which tests/sim/promises.hh judges. A failure prints its seed and the history of
// the name. OBJ_SIM_RUNS=N sets the number of seeds, which count up from OBJ_SEED.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "base/log.hh"
#include "tests/seed.hh"
#include "tests/sim/promises.hh"
#include "tests/sim/recorded_cluster.hh"

namespace obj::sim::history::whole_authority_test {
namespace {

constexpr int kRounds = 4;
constexpr int64_t kHourNs = 3'600'000'000'000;
constexpr Time kPatience = 30'000 * kMs;

// What the writers of one name do. Without deletes, nothing excuses a loss.
struct Habit {
  uint32_t exclusive_percent;
  uint32_t scoped_percent;
  bool deletes;
};
constexpr std::array<Habit, 8> kHabits{{{0, 0, true},
                                        {0, 0, true},
                                        {0, 0, false},
                                        {100, 0, true},
                                        {100, 0, false},
                                        {0, 100, false},
                                        {30, 30, true},
                                        {30, 30, false}}};

struct Episode {
  std::string text{};
  Faults faults{};
  Time begin = 0;
  Time end = 0;
};

// What a test has exercised, so that it cannot pass by doing nothing.
struct Tally {
  int puts = 0;
  int failed_puts = 0;
  int deletes = 0;
  int reads = 0;
  int moves = 0;
};

class RandomRun {
 public:
  RandomRun(uint64_t seed, uint32_t directories, bool is_elected, bool is_pooled)
      : random_(seed),
        shape_(any_shape(directories, is_elected, is_pooled)),
        site_(seed, shape_, [this] { return (static_cast<int64_t>(below(3)) - 1) * kHourNs; }) {
    site_.cluster.fabric.proves = chance(50);
    const Time commit_delay = std::array<Time, 3>{0, 20 * kMs, 150 * kMs}[below(3)];
    for (size_t index = 0; index < directories; index++) {
      site_.cluster.decisions(index).commit_delay_ns = commit_delay;
    }
    site_.note(std::to_string(shape_.nodes) + " nodes, storage on " +
               nodes_text(shape_.with_storage));
    site_.on_answer = [this](const Call& call) { follow_up(call); };
  }

  std::vector<Violation> run() {
    bool is_serving = recover();
    for (int round = 0; round < kRounds && is_serving; round++) {
      start_job();
      work_under(any_episodes());
      is_serving = recover();
      if (is_serving) audit(round + 1 == kRounds);
    }
    if (is_serving) await_repairs();
    if (is_serving) remove_everything();
    std::vector<Violation> all = Promises(site_.history).check();
    all.insert(all.end(), found_.begin(), found_.end());
    return all;
  }

  const History& history() const { return site_.history; }

 private:
  uint32_t below(size_t limit) { return static_cast<uint32_t>(random_() % limit); }
  bool chance(uint32_t percent) { return below(100) < percent; }
  uint32_t any_node() { return 1 + below(shape_.nodes); }
  uint32_t any_directory() {
    const std::optional<uint32_t> leader = site_.leader();
    return leader && chance(70) ? *leader : shape_.nodes + 1 + below(shape_.directories);
  }
  Shape any_shape(uint32_t directories, bool is_elected, bool is_pooled) {
    if (is_pooled) return {3 + below(3), directories, is_elected, 2 * below(4), true};
    const std::array<NodeSet, 3> storage{0, 0b111110, 2 * below(32)};
    return {3 + below(3), directories, is_elected, storage.at(below(3))};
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

  // ---- clients
  // -----------------------------------------------------------------------------------

  uint32_t new_name(const Habit& habit) {
    habits_.push_back(habit);
    return static_cast<uint32_t>(habits_.size() - 1);
  }
  uint32_t any_name() {
    const size_t recent = chance(70) ? std::min<size_t>(habits_.size(), 5) : habits_.size();
    return static_cast<uint32_t>(habits_.size()) - 1 - below(recent);
  }

  // A few calls for one name, close enough to race.
  void burst() {
    const uint32_t name = chance(20) ? new_name(kHabits.at(below(kHabits.size()))) : any_name();
    for (uint32_t calls = 1 + below(4); calls > 0; calls--) {
      const uint32_t node = any_node();
      const uint32_t dice = below(100);
      if (dice < 45) {
        put(node, name);
      } else if (dice < 70 && habits_[name].deletes) {
        if (site_.takes_calls(node)) site_.erase(node, name);
      } else {
        get(node, name);
      }
      for (uint32_t steps = chance(50) ? 0 : below(6); steps > 0; steps--) site_.step();
    }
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
    const op::Create create{whole_id(UINT32_MAX - squeezes_), WholeNodeOptions().arena_bytes, 0,
                            90};
    site_.cluster.node(node).ask(create, last + 1000);
  }

  void put(uint32_t node, uint32_t name) {
    Call call{.node = node, .name = name};
    if (chance(habits_[name].scoped_percent)) {
      const std::vector<Job>& jobs = site_.history.jobs;
      call.job = jobs.size() - 1 - below(std::min<size_t>(jobs.size(), 2));
      const std::vector<uint32_t> members = nodes_in(jobs[*call.job].nodes);
      if (members.empty()) return;
      call.node = members[below(members.size())];
    }
    call.attributes.is_exclusive = chance(habits_[name].exclusive_percent);
    call.attributes.replicas = std::array<uint8_t, 5>{1, 1, 1, 2, 3}[below(5)];
    call.attributes.is_durable = (shape_.with_storage & only(call.node)) != 0 && chance(25);
    if (!site_.takes_calls(call.node)) return;
    last_writer_[name] = call.node;
    site_.put(call, 2'000, chance(80) ? 0 : below(5));
  }

  void get(uint32_t node, uint32_t name) {
    if (!site_.takes_calls(node)) return;
    const uint32_t ticket = chance(40) ? last_writer_[name] : 0;
    site_.get({.node = node, .name = name, .ticket = ticket}, chance(50) ? 100 : 1'500, chance(70));
  }

  // The moments after an answer are those in which it may not be true yet.
  void follow_up(const Call& call) {
    if (!is_working_ || !call.is_ok() || call.kind == Call::Kind::kGet) return;
    if (call.kind == Call::Kind::kEndScope) return read_all_over(call.job);
    if (call.kind == Call::Kind::kDelete) {
      for (uint32_t gets = below(4); gets > 0; gets--) get(any_node(), call.name);
      if (chance(25)) put(any_node(), call.name);
      return;
    }
    const uint32_t other = any_node();
    if (chance(30)) get(other, call.name);
    if (habits_[call.name].deletes && chance(15) && site_.takes_calls(other)) {
      site_.erase(other, call.name);
    }
    if ((shape_.with_storage & only(call.node)) != 0 && chance(50) &&
        site_.takes_calls(call.node)) {
      site_.cluster.node(call.node).ask(op::Spill{whole_id(call.name)});
    }
  }
  void read_all_over(std::optional<size_t> job) {
    for (size_t left = site_.history.calls.size(); left > 0; left--) {
      const Call& put = site_.history.calls[left - 1];
      if (put.kind == Call::Kind::kPut && put.job == job) get(any_node(), put.name);
    }
  }

  // The scope of a job that has ended may be used again.
  void start_job() {
    std::string scope = "scope" + std::to_string(site_.history.jobs.size());
    if (last_end_ != nullptr && last_end_->is_ok() && chance(50)) {
      Job& ended = site_.history.jobs.at(*last_end_->job);
      scope = ended.scope;
      ended.nodes = 0;
    }
    last_end_ = nullptr;
    const NodeSet first = only(any_node());
    if (!site_.start_job(scope, chance(50) ? first : first | only(any_node()))) {
      found_.push_back({"service returns", std::nullopt, "a scope could not be opened"});
    }
  }
  void end_job() {
    const size_t job = site_.history.jobs.size() - 1;
    const uint32_t node = any_node();
    if (last_end_ == nullptr && site_.takes_calls(node)) last_end_ = &site_.end_scope(node, job);
  }

  // ---- faults
  // ------------------------------------------------------------------------------------

  std::string hosts_text(NodeSet hosts) const {
    std::string text;
    for (const uint32_t host : nodes_in(hosts)) text += " " + site_.host_name(host);
    return text;
  }
  NodeSet all_hosts() const { return only(site_.hosts() + 1) - 2; }
  NodeSet all_directories() const { return all_hosts() & ~(only(shape_.nodes + 1) - 1); }

  Episode any_partition(NodeSet side) {
    const uint32_t dice = below(4);
    const bool is_mute = dice != 0;
    const bool is_deaf = dice != 1;
    Episode episode{std::array{"deafen", "mute", "isolate", "isolate"}.at(dice) + hosts_text(side)};
    for (const uint32_t inside : nodes_in(side)) {
      for (const uint32_t outside : nodes_in(all_hosts() & ~side)) {
        if (is_mute) episode.faults.dropping.emplace(inside, outside);
        if (is_deaf) episode.faults.dropping.emplace(outside, inside);
      }
    }
    if (shape_.is_elected && (side & all_directories()) != 0 && chance(60)) {
      episode.faults.without_etcd = side & all_directories();
      episode.text += ", also from etcd";
    }
    return episode;
  }

  Episode any_episode() {
    const uint32_t node = any_node();
    const uint32_t directory = any_directory();
    const NodeSet host = only(chance(65) ? node : directory);
    const uint32_t dice = below(100);
    if (dice < 18) return {"kill" + hosts_text(host), {.dead = host}};
    if (dice < 21) return {"kill all", {.dead = all_hosts()}};
    if (dice < 25) {
      const NodeSet wiped = shape_.directories == 1 ? host : only(node);
      return {"kill and wipe" + hosts_text(wiped), {.dead = wiped, .wiped = wiped}};
    }
    if (dice < 43) return {"pause" + hosts_text(host), {.frozen = host}};
    if (dice < 60) return any_partition(host);
    if (dice < 68) return any_partition(only(node) | only(directory));
    if (dice < 78) return any_partition(below(all_hosts()) & all_hosts());
    const std::string link = hosts_text(only(node) | only(directory));
    if (dice < 85)
      return {"drop between" + link, {.dropping = {{node, directory}, {directory, node}}}};
    if (dice < 90) return {"reset between" + link, {.resetting = {{node, directory}}}};
    if (dice < 94 || !shape_.is_elected) return {"fail commits", {.fails_commits = true}};
    const NodeSet lonely = chance(50) ? all_directories() : only(directory);
    return {"no etcd for" + hosts_text(lonely), {.without_etcd = lonely}};
  }

  // The lengths are below the heartbeat timeout, the lease, the loss timeout, and beyond all.
  std::vector<Episode> any_episodes() {
    std::vector<Episode> episodes(1 + below(3));
    Time begin = site_.now() + 1'000 * kMs;
    for (Episode& episode : episodes) {
      episode = any_episode();
      begin += below(chance(50) ? 100 : 4'000) * kMs;
      episode.begin = begin;
      episode.end =
          begin + (std::array<Time, 5>{50, 600, 1'500, 3'500, 9'000}[below(5)] + below(500)) * kMs;
    }
    return episodes;
  }

  void work_under(const std::vector<Episode>& episodes) {
    if (habits_.empty()) new_name(kHabits[0]);
    const Time until = std::ranges::max(episodes, {}, &Episode::end).end + 1'500 * kMs;
    const Time ends_job_at = chance(40) ? until - below(5'000) * kMs : kNever;
    std::vector<bool> is_active(episodes.size());
    is_working_ = true;
    while (site_.now() < until || std::ranges::count(is_active, true) > 0) {
      if (site_.now() > ends_job_at) end_job();
      if (shape_.is_pooled) squeeze(chance(50));
      burst();
      // A fault meets the burst's messages on their way.
      for (uint32_t steps = below(8); steps > 0; steps--) site_.step();
      update_faults(episodes, is_active);
      run_for(below(120) * kMs);
    }
    if (shape_.is_pooled) squeeze(true);
    is_working_ = false;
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
      if (!is_due) returned |= episode.faults.dead | episode.faults.frozen;
      is_active[at] = is_due;
      has_changed = true;
    }
    if (has_changed) site_.set_faults(all);
    // A node that returns is asked before it has heard any news.
    for (const uint32_t node : nodes_in(returned & ~all_directories())) {
      for (int gets = 0; gets < 8; gets++) get(node, any_name());
    }
  }

  // ---- after the faults
  // --------------------------------------------------------------------------

  bool expect(bool holds, const std::string& what, std::optional<uint32_t> name = std::nullopt) {
    if (!holds) found_.push_back({"service returns", name, what + " at " + time_text(site_.now())});
    return holds;
  }

  // False: the cluster does not serve.
  bool recover() {
    if (!expect(run_until([&] { return site_.have_all_joined(); }), "a node has not joined"))
      return false;
    if (!run_until([&] { return site_.open_calls() == 0; })) {
      const Call& open = *std::ranges::find(site_.history.calls, kNever, &Call::end);
      return expect(false, call_text(open) + " has no answer", open.name);
    }
    const uint32_t name = new_name({100, 0, true});
    const Attributes demanding{.is_exclusive = true, .replicas = 2};
    const auto serves = [&] {
      return await(site_.erase(any_node(), name)).is_ok() &&
             await(site_.put({.node = any_node(), .name = name, .attributes = demanding}, 2'000))
                 .is_ok() &&
             await(site_.get({.node = any_node(), .name = name}, 2'000, false)).is_ok();
    };
    const Time until = site_.now() + kPatience;
    while (!serves()) {
      if (!expect(site_.now() < until, "calls still fail", name)) return false;
      run_for(500 * kMs);
    }
    run_for(1'000 * kMs);
    site_.note_recovery();
    return true;
  }

  // A get leaves a copy, so only the last audit reads everything everywhere.
  void audit(bool is_last) {
    for (uint32_t name = 0; name < habits_.size(); name++) {
      const uint32_t chosen = any_node();
      for (uint32_t node = 1; node <= shape_.nodes; node++) {
        if (!is_last && node != chosen) continue;
        site_.get({.node = node, .name = name, .must_find = true}, 10'000, true);
      }
    }
    expect(run_until([&] { return site_.open_calls() == 0; }), "a get has no answer");
  }

  // A node keeps one put of a name, so only a put without a rival is certain to find room.
  void await_repairs() {
    std::map<uint32_t, int> kept;
    for (const Call& put : site_.history.calls) {
      if (put.holders_at(kNever).nodes != 0) kept[put.name]++;
    }
    Promises promises(site_.history);
    for (const Call& put : site_.history.calls) {
      if (put.attributes.replicas == 1 || kept[put.name] != 1) continue;
      const auto is_whole = [&] {
        return std::popcount(put.holders_at(kNever).nodes) >= put.attributes.replicas ||
               !promises.must_exist(put, kNever - 1);
      };
      if (!expect(run_until(is_whole), call_text(put) + " lacks a replica", put.name)) return;
    }
  }

  void remove_everything() {
    for (uint32_t name = 0; name < habits_.size(); name++) site_.erase(any_node(), name);
    const auto kept = [&] {
      return std::ranges::find_if(site_.history.calls, [](const Call& put) {
        return !put.holders.empty() && put.holders.back().nodes != 0;
      });
    };
    if (!run_until(
            [&] { return site_.open_calls() == 0 && kept() == site_.history.calls.end(); })) {
      const bool is_kept = kept() != site_.history.calls.end();
      expect(false, "a delete did not finish",
             is_kept ? std::optional(kept()->name) : std::nullopt);
    }
    const directory::FakeDecisionService& decisions = site_.cluster.decisions(0);
    if (run_until([&] { return decisions.entries(directory::DecisionTable::kRemovals) == 0; }))
      return;
    expect(false, "removals are still stored", first_owed_name());
  }
  std::optional<uint32_t> first_owed_name() {
    const size_t index = site_.leader().value() - shape_.nodes - 1;
    const auto& owed = site_.cluster.directory_state(index).removals().owed();
    if (owed.empty()) return std::nullopt;
    uint32_t name = 0;
    std::memcpy(&name, owed.begin()->second.begin()->second.id.bytes.data(), sizeof name);
    site_.note("node " + std::to_string(owed.begin()->first) + " still owes a removal");
    return name;
  }

  std::mt19937_64 random_;
  const Shape shape_;
  RecordedCluster site_;
  std::vector<Habit> habits_;  // by name
  std::map<uint32_t, uint32_t> last_writer_;
  const Call* last_end_ = nullptr;  // of this round's job
  bool is_working_ = false;
  uint32_t squeezes_ = 0;
  std::vector<Violation> found_;
};

void count(const History& history, Tally& tally) {
  for (const Call& call : history.calls) {
    if (call.kind == Call::Kind::kPut) (call.is_ok() ? tally.puts : tally.failed_puts)++;
    if (call.kind == Call::Kind::kDelete && call.is_ok()) tally.deletes++;
    if (call.read) tally.reads++;
    tally.moves += std::ranges::any_of(call.holders,
                                       [&](const Holders& each) {
                                         return call.attributes.replicas == 1 && !each.is_by_kill &&
                                                each.nodes != 0 &&
                                                (each.nodes & only(call.node)) == 0;
                                       })
                       ? 1
                       : 0;
  }
}

void run_seeds(uint32_t directories, bool is_elected, bool is_pooled = false) {
  log::open(log::Level::kError, "/dev/null");
  const char* const given = std::getenv("OBJ_SIM_RUNS");
  const int runs = given != nullptr ? static_cast<int>(std::strtol(given, nullptr, 10)) : 12;
  uint64_t seed = test_seed();
  Tally tally;
  for (int done = 0; done < runs; done++, seed++) {
    SCOPED_TRACE("OBJ_SEED=" + std::to_string(seed));
    RandomRun run(seed, directories, is_elected, is_pooled);
    const std::vector<Violation> violations = run.run();
    std::string all;
    for (const Violation& each : violations)
      all += "broken: " + each.promise + ": " + each.what + "\n";
    ASSERT_TRUE(violations.empty()) << all << "The history of the first:\n"
                                    << run.history().text(violations.front().name);
    count(run.history(), tally);
  }
  EXPECT_GT(tally.puts, 50 * runs);
  EXPECT_GT(tally.failed_puts, 10 * runs);
  EXPECT_GT(tally.deletes, 50 * runs);
  EXPECT_GT(tally.reads, 100 * runs);
  EXPECT_GE(tally.moves, is_pooled ? 20 * runs : 0);
}

TEST(Standbys, decide_nothing_while_the_first_directory_is_dead) {
  RecordedCluster site(1, {.directories = 3}, [] { return 0; });
  site.set_faults({.dead = only(4)});
  site.cluster.run_ms(8'000);
  const Call& erased = site.erase(1, 1);
  const Call& put = site.put({.node = 2, .name = 2, .attributes = {.is_exclusive = true}}, 2'000);
  for (int steps = 0; site.open_calls() > 0; steps++) {
    ASSERT_LT(steps, 60'000);
    site.step();
  }
  EXPECT_EQ(erased.outcome, session::Outcome::kUnavailable);
  EXPECT_EQ(put.outcome, session::Outcome::kUnavailable);
}

TEST(Authority, keeps_its_promises_with_one_directory) { run_seeds(1, false); }
TEST(Authority, keeps_its_promises_when_the_first_of_three_directories_leads) {
  run_seeds(3, false);
}
TEST(Authority, keeps_its_promises_when_three_directories_elect_the_leader) { run_seeds(3, true); }
TEST(Authority, keeps_its_promises_while_full_nodes_move_objects) { run_seeds(3, true, true); }

}  // namespace
}  // namespace obj::sim::history::whole_authority_test
