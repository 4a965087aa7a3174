// SPDX-License-Identifier: Apache-2.0
// tests/directory/fake_cluster.hh -- directory servers and nodes with clients, on a fake network
// and clock.
//
// Each node has a truth of its own, what it holds, and reports it as production does. Processes can
// be killed and started again (a node with a larger incarnation and empty memory), or frozen.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/fields.hh"
#include "directory/client/directory_client.hh"
#include "directory/server/directory_server.hh"
#include "directory/write_messages.hh"
#include "tests/directory/fake_network.hh"
#include "tests/directory/test_directory.hh"

namespace obj::directory {

inline std::map<NodeId, Location> by_node(const Located& located) {
  std::map<NodeId, Location> result;
  for (const Location& location : located.copies) result[location.node.node] = location;
  return result;
}

inline std::string directory_name(size_t index) { return "directory:" + std::to_string(index + 1); }

// One node's process. Objects are id_of(0) to id_of(ids - 1).
class FakeNode : public DirectoryClientOwner, public LocationListener, public TopicListener {
 public:
  FakeNode(FakeNetwork& network, NodeRef self, uint32_t ids, size_t directories, uint64_t seed,
           uint64_t now_ns)
      : ref(self),
        endpoint(network, "node:" + std::to_string(self.node)),
        client(endpoint, *this, options(self, directories), seed, now_ns),
        ids_(ids) {
    endpoint.set_handler(client);
    client.listen(*this);
    client.listen(Topic::kWrites, *this);
  }

  static DirectoryClientOptions options(NodeRef self, size_t directories) {
    DirectoryClientOptions result;
    for (size_t i = 0; i < directories; i++) result.addresses.push_back(directory_name(i));
    result.node = TestDirectory::info(self.node, self.incarnation);
    result.pending_reports_max = 8;  // so that overflows happen
    return result;
  }

  // ---- what it holds ---------------------------------------------------------------------------
  void hold(uint64_t id, const ObjectShape& shape, CopyState state) {
    const uint64_t generation = ++generations_;
    set(held_report(id, shape, copy_of(static_cast<uint32_t>(id), generation, state)));
  }
  // It claims no turn. A cache object leaves no trace when its last copy goes.
  void put(uint64_t id, CopyState state = CopyState::kSealed,
           Retention retention = Retention::kCache) {
    const uint32_t origin = origin_of(ref, static_cast<uint32_t>(id), generations_ + 1);
    hold(id,
         {.data_bytes = origin % 4096,
          .metadata_bytes = 0,
          .origin = origin,
          .version = stamp(),
          .attributes = AttributesRef({.retention = retention})},
         state);
  }
  void seal(uint64_t id) {
    CopyReport report = held.at(id_of(id));
    report.copy.state = CopyState::kSealed;
    set(report);
  }
  void drop(const ObjectId& id) {
    const Copy copy = held.at(id).copy;
    client.withdraw(id, copy.slot, copy.generation);
    held.erase(id);
  }
  bool holds(uint64_t id) const { return held.contains(id_of(id)); }

  // ---- questions -------------------------------------------------------------------------------
  void lookup(uint64_t id, uint64_t deadline_ns) {
    open[++last_tag_] = id_of(id);
    EXPECT_TRUE(client.lookup(id_of(id), deadline_ns,
                              std::bind_front(&FakeNode::on_located, this, last_tag_)));
  }
  void on_located(uint64_t tag, const Result<Located>& located) {
    const auto asked = open.find(tag);
    ASSERT_NE(asked, open.end()) << "answered twice";
    const ObjectId id = asked->second;
    open.erase(asked);
    if (when_located) when_located(id, located);
  }
  void subscribe(uint64_t id) {
    subscribed.insert(id_of(id));
    client.subscribe(id_of(id));
  }
  void unsubscribe(uint64_t id) {
    subscribed.erase(id_of(id));
    told.erase(id_of(id));
    client.unsubscribe(id_of(id));
  }

  // ---- DirectoryClientOwner --------------------------------------------------------------------
  size_t next_of_inventory(uint64_t& cursor, std::span<CopyReport> chunk) override {
    size_t count = 0;
    for (; cursor < ids_ && count < std::min<size_t>(chunk.size(), 3); cursor++) {
      const auto own = held.find(id_of(cursor));
      if (own != held.end()) chunk[count++] = own->second;
    }
    return count;
  }
  void on_locations(const ObjectId& id, const Located& located) override {
    ASSERT_TRUE(subscribed.contains(id));
    const auto before = told.find(id);
    if (before != told.end()) {
      EXPECT_TRUE(before->second.shape != located.shape ||
                  by_node(before->second) != by_node(located) || located.copies.empty())
          << "told of a change that is none";
    }
    told[id] = located;
  }
  void on_promote_order(const PromoteOrder& order) override {
    const auto own = held.find(order.id);
    if (own == held.end() || own->second.copy.generation != order.generation) return;
    CopyReport report = own->second;
    report.copy.role = CopyRole::kPrimary;
    set(report);
  }

  // ---- TopicListener ---------------------------------------------------------------------------
  bool on_topic_message(size_t /*directory*/, std::span<const std::byte> message) override {
    const auto batch = decode_batch<writes::ToNode>(message);
    if (!batch) return false;
    for (const writes::ToNode& each : *batch) {
      const PutName& put = std::get<writes::GiveWay>(each).put;
      const auto own = held.find(put.id);
      if (own != held.end() && own->second.shape.version == put.version) drop(put.id);
    }
    return true;
  }

  NodeRef ref;
  std::map<ObjectId, CopyReport> held;
  std::map<uint64_t, ObjectId> open;  // questions without an answer yet
  std::set<ObjectId> subscribed;
  std::map<ObjectId, Located> told;  // by on_locations(), the last
  std::function<void(const ObjectId&, const Result<Located>&)> when_located;
  FakeEndpoint endpoint;
  DirectoryClient client;

 private:
  // All nodes share one clock, which is far ahead of the directories'.
  static Version stamp() {
    static Version last = uint64_t{1} << 60;
    return ++last;
  }
  static CopyReport held_report(uint64_t id, const ObjectShape& shape, const Copy& copy) {
    return directory::held(id_of(id), shape, copy);
  }
  void set(const CopyReport& report) {
    held[report.id] = report;
    client.report(report.id, report.shape, report.copy);
  }

  uint32_t ids_;
  uint64_t generations_ = 0;
  uint64_t last_tag_ = 0;
};

class FakeCluster {
 public:
  FakeCluster(uint64_t seed, uint32_t node_count, uint32_t id_count, size_t directories = 1)
      : network(seed), ids(id_count), random_(seed), directories_(directories) {
    for (size_t i = 0; i < directories; i++) start_directory(i);
    for (NodeId id = 1; id <= node_count; id++) start_node(id);
  }

  void start_directory(size_t index = 0) {
    directories_[index].emplace(network, directory_name(index), random_(), now_ns + ++epoch_,
                                now_ns);
  }
  void kill_directory(size_t index = 0) { directories_[index].reset(); }
  bool has_directory(size_t index = 0) const { return directories_[index].has_value(); }
  size_t directories() const { return directories_.size(); }
  DirectoryServer& server(size_t index = 0) { return directories_[index]->server; }
  FakeEndpoint& directory_endpoint(size_t index = 0) { return directories_[index]->endpoint; }

  void start_node(NodeId id) {
    const NodeRef self{id, ++incarnations_[id]};
    nodes[id] = std::make_unique<FakeNode>(network, self, ids, directories(), random_(), now_ns);
  }
  void kill_node(NodeId id) { nodes.erase(id); }

  // One millisecond.
  void step() {
    now_ns += kMs;
    network.step();
    for (auto& directory : directories_) {
      if (directory && !directory->endpoint.frozen) directory->server.step(now_ns);
    }
    for (auto& [id, node] : nodes) {
      if (!node->endpoint.frozen) node->client.step(now_ns);
    }
  }
  // Until `done`, at most so long.
  bool run_until(uint64_t ms_max, const std::function<bool()>& done) {
    for (uint64_t ms = 0; ms < ms_max; ms++) {
      if (done()) return true;
      step();
    }
    return done();
  }
  void run_ms(uint64_t ms) {
    for (; ms > 0; ms--) step();
  }

  // Everybody is connected and has told everything, and nothing is put off.
  bool quiet() {
    const bool are_complete = std::ranges::all_of(directories_, [&](const auto& directory) {
      if (!directory) return false;
      const DirectoryCounts counts = directory->server.state().counts();
      return !counts.rebuilding && counts.retired_copies == 0 && counts.nodes_alive == nodes.size();
    });
    return are_complete && std::ranges::all_of(nodes, [](const auto& node) {
             return node.second->client.caught_up() && node.second->open.empty();
           });
  }
  // As nodes do once all has been well for a while.
  bool all_ask_the_first() const {
    return std::ranges::all_of(
        nodes, [](const auto& node) { return node.second->client.replicas().front().is_asked; });
  }

  // Who truly holds `id`.
  std::map<NodeId, Location> holders(const ObjectId& id, uint32_t origin) const {
    std::map<NodeId, Location> result;
    for (const auto& [node_id, node] : nodes) {
      const auto own = node->held.find(id);
      if (own == node->held.end() || own->second.shape.origin != origin) continue;
      result[node_id] = {node->ref, own->second.copy};
    }
    return result;
  }
  bool anybody_holds(const ObjectId& id) const {
    return std::ranges::any_of(nodes,
                               [&](const auto& node) { return node.second->held.contains(id); });
  }

  FakeNetwork network;
  uint32_t ids;
  uint64_t now_ns = 0;
  std::map<NodeId, std::unique_ptr<FakeNode>> nodes;

 private:
  struct DirectoryProcess {
    DirectoryProcess(FakeNetwork& network, const std::string& name, uint64_t seed, uint64_t epoch,
                     uint64_t now_ns)
        : endpoint(network, name), server(endpoint, {}, seed, epoch, now_ns) {
      endpoint.set_handler(server);
    }
    FakeEndpoint endpoint;
    DirectoryServer server;
  };

  std::mt19937_64 random_;
  uint64_t epoch_ = 0;
  std::map<NodeId, uint64_t> incarnations_;
  std::vector<std::optional<DirectoryProcess>> directories_;
};

}  // namespace obj::directory
