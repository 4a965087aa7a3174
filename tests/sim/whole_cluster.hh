// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_cluster.hh -- directories and some whole nodes, in one thread, step by step.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>
#include <cstdlib>
#include <deque>

#include "directory/server/directory_server.hh"
#include "directory/server/member_service.hh"
#include "directory/wire/bundle.hh"
#include "tests/directory/fake_decision_store.hh"
#include "tests/sim/whole_node.hh"

namespace obj::sim {

// The content of an object: a function of its id, its size and whose put it was.
inline std::vector<std::byte> whole_content(uint32_t id, size_t bytes, uint32_t version = 0) {
  std::vector<std::byte> content(bytes);
  uint64_t state = (uint64_t{id} << 32 | version) * 0x9e3779b97f4a7c15 + 1;
  for (std::byte& byte : content) {
    state = state * 6364136223846793005 + 1442695040888963407;
    byte = static_cast<std::byte>(state >> 56);
  }
  return content;
}

inline ObjectId whole_id(uint32_t n) {
  ObjectId id;
  std::memcpy(id.bytes.data(), &n, sizeof n);
  return id;
}

// The messages of a bundle, or else the one message.
inline std::vector<directory::wire::Message> messages_in(std::span<const std::byte> bytes) {
  std::vector parts = directory::wire::unbundle(bytes);
  if (parts.empty()) parts.push_back(bytes);
  std::vector<directory::wire::Message> messages;
  for (const std::span<const std::byte> part : parts) {
    if (const auto message = directory::wire::decode(part)) messages.push_back(*message);
  }
  return messages;
}

class WholeCluster {
 public:
  // `is_elected`: the directories share a fake etcd. Otherwise each has a journal of its own.
  explicit WholeCluster(uint64_t seed = 1, size_t directories = 1, bool is_elected = false)
      : network(seed), fabric(seed + 1), seed_(seed), directories_(directories) {
    for (size_t index = 0; index < (is_elected ? 1 : directories); index++) {
      services_.emplace_back(seed + 2 + index, is_elected);
    }
    for (size_t index = 0; index < directories; index++) {
      directories_[index].name = "directory:" + std::to_string(index + 1);
      // There was none before, so no node has to find the way back.
      start_directory(index, {.rebuild_grace_ms = 0});
    }
  }

  WholeNode& start_node(uint32_t number, const WholeNodeOptions& options = {}) {
    auto& node = nodes_[number];
    const Machine& machine = machines_[address_of(number)];
    const auto wall_ns = [this, &machine, skew_ns = options.clock_skew_ns] {
      return wall_ns_of(machine) + static_cast<uint64_t>(skew_ns);
    };
    // As in the daemon: only the successor of a handover knows its predecessor's.
    const uint64_t least = node && options.adopt ? node->self().incarnation + 1 : 0;
    const uint64_t incarnation = std::max(wall_ns() + ++starts_, least);
    node.reset();
    WholeNodeOptions with = options;
    with.directories.clear();
    for (const Directory& each : directories_) with.directories.push_back(each.name);
    node = std::make_unique<WholeNode>(network, fabric, SourceNode{number, incarnation}, with,
                                       MachineClock{wall_ns, std::to_string(machine.boots)},
                                       seed_ + number, now_ns_);
    node->run_until = [this](const std::function<bool()>& done) { return run_until(done); };
    return *node;
  }
  // `host`: the address of a node or a directory.
  void step_wall_clock(const std::string& host, int64_t by_ns) {
    machines_[host].ahead_ns += by_ns;
  }
  // The node's next start cannot compare its monotonic clock with that of the last.
  void reboot(uint32_t number) { machines_[address_of(number)].boots++; }
  void kill_node(uint32_t number) { nodes_.erase(number); }
  // Ends a stop, which it begins if necessary. Returns what its log would name as lost.
  std::vector<StopLosses::Object> stop_node(uint32_t number) {
    if (!node(number).stop) node(number).begin_stop();
    EXPECT_TRUE(run_until([&] { return node(number).has_stopped(); }));
    std::vector<StopLosses::Object> losses = node(number).losses.value().lost();
    kill_node(number);
    return losses;
  }
  WholeNode& node(uint32_t number) { return *nodes_.at(number); }
  bool has(uint32_t number) const { return nodes_.contains(number); }

  void start_directory(size_t index = 0, const directory::DirectoryOptions& options = {}) {
    Directory& started = directories_[index];
    kill_directory(index);
    started.store = decisions(index).open(index);
    started.endpoint = std::make_unique<directory::FakeEndpoint>(network, started.name);
    started.server = std::make_unique<directory::DirectoryServer>(
        *started.endpoint, options, seed_ + index, wall_ns_of(machines_[started.name]) + ++starts_,
        now_ns_, started.store.get());
    started.endpoint->set_handler(*started.server);
  }
  void freeze_directory(bool frozen, size_t index = 0) {
    directories_[index].endpoint->frozen = frozen;
  }
  void kill_directory(size_t index = 0) {
    directories_[index].endpoint.reset();
    directories_[index].server.reset();
    directories_[index].store.reset();
  }
  // What outlives that directory.
  directory::FakeDecisionService& decisions(size_t index = 0) {
    return services_[std::min(index, services_.size() - 1)];
  }
  // REQUIRES: it runs.
  directory::DirectoryState& directory_state(size_t index = 0) {
    return directories_[index].server->state();
  }

  uint64_t next_directory_step_ns() const { return directories_[0].server->next_step_ns(); }

  // The test may have changed a node or its fakes, so by default that counts as an event.
  void step(bool is_event = true) {
    now_ns_ += step_ns;
    network.step();
    for (const Directory& each : directories_) {
      if (each.server && !each.endpoint->frozen) each.server->step(now_ns_);
    }
    for (auto& [number, node] : nodes_) node->step(now_ns_, nodes_sleep && !is_event);
    if (after_step) after_step();
  }
  // False: the time was over first.
  bool run_until(const std::function<bool()>& done, uint64_t limit_ms = 60'000) {
    const uint64_t until_ns = now_ns_ + limit_ms * 1'000'000;
    for (bool is_first = true; now_ns_ < until_ns; is_first = false) {
      if (done()) return true;
      step(is_first || after_step != nullptr);
    }
    return done();
  }
  void run_ms(uint64_t ms) {
    run_until([] { return false; }, ms);
  }
  // Until all nodes are registered, the leader has admitted them, and the directories that run know
  // all they hold.
  bool settle() {
    return run_until([this] {
      for (auto& [number, node] : nodes_) {
        const directory::DirectoryClient& client = node->objects.directory;
        const Membership& membership = node->objects.membership;
        if (!client.caught_up()) return false;
        if (client.has_leader() && !(membership.is_admitted() && membership.has_lease()))
          return false;
      }
      return true;
    });
  }
  // What the node has sent to the first directory, and what it sends, waits on the way.
  void hold_reports(uint32_t number, bool holds) {
    network.set_dropping(address_of(number), "directory:1", holds);
  }
  uint64_t now_ns() const { return now_ns_; }

  uint64_t step_ns = 100'000;
  // In run_until(), a node runs only after an event or at its deadline, so that a part that forgets
  // to set its timer hangs.
  bool nodes_sleep = std::getenv("OBJ_SIM_SLEEP") != nullptr;
  std::function<void()> after_step;
  directory::FakeNetwork network;
  FakeFabric fabric;

 private:
  struct Machine {
    int64_t ahead_ns = 0;  // of its wall clock
    uint32_t boots = 0;
  };

  uint64_t wall_ns_of(const Machine& machine) const {
    return kWallClockStartNs + now_ns_ + static_cast<uint64_t>(machine.ahead_ns);
  }

  uint64_t seed_;
  uint64_t now_ns_ = 1'000'000'000;
  uint64_t starts_ = 0;  // each takes a nanosecond, so that two in one step differ
  std::map<std::string, Machine> machines_;
  struct Directory {
    std::string name;
    std::unique_ptr<directory::FakeDecisionStore> store;
    std::unique_ptr<directory::FakeEndpoint> endpoint;  // null: it does not run
    std::unique_ptr<directory::DirectoryServer> server;
  };
  std::deque<directory::FakeDecisionService> services_;
  std::vector<Directory> directories_;
  std::map<uint32_t, std::unique_ptr<WholeNode>> nodes_;
};

}  // namespace obj::sim
