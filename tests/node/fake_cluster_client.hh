// SPDX-License-Identifier: Apache-2.0
// tests/node/fake_cluster_client.hh -- a cluster that records what is wanted. Objects are located,
// arrive and fail when the test says so; nothing is ever read.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "fabric/pull/pull_manager.hh"
#include "node/base/cluster_client.hh"

namespace obj {

class FakeClusterClient : public ClusterClient {
 public:
  explicit FakeClusterClient(CallListener& calls) : calls_(calls), manager_({}, calls.wants(), 1) {}

  // `bytes` 0: no node has it.
  void locate(const ObjectId& id, uint64_t bytes, uint64_t now_ns) {
    const ObjectRecord record{
        .shape = ObjectShape{.data_bytes = bytes, .transfer_bytes = bytes, .extent_bytes = bytes},
        .sources = {{.node = {5, 1}, .ready_bytes = bytes}}};
    manager_.on_located(id, record, now_ns);
    calls_.on_located_batch(now_ns);
  }
  // The store has sealed the object. The calls have not heard of that in any other way.
  void arrive(const ObjectId& id) { manager_.on_local(id); }
  void fail(const ObjectId& id, ErrorCode code = ErrorCode::kDisconnected) {
    while (const WantedObject* const object = manager_.find_wanted(id)) {
      Want& failed = *object->wants;
      manager_.drop(failed);
      calls_.wants().on_failed(failed, {.error = {code}, .object = id});
    }
  }
  bool is_wanted(const ObjectId& id) const { return manager_.find_wanted(id) != nullptr; }
  // REQUIRES: it is wanted.
  const Want* wants_of(const ObjectId& id) const { return manager_.find_wanted(id)->wants; }
  bool is_pulling(const ObjectId& id) const {
    return is_wanted(id) && manager_.find_wanted(id)->active_class().has_value();
  }

  Result<uint64_t> want(Want& want, const ObjectId& id, uint64_t now_ns) override {
    if (is_full) return std::unexpected(Error{ErrorCode::kLimit});
    requested.push_back(id);
    return manager_.want(want, id, now_ns);
  }
  void before_removal(const ObjectId& /*id*/, bool /*is_replaced*/) override {}
  DaemonPins& pins() override { return pins_; }
  void set_pulling(Want& want, bool is_pulling) override { manager_.set_pulling(want, is_pulling); }
  void drop(Want& want) override {
    const WantedObject& object = *want.object;
    manager_.drop(want);
    if (object.wants == nullptr) abandoned.push_back(object.id);
  }
  bool claim_copy(const Want& want, uint64_t /*now_ns*/) override {
    if (single_reads.contains(want.object->id)) return false;
    if (want.object->located_bytes > 0) claimed.insert(want.object->id);
    return true;
  }
  void on_replica_fetched(const ObjectId& id, session::Outcome outcome) override {
    replicas.emplace_back(id, outcome);
  }
  std::string explain_loss(const ObjectId&) const override { return ""; }
  void claim(const PutClaim&, uint64_t, uint64_t, ClaimCallback) override {}
  void when_visible(std::function<void()>) override {}
  Result<void> end_replace(const directory::deletes::ReplaceEnded&, uint64_t,
                           DoneCallback) override {
    return {};
  }
  Availability availability(const ObjectId&) override { return where; }
  Result<void> remove(const ObjectId&, Version, const directory::deletes::OwnCopy&, uint64_t,
                      DoneCallback) override {
    return {};
  }
  Result<void> push(const ObjectId&, uint32_t, uint64_t, DoneCallback) override { return {}; }

  Availability where = Availability::kNowhere;
  bool is_full = false;  // it refuses wants
  std::set<ObjectId> single_reads;
  std::vector<ObjectId> requested;  // one entry for each want
  std::vector<ObjectId> abandoned;  // their last wants were dropped
  std::set<ObjectId> claimed;
  std::vector<std::pair<ObjectId, session::Outcome>> replicas;

 private:
  CallListener& calls_;
  DaemonPins pins_;
  PullManager manager_;
};

}  // namespace obj
