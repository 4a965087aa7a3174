// SPDX-License-Identifier: Apache-2.0
// tests/sim/recorded_cluster.hh -- whole nodes whose calls, faults and copies go into a History.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/history.hh"
#include "tests/sim/promises.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::history {

// Hosts 1..nodes run a node each, and the following ones a directory each.
struct Shape {
  uint32_t nodes = 3;
  uint32_t directories = 1;
  bool is_elected = false;
  NodeSet with_storage = 0;
  bool is_pooled = false;
};

// What is broken. The sets have a bit for each host.
struct Faults {
  NodeSet dead = 0;
  NodeSet wiped = 0;  // of the dead ones: their disks are lost
  NodeSet frozen = 0;
  NodeSet without_etcd = 0;
  std::set<std::pair<uint32_t, uint32_t>> dropping{};   // links, from one host to another
  std::set<std::pair<uint32_t, uint32_t>> resetting{};  // from a node to a directory
  bool fails_commits = false;

  void add(const Faults& other) {
    dead |= other.dead;
    wiped |= other.wiped;
    frozen |= other.frozen;
    without_etcd |= other.without_etcd;
    dropping.insert(other.dropping.begin(), other.dropping.end());
    resetting.insert(other.resetting.begin(), other.resetting.end());
    fails_commits = fails_commits || other.fails_commits;
  }
};

class RecordedCluster {
 public:
  static constexpr Time kStep = 5 * kMs;
  static constexpr uint32_t kLossMs = 3'000;
  static constexpr uint32_t kGraceMs = 2'000;

  // `skew_ns` is asked at each start of a node.
  RecordedCluster(uint64_t seed, const Shape& shape, std::function<int64_t()> skew_ns)
      : cluster(seed, shape.directories, shape.is_elected),
        shape_(shape),
        skew_ns_(std::move(skew_ns)) {
    cluster.step_ns = kStep;
    cluster.network.silent_steps_max = cluster.fabric.silent_steps_max = 900 * kMs / kStep;
    history.loss_timeout = kLossMs * kMs;
    history.is_pooled = shape.is_pooled;
    for (uint32_t host = 1; host <= hosts(); host++) {
      if (!is_node(host)) cluster.kill_directory(directory_of(host));
      start(host);
    }
  }

  uint32_t hosts() const { return shape_.nodes + shape_.directories; }
  bool is_node(uint32_t host) const { return host <= shape_.nodes; }
  std::string host_name(uint32_t host) const {
    return is_node(host) ? address_of(host) : "directory:" + std::to_string(directory_of(host) + 1);
  }
  std::optional<uint32_t> leader() {
    const auto index = cluster.decisions(0).holder();
    if (!index) return std::nullopt;
    return shape_.nodes + 1 + static_cast<uint32_t>(shape_.is_elected ? *index : 0);
  }
  bool takes_calls(uint32_t node) const {
    return ((faults_.dead | faults_.frozen) & only(node)) == 0;
  }
  bool have_all_joined() const {
    return std::ranges::all_of(nodes_, [](const auto& each) { return each.second.has_joined; });
  }
  size_t open_calls() const { return open_.size(); }
  // Each call gives a later time.
  Time now() { return last_ = std::max(last_ + 1, cluster.now_ns()); }

  void step() {
    cluster.step();
    observe_news();
    std::vector<uint32_t> answered;
    std::erase_if(open_, [&](OpenCall& each) {
      if (!advance(each)) return false;
      answered.push_back(each.number);
      return true;
    });
    if (!answered.empty() || now() >= observed_at_ + kObservationInterval) observe();
    for (const uint32_t number : answered) history.calls[number].end = now();
    for (const uint32_t number : answered) finish(history.calls[number]);
  }

  // ---- calls. REQUIRES: the node takes_calls()
  // ---------------------------------------------------

  // The seal follows the create after `fill_steps`.
  const Call& put(Call call, int32_t timeout_ms, uint32_t fill_steps = 0) {
    call.kind = Call::Kind::kPut;
    call.attributes.retention = Retention::kKeep;
    const std::string scope = call.job ? history.jobs.at(*call.job).scope : "";
    if (call.job) call.attributes.scope = scope_id_of(scope);
    const SessionId session = call.job ? session_of(*call.job) : 1;
    const op::Create create{
        whole_id(call.name), kBytes, 0, timeout_ms, AttributesRef(call.attributes), scope};
    return begin(call, create,
                 {.session = session, .seal_timeout_ms = timeout_ms, .fill_steps = fill_steps});
  }
  const Call& erase(uint32_t node, uint32_t name) {
    return begin({.kind = Call::Kind::kDelete, .node = node, .name = name},
                 op::Delete{whole_id(name)}, {});
  }
  const Call& get(Call call, int32_t timeout_ms, bool if_exists) {
    call.kind = Call::Kind::kGet;
    const op::Get get{.id = whole_id(call.name),
                      .timeout_ms = timeout_ms,
                      .pin_cell = static_cast<uint32_t>(history.calls.size()),
                      .hints = {.holder = call.ticket, .if_exists = if_exists}};
    return begin(call, get, {.if_exists = if_exists});
  }
  const Call& end_scope(uint32_t node, size_t job) {
    return begin({.kind = Call::Kind::kEndScope, .node = node, .job = job},
                 op::EndScope{scope_id_of(history.jobs.at(job).scope)}, {});
  }
  // False: a node could not open the scope.
  bool start_job(const std::string& scope, NodeSet nodes) {
    const SessionId session = session_of(history.jobs.size());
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
  // ------------------------------------------------------------------------------------

  void note(std::string text) { history.faults.emplace_back(now(), std::move(text)); }

  // Breaks and repairs whatever differs from the last call.
  void set_faults(const Faults& faults) {
    observe();
    const Faults before = std::exchange(faults_, faults);
    for (uint32_t host = 1; host <= hosts(); host++) {
      const auto has = [host](NodeSet set) { return (set & only(host)) != 0; };
      if (has(faults.dead & ~before.dead)) kill(host);
      if (has(faults.wiped & ~before.wiped)) wipe(host);
      if (has(before.dead & ~faults.dead)) start(host);
      if (!has(faults.dead)) freeze(host, has(faults.frozen));
      for (uint32_t to = 1; to <= hosts(); to++) set_link(host, to);
      if (is_node(host)) continue;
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

 private:
  static constexpr uint32_t kBytes = 64;
  static constexpr Time kObservationInterval = 50 * kMs;
  // A report waits for its timer, and a few steps on the network.
  static constexpr Time kReportTime = 150 * kMs;

  struct OpenCall {
    SessionId session = 1;
    std::optional<int32_t> seal_timeout_ms{};  // it has a value until the seal is sent
    uint32_t fill_steps = 0;
    bool if_exists = false;
    uint32_t number = 0;
    uint32_t tag = 0;
  };
  struct Node {
    FakeTierDisk disk;
    FakeJournalDisk journal;
    bool has_joined = false;
    Time disturbed_at = 0;
    Time quiet_since = 0;  // it has joined, and nothing delays its messages
    Time silent_for = 0;   // while the leader heard more than half of the members
  };
  // Of a death, on its way through the leader to the other nodes.
  struct News {
    Time at;
    uint32_t node;
    uint32_t leader;
  };

  static SessionId session_of(size_t job) { return static_cast<SessionId>(100 + job); }
  size_t directory_of(uint32_t host) const { return host - shape_.nodes - 1; }
  static std::vector<std::byte> content(const Call& put) {
    std::vector<std::byte> bytes = whole_content(put.name, kBytes, put.number);
    std::memcpy(bytes.data(), &put.number, sizeof put.number);
    return bytes;
  }
  static uint32_t put_of(std::span<const std::byte> bytes) {
    uint32_t number = 0;
    std::memcpy(&number, bytes.data(), sizeof number);
    return number;
  }

  const Call& begin(Call call, const Operation& operation, OpenCall open) {
    observe_nodes();
    call.number = open.number = static_cast<uint32_t>(history.calls.size());
    call.begin = now();
    open.tag = cluster.node(call.node).ask(operation, open.session);
    history.calls.push_back(std::move(call));
    if (open.seal_timeout_ms) seal_if_due(open);
    open_.push_back(open);
    return history.calls.back();
  }

  void seal_if_due(OpenCall& open) {
    const Call& put = history.calls[open.number];
    WholeNode& node = cluster.node(put.node);
    const FakeClients::Answer* const answer = node.answer(open.tag, open.session);
    if (answer == nullptr) return;
    const session::Completion created = answer->completion;
    if (created.outcome != session::Outcome::kOk) return open.seal_timeout_ms.reset();
    if (open.fill_steps-- > 0) return;
    node.fill(created.offset, content(put));
    open.tag =
        node.ask(op::Seal{{created.slot, created.generation}, *open.seal_timeout_ms}, open.session);
    open.seal_timeout_ms.reset();
  }

  // True: it has its answer.
  bool advance(OpenCall& open) {
    Call& call = history.calls[open.number];
    WholeNode& node = cluster.node(call.node);
    if (open.seal_timeout_ms && !node.is_frozen()) seal_if_due(open);
    const FakeClients::Answer* const answer = node.answer(open.tag, open.session);
    if (answer == nullptr || open.seal_timeout_ms) return false;
    call.outcome = answer->completion.outcome;
    call.detail = answer->detail;
    call.is_called_absent = open.if_exists && call.outcome == session::Outcome::kNotFound;
    if (call.kind != Call::Kind::kGet || !call.is_ok()) return true;
    call.read = put_of(node.bytes(*answer));
    Call& put = history.calls.at(*call.read);
    EXPECT_TRUE(put.name == call.name && std::ranges::equal(node.bytes(*answer), content(put)))
        << call_text(call) << " read wrong bytes";
    put.readers |= only(call.node);
    node.clients.pins.erase({1, call.number});
    if (!node.is_frozen()) node.release(call.number);
    return true;
  }

  void finish(Call& call) {
    if (call.is_ok()) call.acts_until = call.end;
    if (call.is_ok() && call.attributes.replicas > 1) {
      call.heard_at = std::min(call.heard_at, call.end);
    }
    if (on_answer) on_answer(call);
  }

  void start(uint32_t host) {
    if (!is_node(host)) {
      return cluster.start_directory(directory_of(host), {.loss_timeout_ms = kLossMs});
    }
    Node& node = nodes_[host];
    node.disk.has_lazy_removals = true;
    if (history.absences[host].empty()) history.absences[host].push_back({.has_cause = true});
    history.starts[host].push_back(now());
    cluster.start_node(host,
                       {.warm_connections = 1,
                        .disk = (shape_.with_storage & only(host)) != 0 ? &node.disk : nullptr,
                        .journal_disk = &node.journal,
                        .clock_skew_ns = skew_ns_(),
                        .scope_grace_ms = kGraceMs,
                        .pool = shape_.is_pooled ? PoolMode::kOn : PoolMode::kOff});
  }
  void kill(uint32_t host) {
    if (!is_node(host)) return cluster.kill_directory(directory_of(host));
    const std::optional<uint32_t> leading = leader();
    cluster.kill_node(host);
    observe_copies(true);
    history.deaths[last_] = {};
    if (leading && shape_.is_pooled) news_.push_back({last_, host, *leading});
    std::erase_if(open_, [&](const OpenCall& each) {
      Call& call = history.calls[each.number];
      if (call.node == host) call.end = now();
      return call.node == host;
    });
    for (Job& job : history.jobs) {
      job.nodes &= ~only(host);
      if (job.nodes == 0) job.may_end_at = std::min(job.may_end_at, now() + kGraceMs * kMs);
    }
  }
  void wipe(uint32_t host) {
    if (!is_node(host)) {
      observe_nodes();
      history.wipes.push_back(now());
      return cluster.decisions(directory_of(host)).wipe();
    }
    nodes_[host].disk = {};
    nodes_[host].journal = {};
    observe_copies(true);
  }
  void freeze(uint32_t host, bool is_frozen) {
    if (is_node(host)) return cluster.node(host).freeze(is_frozen);
    cluster.freeze_directory(is_frozen, directory_of(host));
  }
  void set_link(uint32_t from, uint32_t to) {
    const bool is_dropping = faults_.dropping.contains({from, to});
    if (is_dropping != cluster.fabric.dropping.contains({from, to})) {
      cluster.network.set_dropping(host_name(from), host_name(to), is_dropping);
    }
    if (is_dropping) {
      cluster.fabric.dropping.emplace(from, to);
    } else {
      cluster.fabric.dropping.erase({from, to});
    }
    cluster.network.set_partition(host_name(from) + "/directory", host_name(to),
                                  faults_.resetting.contains({from, to}));
  }

  // ---- what no client sees
  // -----------------------------------------------------------------------

  void observe() {
    observe_nodes();
    observe_copies(false);
    observe_silence(now() - observed_at_);
    observed_at_ = last_;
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
        if (heard_at.contains(number) || !takes_calls(number) ||
            !cluster.network.has_heard_all(address_of(number) + "/directory",
                                           host_name(news.leader))) {
          continue;
        }
        observe_copies(false);
        heard_at[number] = now();
      }
    }
  }

  bool is_connected(uint32_t node, std::optional<uint32_t> to) const {
    return to && cluster.network.is_connected(address_of(node) + "/directory", host_name(*to));
  }
  bool is_disturbed(uint32_t node, std::optional<uint32_t> to) const {
    return !takes_calls(node) ||
           (to &&
            ((faults_.frozen & only(*to)) != 0 || faults_.dropping.contains({node, *to}) ||
             faults_.dropping.contains({*to, node}) || faults_.resetting.contains({node, *to})));
  }

  void observe_nodes() {
    const std::optional<uint32_t> leading = leader();
    for (auto& [number, node] : nodes_) {
      std::vector<Absence>& absences = history.absences[number];
      const bool has_joined =
          cluster.has(number) && is_connected(number, leading) &&
          (node.has_joined || cluster.node(number).objects.membership().is_admitted());
      if (has_joined && !node.has_joined) absences.back().end = now();
      if (!has_joined && node.has_joined) absences.push_back({.begin = now()});
      node.has_joined = has_joined;
      const bool is_quiet = !is_disturbed(number, leading);
      if (!is_quiet) node.disturbed_at = now();
      if (!is_quiet || !has_joined) node.quiet_since = now();
      if (!has_joined && now() < node.disturbed_at + kDetection) absences.back().has_cause = true;
    }
  }

  void observe_copies(bool is_by_kill) {
    std::vector<Holders> found(history.calls.size(), {.since = now(), .is_by_kill = is_by_kill});
    for (const auto& [number, node] : nodes_) {
      for (const auto& [offset, record] : node.disk.records) {
        Holders& holders = found.at(put_of(record.payload));
        holders.nodes |= only(number);
        holders.stored |= only(number);
      }
      if (!cluster.has(number)) continue;
      WholeNode& running = cluster.node(number);
      for (const Placement& each : running.store.list_withheld(running.store.withheld_count())) {
        found.at(put_of(running.bytes(each))).nodes |= only(number);
      }
      for (uint32_t slot = 0; slot < running.store.slots_used(); slot++) {
        const auto sight = running.store.look_at_slot(slot);
        if (!sight || !sight->sealed || sight->placement.role != CopyRole::kPrimary) continue;
        found.at(put_of(running.bytes(sight->placement))).nodes |= only(number);
      }
    }
    for (Call& call : history.calls) {
      if (call.kind == Call::Kind::kPut) note_holders(call, found[call.number]);
    }
  }
  void note_holders(Call& put, const Holders& holders) {
    const Holders last = put.holders.empty() ? Holders{} : put.holders.back();
    if (last.nodes != holders.nodes || last.stored != holders.stored) {
      return put.holders.push_back(holders);
    }
    if (put.heard_at != kNever || last.nodes == 0) return;
    for (const uint32_t node : nodes_in(last.nodes)) {
      if (std::max(last.since, nodes_[node].quiet_since) + kReportTime < last_)
        put.heard_at = last_;
    }
  }

  // Exception 3: a job's nodes are all silent for the loss timeout and the grace period, while the
  // leader hears more than half of the members. Those that it has lost in that way do not count.
  void observe_silence(Time elapsed) {
    const std::optional<uint32_t> leading = leader();
    uint32_t heard = 0;
    uint32_t counted = 0;
    for (auto& [number, node] : nodes_) {
      if (node.has_joined) node.silent_for = 0;
      const bool is_heard = node.has_joined || is_connected(number, leading);
      if (is_heard) heard++;
      if (is_heard || node.silent_for + kDetection < kLossMs * kMs) counted++;
    }
    // A directory that has lost its disk knows only the members that it hears.
    const bool is_wiped =
        !history.wipes.empty() && history.wipes.back() > history.recoveries.back();
    if (2 * heard <= counted && !is_wiped) return;
    NodeSet lapsed = 0;
    for (auto& [number, node] : nodes_) {
      if (!node.has_joined && history.absences[number].back().has_cause) node.silent_for += elapsed;
      if (node.silent_for + kDetection >= (kLossMs + kGraceMs) * kMs) lapsed |= only(number);
    }
    for (Job& job : history.jobs) {
      if (job.nodes != 0 && (job.nodes & ~lapsed) == 0)
        job.may_end_at = std::min(job.may_end_at, last_);
    }
  }

  std::map<uint32_t, Node> nodes_;  // their disks outlive the cluster

 public:
  WholeCluster cluster;

 private:
  const Shape shape_;
  const std::function<int64_t()> skew_ns_;
  Faults faults_;
  std::vector<OpenCall> open_;
  std::vector<News> news_;
  Time last_ = 0;
  Time observed_at_ = 0;
};

}  // namespace obj::sim::history
