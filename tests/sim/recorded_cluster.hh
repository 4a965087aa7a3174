// SPDX-License-Identifier: Apache-2.0
// tests/sim/recorded_cluster.hh -- whole nodes whose faults and copies go into a History.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/base/fake_gauge.hh"
#include "tests/sim/fault_plan.hh"
#include "tests/sim/history.hh"
#include "tests/sim/hot_restart.hh"
#include "tests/sim/recorded_calls.hh"
#include "tests/sim/stop_watch.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::history {

class RecordedCluster {
 public:
  static constexpr Time kStep = 5 * kMs;
  static constexpr uint32_t kLossMs = 3'000;
  static constexpr uint32_t kGraceMs = 2'000;
  // No node that is to return is lost for so long.
  static constexpr uint32_t kRetentionS = 25;

  // `skew_ns` is asked at each start of a node.
  RecordedCluster(uint64_t seed, const Shape& shape, std::function<int64_t()> skew_ns)
      : cluster(seed, shape.directories, shape.is_elected),
        shape_(shape),
        skew_ns_(std::move(skew_ns)) {
    cluster.step_ns = kStep;
    cluster.network.silent_steps_max = cluster.fabric.silent_steps_max = 900 * kMs / kStep;
    history.loss_timeout = kLossMs * kMs;
    history.is_pooled = shape.is_pooled;
    history.with_storage = shape.with_storage;
    for (uint32_t host = 1; host <= shape.hosts(); host++) {
      if (!shape.is_node(host)) cluster.kill_directory(directory_of(host));
      if (shape.is_node(host) && host > shape.nodes - shape.spares) {
        spares_ |= only(host);
        continue;
      }
      if (shape.is_node(host)) living_ |= only(host);
      start(host);
    }
  }

  // The nodes that have arrived and not left for good, those that are yet to arrive, and the rest.
  NodeSet living() const { return living_; }
  NodeSet spares() const { return spares_; }
  NodeSet gone() const { return (only(shape_.nodes + 1) - 2) & ~living_ & ~spares_; }
  // REQUIRES: there is a leader.
  directory::DirectoryState& leader_state() {
    return cluster.directory_state(directory_of(leader().value()));
  }
  // The disk gets a capacity, and cache objects take all of it. They are no part of the history.
  // Returns their ids. REQUIRES: the node has storage and takes calls.
  std::vector<ObjectId> fill_disk_with_cache(uint32_t number) {
    constexpr uint32_t kRecords = 24;
    constexpr uint32_t kBytes = 1024;
    FakeTierDisk& disk = nodes_.at(number).disk;
    disk.capacity_bytes = disk.used_bytes() + uint64_t{kRecords} * kBytes;
    disk.frees_room_late = true;
    std::vector<ObjectId> ids;
    WholeNode& node = cluster.node(number);
    for (uint32_t id = number << 24; ids.size() < kRecords; id++) {
      ids.push_back(whole_id(id));
      EXPECT_TRUE(
          node.plant(ids.back(), whole_content(id, kBytes), {.retention = Retention::kCache}));
      node.ask(op::Spill{ids.back()});
    }
    return ids;
  }
  // A node that had left for good starts with its disk. It drops what no other node confirms.
  void bring_back(uint32_t number, bool has_journal) {
    note("node " + std::to_string(number) + " returns" + (has_journal ? "" : " with no journal"));
    Node& node = nodes_.at(number);
    node.disk = std::exchange(node.removed_disk, {});
    if (!has_journal) node.journal = {};
    node.is_leaving = node.is_retired = false;
    living_ |= only(number);
    start(number);
    cluster.node(number).objects.membership.review().set_policy(UnconfirmedPolicy::kDrop);
  }

  std::optional<uint32_t> leader() {
    const auto index = cluster.decisions(0).holder();
    if (!index) return std::nullopt;
    return shape_.nodes + 1 + static_cast<uint32_t>(shape_.is_elected ? *index : 0);
  }
  bool takes_calls(uint32_t node) const {
    return runs(node) && !nodes_.at(node).restart && !nodes_.at(node).is_stopping;
  }
  // A get that libobj answers from the table, also while the daemon is frozen.
  void hit(uint32_t node, uint32_t name) {
    if (!cluster.has(node) || nodes_.at(node).restart || nodes_.at(node).is_stopping) return;
    if (Call* const get = calls.hit(node, name)) {
      observe();
      get->end = now();
      finish(*get);
    }
  }
  bool have_all_joined() const {
    return std::ranges::all_of(nodes_, [this](const auto& each) {
      return (gone() & only(each.first)) != 0 ||
             (each.second.has_joined && takes_calls(each.first));
    });
  }
  // A node has ended between the announcement of its restart and its next contact with the leader.
  // The leader shows its copies until DirectoryState::kRestartNsMax has passed.
  bool awaits_restart_of_gone() {
    return leader() && std::ranges::any_of(nodes_in(gone()), [&](uint32_t node) {
             return leader_state().restart_ns_left(node) > 0;
           });
  }
  bool has_scopes_in_journal(uint32_t node) const {
    return !nodes_.at(node).journal.at(static_cast<size_t>(JournalTable::kScopes)).empty();
  }
  // Each call gives a later time.
  Time now() { return last_ = std::max(last_ + 1, cluster.now_ns()); }

  void step() {
    cluster.step();
    if (faults_.is_flaky) observe_nodes();  // an absence may last only a few steps
    observe_news();
    const auto is_watched = [](const auto& each) { return each.second.stop_watch.has_value(); };
    // A node that takes a stopping node's objects may be full for only a few steps.
    if (std::ranges::any_of(nodes_, is_watched)) observe_stops();
    if (++steps_ % kStepsPerRecount == 0) recount();
    for (const auto& [number, node] : nodes_) {
      if (node.is_stopping && cluster.node(number).has_ended_connections())
        calls.disconnect(number);
    }
    const std::vector<Call*> answered = calls.take_answers();
    if (!answered.empty() || now() >= observed_at_ + kObservationInterval) observe();
    for (Call* call : answered) call->end = now();
    for (Call* call : answered) finish(*call);
    for (auto& [number, node] : nodes_) {
      if (node.restart && runs(number)) advance_restart(number, node);
      if (node.is_stopping && runs(number)) advance_stop(number, node);
    }
  }

  // False: a node could not open the scope.
  bool start_job(const std::string& scope, NodeSet nodes) {
    const SessionId session = RecordedCalls::session_of(history.jobs.size());
    note("job " + std::to_string(history.jobs.size()) + " opens " + scope + " on " +
         nodes_text(nodes));
    history.jobs.push_back({scope, nodes});
    return std::ranges::all_of(nodes_in(nodes), [&](uint32_t number) {
      WholeNode& node = cluster.node(number);
      const uint32_t tag = node.ask(op::OpenScope{scope}, session);
      for (int left = 10'000; left > 0 && node.answer(tag, session) == nullptr; left--) step();
      const FakeClients::Answer* const answer = node.answer(tag, session);
      return answer != nullptr && answer->completion.outcome == session::Outcome::kOk;
    });
  }

  // ---- faults

  void note(std::string text) { history.faults.emplace_back(now(), std::move(text)); }

  // Breaks and repairs whatever differs from the last call.
  void set_faults(const Faults& faults) {
    observe();
    const Faults before = std::exchange(faults_, faults);
    cluster.network.cuts_per_1000 = faults.is_flaky ? 5 : 0;
    cluster.network.idle_steps_max = faults.is_flaky ? 10 : 0;
    cluster.fabric.failures_per_1000 = faults.is_flaky ? 100 : 0;
    for (uint32_t host = 1; host <= shape_.hosts(); host++) {
      const auto has = [host](NodeSet set) { return (set & only(host)) != 0; };
      for (uint32_t to = 1; to <= shape_.hosts(); to++) set_link(host, to);
      living_ |= faults.arriving & spares_ & only(host);
      spares_ &= ~living_;
      if (shape_.is_node(host) && !has(living_)) continue;
      if (has(faults.leaving)) nodes_[host].is_leaving = true;
      if (has(faults.stepping_forward & ~before.stepping_forward))
        cluster.step_wall_clock(shape_.host_name(host), kClockStepNs);
      if (has(faults.stepping_back & ~before.stepping_back))
        cluster.step_wall_clock(shape_.host_name(host), -kClockStepNs);
      if (has(faults.dead & ~before.dead)) kill(host);
      if (has(faults.wiped & ~before.wiped)) wipe(host);
      if (shape_.is_node(host)) {
        set_node_faults(host, before);
        continue;
      }
      if (has(before.dead & ~faults.dead)) start(host);
      if (!has(faults.dead)) cluster.freeze_directory(has(faults.frozen), directory_of(host));
      directory::FakeDecisionService& decisions = cluster.decisions(directory_of(host));
      decisions.write_failure = faults.fails_commits ? "the disk is full" : "";
      if (shape_.is_elected) decisions.set_cut_off(directory_of(host), has(faults.without_etcd));
    }
    observe();
  }

  // The cluster serves again, so nothing from before is still under way.
  void note_recovery() {
    history.recoveries.push_back(now());
    note("recovered");
    for (Call& call : history.calls) call.acts_until = std::min(call.acts_until, last_);
  }

  History history;
  std::function<void(const Call&)> on_answer;
  int hot_restarts = 0;
  int stops = 0;
  int lists_over_the_limit = 0;
  int stops_with_chance = 0;
  int guests_in_files = 0;  // summed over the recounts

 private:
  static constexpr Time kObservationInterval = 50 * kMs;
  static constexpr uint64_t kStepsPerRecount = 20;
  static constexpr int64_t kClockStepNs = 8 * 3'600'000'000'000;
  // A report waits for its timer, and a few steps on the network.
  static constexpr Time kReportTime = 150 * kMs;
  static constexpr Time kHeartbeatTime = 250 * kMs;

  struct Node {
    FakeTierDisk disk;
    FakeTierDisk removed_disk;  // while it is gone
    FakeJournalDisk journal;
    int64_t skew_ns = 0;
    std::optional<HotRestart> restart;
    bool is_stopping = false;
    std::optional<StopWatch> stop_watch;  // nothing: its stop hands nothing on
    std::set<ObjectId> withheld_at_stop;
    Time refused_copies_at = 0;
    Time expected_until = 0;  // by the leader, as a node that takes copies
    FallbackFile guest_file = new_guest_file();
    bool has_stalled_in_stop = false;
    bool is_retired = false;
    bool is_leaving = false;   // for good
    Time stopped_at = kNever;  // with a goodbye, while other nodes have stayed
    bool has_joined = false;
    bool has_left = false;  // so the leader does not count it
    bool is_lost = false;   // the same
    Time disturbed_at = 0;
    std::map<uint32_t, Time> link_disturbed_at;  // by directory, which may lead next
    Time quiet_since = 0;                        // it has joined, and nothing delays its messages
    Time silent_for = 0;  // while the leader heard more than half of the members
  };
  struct Memory {
    FakeGauge gauge;
    MemoryLimit limit{gauge, uint64_t{1} << 30, 0};
  };
  // Of a death, on its way through the leader to the other nodes.
  struct News {
    Time at;
    uint32_t node;
    uint32_t leader;
  };

  size_t directory_of(uint32_t host) const { return host - shape_.nodes - 1; }
  bool runs(uint32_t node) const { return cluster.has(node) && (faults_.frozen & only(node)) == 0; }

  void finish(Call& call) {
    if (call.is_ok()) call.acts_until = call.end;
    if (call.has_failed() && forgotten_.contains(call.number)) call.is_unknown = true;
    const auto found = puts_by_version_.find({call.name, call.version});
    if (found != puts_by_version_.end()) call.version_of = found->second;
    if (call.kind == Call::Kind::kLookup) call.read = call.version_of;
    if (call.kind == Call::Kind::kDrain && call.is_ok() &&
        (faults_.retiring & only(call.node)) != 0 && takes_calls(call.node)) {
      nodes_[call.node].is_retired = true;
      nodes_[call.node].is_stopping = true;
    }
    if (on_answer) on_answer(call);
  }

  // ---- the lives of hosts

  void set_node_faults(uint32_t number, const Faults& before) {
    const auto has = [number](NodeSet set) { return (set & only(number)) != 0; };
    Node& node = nodes_[number];
    node.is_retired = node.is_retired && has(faults_.retiring);
    start_if_due(number);
    if (!cluster.has(number)) return;
    apply_node_faults(number);
    if (has(before.draining & ~faults_.draining)) calls.cancel_drain(number);
    if (node.restart || node.is_stopping) return;
    if (has(faults_.stopped) || node.is_leaving) {
      node.is_stopping = true;
    } else if (has(faults_.restarting & ~before.restarting)) {
      node.restart.emplace();
    } else if (has(faults_.draining & ~before.draining) && runs(number)) {
      calls.drain(number);
    }
  }
  void apply_node_faults(uint32_t number) {
    WholeNode& node = cluster.node(number);
    node.freeze((faults_.frozen & only(number)) != 0);
    node.disk_completions_max = (faults_.with_stalled_storage & only(number)) != 0 ? 0 : SIZE_MAX;
  }
  void start_if_due(uint32_t number) {
    if (!cluster.has(number) && nodes_[number].is_leaving) return remove_host(number);
    const bool is_kept_down = ((faults_.dead | faults_.stopped) & only(number)) != 0;
    if (!cluster.has(number) && !is_kept_down && !nodes_[number].is_retired) start(number);
  }

  void remove_host(uint32_t number) {
    if ((living_ & only(number)) == 0) return;
    living_ &= ~only(number);
    note("node " + std::to_string(number) + " is gone");
    nodes_[number].removed_disk = std::exchange(nodes_[number].disk, {});
    observe_copies(true);
    history.deaths[last_] = {};
  }
  // The directory is full for as long as it knows what a lost member has held.
  MemoryLimit* tight_limit(size_t index) {
    Memory& memory = memories_.at(index);
    memory.gauge.can_trim = true;
    memory.gauge.live_bytes = [this, index, &memory] {
      const directory::Members& members = cluster.directory_state(index).members();
      const auto is_lost = [&](uint32_t node) {
        return members.find(node)->record.is_lost && !members.find(node)->is_linked();
      };
      if (std::ranges::none_of(members.holding(), is_lost)) return uint64_t{0};
      lists_over_the_limit++;
      return memory.limit.limit_bytes();
    };
    return &memory.limit;
  }

  WholeNodeOptions options_of(uint32_t number) {
    Node& node = nodes_[number];
    PullOptions pull;
    if (shape_.has_small_chunks) pull.object_chunk_size = 40;
    return {.pull = pull,
            .warm_connections = 1,
            .disk = shape_.has_storage(number) ? &node.disk : nullptr,
            .journal_disk = &node.journal,
            .clock_skew_ns = node.skew_ns,
            .scope_grace_ms = kGraceMs,
            .pool = shape_.is_pooled ? PoolMode::kOn : PoolMode::kOff,
            .file = shape_.has_storage(number) ? nullptr : &node.guest_file};
  }
  void start(uint32_t host) {
    if (!shape_.is_node(host)) {
      return cluster.start_directory(
          directory_of(host),
          {.loss_timeout_ms = kLossMs,
           .tombstone_retention_s = kRetentionS,
           .memory_limit = shape_.is_short_of_memory ? tight_limit(directory_of(host)) : nullptr});
    }
    nodes_[host].disk.has_lazy_removals = true;
    nodes_[host].skew_ns = skew_ns_();
    if (history.absences[host].empty()) history.absences[host].push_back({.has_cause = true});
    history.starts[host].push_back(now());
    if (history.starts[host].size() % 2 == 0) cluster.reboot(host);
    cluster.start_node(host, options_of(host));
    apply_node_faults(host);
    if ((faults_.draining & only(host)) == 0) calls.cancel_drain(host);  // it outlasts a crash
  }
  void kill(uint32_t host) {
    if (!shape_.is_node(host)) return cluster.kill_directory(directory_of(host));
    nodes_[host].stop_watch.reset();
    if (cluster.has(host)) end_node(host, true);
  }
  void end_node(uint32_t number, bool may_lose_copies, bool loses_disk = false) {
    const std::optional<uint32_t> leading = leader();
    nodes_[number].restart.reset();
    nodes_[number].is_stopping = false;
    cluster.kill_node(number);
    if (loses_disk) nodes_[number].disk = {};
    observe_copies(may_lose_copies);
    nodes_[number].stop_watch.reset();
    nodes_[number].withheld_at_stop.clear();
    history.deaths[last_] = {};
    if (leading && shape_.is_pooled) news_.push_back({last_, number, *leading});
    calls.disconnect(number);
    // Exception 3: the node's end does not interrupt its silence.
    const Time lapse = (kLossMs + kGraceMs) * kMs;
    const Time left =
        lapse - std::clamp(nodes_[number].silent_for + kDetection, kLossMs * kMs, lapse);
    for (Job& job : history.jobs) {
      if (job.nodes == only(number)) job.may_end_at = std::min(job.may_end_at, now() + left);
      job.nodes &= ~only(number);
      if (job.nodes == 0) job.may_end_at = std::min(job.may_end_at, now() + kGraceMs * kMs);
    }
  }
  void wipe(uint32_t host) {
    if (!shape_.is_node(host)) {
      observe_nodes();
      history.wipes.push_back(now());
      for (auto& [number, node] : nodes_) node.expected_until = 0;
      for (Call& put : history.calls) note_forgotten_removal(put);
      return cluster.decisions(directory_of(host)).wipe();
    }
    nodes_[host].disk = {};
    nodes_[host].journal = {};
    observe_copies(true);
    history.deaths[last_] = {};
  }

  // Exception 5: an absent holder owed the removal of a record that was staged.
  void note_forgotten_removal(Call& put) {
    const auto is_absent = [this](uint32_t node) { return !nodes_[node].has_joined; };
    if (!put.attributes.is_replacing || put.is_ok() ||
        std::ranges::none_of(nodes_in(put.holders_at(kNever).stored), is_absent)) {
      return;
    }
    forgotten_.insert(put.number);
    put.is_unknown = put.is_unknown || put.has_failed();
  }

  void advance_restart(uint32_t number, Node& node) {
    using enum HotRestart::Event;
    const bool is_busy = calls.has_unrepeatable(number);
    switch (node.restart->advance(cluster.node(number), is_busy, cluster.now_ns())) {
      case kNone: return;
      case kRefused:
        note("node " + std::to_string(number) + " refuses the restart");
        return node.restart.reset();
      case kSettled: return calls.suspend(number);
      case kClosed:
        note("node " + std::to_string(number) + " hands over");
        observe();
        node.disk.unsynced.clear();  // a tier that closes makes its removals durable
        node.restart->hand_over(cluster, number, options_of(number));
        apply_node_faults(number);
        hot_restarts++;
        return observe();
      case kTakenOver:
        note("node " + std::to_string(number) + " serves again");
        node.restart.reset();
        calls.resume(number);
        return set_node_faults(number, faults_);
    }
  }

  // A node with storage keeps its kept objects there, unless a drain has handed them on.
  void finish_stop(uint32_t number, Node& node) {
    const bool has_stored = shape_.has_storage(number) && !shape_.is_ephemeral &&
                            !node.has_stalled_in_stop &&
                            !cluster.node(number).stop->is_after_drain() &&
                            cluster.node(number).service.parts().staged.size() == 0;
    note("node " + std::to_string(number) + " has stopped");
    observe();
    node.has_left = cluster.node(number).objects.membership.has_left();
    node.stopped_at = now();
    node.disk.unsynced.clear();
    for (const directory::PutName& put : cluster.node(number).parts().puts.all_withheld()) {
      node.withheld_at_stop.insert(put.id);
    }
    if (node.stop_watch && node.stop_watch->chance()) stops_with_chance++;
    end_node(number, !has_stored, shape_.is_ephemeral);
    observe();
    stops++;
    start_if_due(number);
  }
  void advance_stop(uint32_t number, Node& node) {
    WholeNode& stopping = cluster.node(number);
    if (!stopping.stop) {
      node.has_stalled_in_stop = false;
      const bool is_ephemeral = shape_.is_ephemeral && shape_.has_storage(number);
      if (shape_.is_pooled || is_ephemeral || stopping.parts().is_draining()) {
        node.stop_watch.emplace(now());
      }
      stopping.begin_stop(StopWatch::kTimeout / kMs, {.is_ephemeral = is_ephemeral});
      observe();
    }
    if ((faults_.with_stalled_storage & only(number)) != 0) node.has_stalled_in_stop = true;
    if (stopping.has_stopped()) finish_stop(number, node);
  }

  void set_link(uint32_t from, uint32_t to) {
    cluster.fabric.slow_steps.erase(from);
    if ((faults_.with_slow_reads & only(from)) != 0) cluster.fabric.slow_steps[from] = 30;
    const bool is_dropping = faults_.dropping.contains({from, to});
    if (is_dropping != cluster.fabric.dropping.contains({from, to})) {
      cluster.network.set_dropping(shape_.host_name(from), shape_.host_name(to), is_dropping);
    }
    if (is_dropping) {
      cluster.fabric.dropping.emplace(from, to);
    } else {
      cluster.fabric.dropping.erase({from, to});
    }
    cluster.network.set_partition(shape_.host_name(from) + "/directory", shape_.host_name(to),
                                  faults_.resetting.contains({from, to}));
  }

  // ---- what no client sees

  void observe() {
    observe_nodes();
    observe_stops();
    observe_copies(false);
    observe_silence(now() - observed_at_);
    observed_at_ = last_;
  }

  // The invariants include that the ledger equals a count of all objects.
  void recount() {
    for (const auto& [number, node] : nodes_) {
      if (!cluster.has(number)) continue;
      const ObjectStore& store = cluster.node(number).store;
      store.check_invariants();
      guests_in_files += static_cast<int>(store.ledger().fallback.objects);
    }
  }

  static bool refuses_copies(WholeNode& node) {
    const ObjectStore& store = node.store;
    const bool can_spill = node.storage && node.storage->room_bytes() > 0 &&
                           store.inventory().recency().size(Worth::kOnlyCopy) > 0;
    return node.parts().is_draining() || (store.room().room_for_copies() == 0 && !can_spill);
  }
  void observe_stops() {
    NodeSet takers = 0;
    NodeSet expected = 0;
    for (auto& [number, node] : nodes_) {
      if (node.is_stopping || (cluster.has(number) && refuses_copies(cluster.node(number)))) {
        node.refused_copies_at = now();
        node.expected_until = 0;
      } else if (std::max(node.quiet_since, node.refused_copies_at) + kReportTime < now()) {
        takers |= only(number) & ~faults_.with_stalled_storage;
        // The leader counts the loss timeout from the last heartbeat.
        node.expected_until = now() + kLossMs * kMs - kHeartbeatTime - 2 * kObservationInterval;
      }
      if (now() < node.expected_until) expected |= only(number);
    }
    for (auto& [number, node] : nodes_) {
      if (!node.stop_watch || cluster.node(number).has_ended_connections()) continue;
      StopWatch::Sight sight{node.has_joined, runs(number) && !is_link_disturbed(number, leader()),
                             takers, expected};
      for (const auto& [from, to] : faults_.dropping) {
        if (from == number || to == number) sight.takers &= ~(only(from) | only(to));
      }
      if ((faults_.with_stalled_storage & only(number)) != 0 || !runs(number)) sight.takers = 0;
      node.stop_watch->observe(sight, now(), cluster.node(number).stop->deadline_ns());
    }
  }

  void observe_news() {
    std::erase_if(news_, [this](const News& news) {
      return leader() != news.leader || (faults_.dead & only(news.leader)) != 0 ||
             cluster.now_ns() > news.at + kReleaseTime;
    });
    for (const News& news : news_) {
      if (cluster.directory_state(directory_of(news.leader)).peer_of(news.node)) continue;
      std::map<uint32_t, Time>& heard_at = history.deaths.at(news.at).heard_at;
      for (const auto& [number, node] : nodes_) {
        if (heard_at.contains(number) || !runs(number) ||
            !cluster.network.has_heard_all(address_of(number) + "/directory",
                                           shape_.host_name(news.leader))) {
          continue;
        }
        observe_copies(false);
        heard_at[number] = now();
      }
    }
  }

  bool is_connected(uint32_t node, std::optional<uint32_t> to) const {
    return to &&
           cluster.network.is_connected(address_of(node) + "/directory", shape_.host_name(*to));
  }
  // Whether that directory still has the node's connection. The two ends close at different times.
  bool has_end_at(uint32_t node, std::optional<uint32_t> to) {
    return to && (faults_.dead & only(*to)) == 0 &&
           cluster.directory_state(directory_of(*to)).peer_of(node);
  }
  bool is_linked(uint32_t node, std::optional<uint32_t> to) {
    return is_connected(node, to) && has_end_at(node, to);
  }
  bool is_disturbed(uint32_t node, std::optional<uint32_t> to) const {
    return !takes_calls(node) || is_link_disturbed(node, to);
  }
  bool is_link_disturbed(uint32_t node, std::optional<uint32_t> to) const {
    if (faults_.is_flaky) return true;
    return (to &&
            ((faults_.frozen & only(*to)) != 0 || faults_.dropping.contains({node, *to}) ||
             faults_.dropping.contains({*to, node}) || faults_.resetting.contains({node, *to})));
  }

  void observe_nodes() {
    const std::optional<uint32_t> leading = leader();
    for (auto& [number, node] : nodes_) {
      std::vector<Absence>& absences = history.absences[number];
      const bool has_joined =
          cluster.has(number) && is_linked(number, leading) &&
          (node.has_joined || cluster.node(number).objects.membership.is_admitted());
      if (has_joined && !node.has_joined) {
        absences.back().end = now();
        node.has_left = false;
      }
      if (!has_joined && node.has_joined) absences.push_back({.begin = now()});
      node.has_joined = has_joined;
      const bool is_quiet = !is_disturbed(number, leading);
      if (!is_quiet) node.disturbed_at = now();
      for (uint32_t host = shape_.nodes + 1; host <= shape_.hosts(); host++) {
        if (is_disturbed(number, host)) node.link_disturbed_at[host] = last_;
      }
      if (leading)
        node.disturbed_at = std::max(node.disturbed_at, node.link_disturbed_at[*leading]);
      if (!is_quiet || !has_joined) node.quiet_since = now();
      if (!has_joined && now() < node.disturbed_at + kDetection) absences.back().has_cause = true;
    }
  }

  // No call of the history has put the cache on the disks, or the files of FolderFiles.
  static bool is_recorded(const AttributesRef& put) { return !put.is_cache() && put->name.empty(); }
  // Calls `visit` with the bytes and version of each copy in memory, and whether the node keeps it.
  template <class Visit>
  void visit_memory(WholeNode& node, Visit visit) {
    for (const Placement& each : node.store.withheld().list(node.store.withheld().size())) {
      if (is_recorded(each.attributes)) visit(node.bytes(each), each.version, true);
    }
    for (const directory::PutName& put : node.service.parts().staged.all()) {
      const Placement& each = *node.service.parts().staged.find(put);
      if (!is_recorded(each.attributes)) continue;
      // The write has gone on without this node, which drops its copy when it joins.
      const bool is_left_out =
          history.calls.at(RecordedCalls::put_of(node.bytes(each))).published_at != kNever &&
          !node.parts().cluster->write_link.holdership().decided().contains(put);
      if (!is_left_out) visit(node.bytes(each), put.version, true);
    }
    for (uint32_t slot = 0; slot < node.store.table().first_unused(); slot++) {
      const auto sight = node.store.look_at_slot(slot);
      if (!sight || !sight->sealed || !is_recorded(sight->placement.attributes)) continue;
      const Placement& each = sight->placement;
      const bool is_primary = each.role == CopyRole::kPrimary;
      Time& published_at = history.calls.at(RecordedCalls::put_of(node.bytes(each))).published_at;
      if (is_primary) published_at = std::min(published_at, last_);
      visit(node.bytes(each), each.version, is_primary);
    }
  }
  void observe_copies(bool is_by_kill) {
    const Holders none{.since = now(), .is_by_kill = is_by_kill};
    std::map<uint32_t, Holders> found;
    for (const uint32_t put : held_) found.emplace_hint(found.end(), put, none);
    const auto holders_of = [&](std::span<const std::byte> bytes, Version version) -> Holders& {
      Call& put = history.calls.at(RecordedCalls::put_of(bytes));
      if (std::exchange(put.sealed_version, version) != version) {
        puts_by_version_[{put.name, version}] = put.number;
      }
      return found.try_emplace(put.number, none).first->second;
    };
    for (const auto& each : nodes_) {
      const NodeSet node = only(each.first);
      for (const auto& [offset, record] : each.second.disk.records) {
        if (!is_recorded(record.copy.attributes)) continue;
        Holders& holders = holders_of(record.payload, record.copy.version);
        holders.nodes |= node;
        holders.stored |= node;
      }
      if (!cluster.has(each.first)) continue;
      visit_memory(cluster.node(each.first),
                   [&](std::span<const std::byte> bytes, Version version, bool is_kept) {
                     holders_of(bytes, version).nodes |= is_kept ? node : 0;
                     // The get that has pulled it may have timed out.
                     if (is_kept) return;
                     Call& put = history.calls.at(RecordedCalls::put_of(bytes));
                     put.readers |= node;
                     put.pulled_until = last_;
                   });
    }
    held_.clear();
    for (const auto& [put, holders] : found) {
      note_holders(history.calls[put], holders);
      if (holders.nodes != 0) held_.push_back(put);
    }
  }
  void note_holders(Call& put, Holders holders) {
    const Holders last = put.holders.empty() ? Holders{} : put.holders.back();
    for (const uint32_t gone : nodes_in(last.nodes & ~holders.nodes)) {
      const Node& node = nodes_[gone];
      // While the node runs, only a removal takes the last copy, unless an heir has just died.
      const bool is_by_stop =
          cluster.has(gone) ? holders.nodes != 0 || (last.is_by_kill && put.published_at != kNever)
                            : holders.is_by_kill;
      if (!node.stop_watch || !is_by_stop) continue;
      holders.is_by_kill =
          std::popcount(put.attributes.is_durable ? holders.stored : holders.nodes) <
          put.attributes.replicas;
      if (holders.is_by_kill && !node.withheld_at_stop.contains(whole_id(put.name))) {
        holders.stop = node.stop_watch->chance();
      }
    }
    if (last.nodes != holders.nodes || last.stored != holders.stored)
      put.holders.push_back(holders);
  }

  // Exception 3: a job's nodes are all silent for the loss timeout and the grace period, while the
  // leader hears more than half of the members. Those that it has lost in that way do not count,
  // nor do those that have stopped a loss timeout ago while others stayed.
  void observe_silence(Time elapsed) {
    const auto stays = [this](const auto& each) {
      return cluster.has(each.first) && !each.second.is_stopping;
    };
    if (std::ranges::any_of(nodes_, stays)) stayed_at_ = last_;
    const std::optional<uint32_t> leading = leader();
    uint32_t heard = 0;
    uint32_t counted = 0;
    for (auto& [number, node] : nodes_) {
      if (node.has_joined) node.silent_for = 0;
      if (node.has_joined) node.is_lost = false;
      if (node.has_joined || last_ > stayed_at_ + kDetection) node.stopped_at = kNever;
      node.is_lost = node.is_lost || node.stopped_at + kLossMs * kMs <= last_ + kDetection;
      const bool is_heard =
          node.has_joined || is_connected(number, leading) || has_end_at(number, leading);
      if (is_heard) heard++;
      if (is_heard || (!node.has_left && !node.is_lost)) counted++;
    }
    // A directory that has lost its disk knows only the members that it hears.
    const bool is_wiped =
        !history.wipes.empty() && history.wipes.back() > history.recoveries.back();
    if (2 * heard <= counted && !is_wiped) return;
    NodeSet lapsed = 0;
    for (auto& [number, node] : nodes_) {
      const Absence& absence = history.absences[number].back();
      if (node.has_joined || !absence.has_cause) continue;
      node.silent_for += elapsed;
      node.is_lost = node.is_lost || absence.begin + kLossMs * kMs <= last_ + kDetection;
      if (node.silent_for + kDetection >= (kLossMs + kGraceMs) * kMs) lapsed |= only(number);
    }
    for (Job& job : history.jobs) {
      if (job.nodes != 0 && (job.nodes & ~lapsed) == 0)
        job.may_end_at = std::min(job.may_end_at, last_);
    }
  }

  std::map<uint32_t, Node> nodes_;  // their disks outlive the cluster
  std::array<Memory, 3> memories_;  // of the directories

 public:
  WholeCluster cluster;
  // REQUIRES for each call: its node takes_calls().
  RecordedCalls calls{cluster, history, [this] {
                        observe_nodes();
                        return now();
                      }};

 private:
  const Shape shape_;
  const std::function<int64_t()> skew_ns_;
  Faults faults_;
  NodeSet living_ = 0;
  NodeSet spares_ = 0;
  Time stayed_at_ = 0;  // when a node last ran that was not stopping
  std::vector<News> news_;
  std::set<uint32_t> forgotten_;  // puts: see note_forgotten_removal()
  std::vector<uint32_t> held_;    // the puts that had a holder at the last look
  std::map<std::pair<uint32_t, Version>, uint32_t> puts_by_version_;  // with their name
  uint64_t steps_ = 0;
  Time last_ = 0;
  Time observed_at_ = 0;
};

}  // namespace obj::sim::history
