// SPDX-License-Identifier: Apache-2.0
// tests/node/idle_cluster.hh -- a node's real cluster classes, which reach no directory and whose
// timers run only in run(). Objects are located, arrive and fail when the test says so.
#pragma once

#include <cstdint>

#include "node/get/get_service.hh"
#include "node/scope/lifetimes.hh"
#include "node/wiring/remote_objects.hh"
#include "tests/directory/fake_network.hh"
#include "tests/sim/fake_reads.hh"

namespace obj {

class IdleCluster {
 public:
  // REQUIRES: a Dispatcher has been built from `node`.
  IdleCluster(NodeParts& node, uint64_t now_ns)
      : parts_(node.store, node.admission, node.answers, node.arena, timers_, node.workers),
        lifetimes_(with_services_of(node)),
        objects_(parts_, to_directory_, to_nodes_, options(), now_ns) {
    to_directory_.set_handler(objects_.directory_handler());
    to_nodes_.set_handler(objects_.node_handler());
    reads_.attach(objects_.read_completions(), objects_.held, node.arena);
    objects_.attach(reads_);
    node.self = kSelf;
    node.cluster = parts_.cluster = &objects_;
  }

  RemoteObjects& objects() { return objects_; }
  // Starts the pulls that are due, and ends the requests to the directory that have timed out.
  void run(uint64_t now_ns) {
    objects_.step(now_ns);
    timers_.run(now_ns);
    objects_.flush();
  }

  // `bytes` 0: no node has it.
  void locate(const ObjectId& id, uint64_t bytes, uint64_t now_ns) {
    const ObjectRecord record{
        .shape = ObjectShape{.data_bytes = bytes, .transfer_bytes = bytes, .extent_bytes = bytes},
        .sources = {{.node = {5, 1}, .ready_bytes = bytes}}};
    manager().on_located(id, record, now_ns);
    parts_.gets->on_located_batch(now_ns);
  }
  // The store has sealed the object. The calls have not heard of that in any other way.
  void arrive(const ObjectId& id) { manager().on_local(id); }
  void fail(const ObjectId& id, ErrorCode code = ErrorCode::kDisconnected) {
    while (is_wanted(id)) {
      Want& failed = *manager().find_wanted(id)->wants;
      manager().drop(failed);
      parts_.gets->wants().on_failed(failed, {.error = {code}, .object = id});
    }
  }

  // Null: the object is not wanted.
  const Want* wants_of(const ObjectId& id) const {
    const WantedObject* const object = objects_.driver.pulls().find_wanted(id);
    return object != nullptr ? object->wants : nullptr;
  }
  bool is_wanted(const ObjectId& id) const { return wants_of(id) != nullptr; }
  bool is_pulling(const ObjectId& id) const {
    return is_wanted(id) && objects_.driver.pulls().find_wanted(id)->active_class().has_value();
  }
  bool is_claimed(const ObjectId& id) { return objects_.driver.claims().is_claimed(id); }

 private:
  static constexpr SourceNode kSelf{1, 1};

  static RemoteOptions options() {
    RemoteOptions result;
    result.seed = 1;
    result.allows_stale_reads = true;  // no leader gives it a lease
    result.directory.addresses = {"directory:1"};
    result.directory.node.node = kSelf;
    result.directory.node.address = "node:1";
    return result;
  }
  NodeParts& with_services_of(const NodeParts& node) {
    parts_.self = kSelf;
    parts_.own_lease.attach(parts_.store.control_header().lease, [] { return 0; });
    parts_.gets = node.gets;
    parts_.prefetcher = node.prefetcher;
    parts_.deleter = node.deleter;
    parts_.tombstones = node.tombstones;
    parts_.writes = node.writes;
    parts_.lifetimes = &lifetimes_;
    return parts_;
  }
  PullManager& manager() { return objects_.driver.manager(); }

  TimerQueue timers_;
  NodeParts parts_;  // as the node's own, but with those timers
  directory::FakeNetwork network_{1};
  directory::FakeEndpoint to_directory_{network_, "node:1/directory"};
  directory::FakeEndpoint to_nodes_{network_, "node:1"};
  sim::FakeFabric fabric_{1};
  sim::FakeReads reads_{fabric_, kSelf};
  Lifetimes lifetimes_;
  RemoteObjects objects_;
};

}  // namespace obj
