// SPDX-License-Identifier: Apache-2.0
// tests/sim/sim_calls.hh -- the calls of a simulated node. The real CallAdmission and PullManager
// decide; this class does on the fake store what GetService and CallLoader do on the real one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "fabric/pull/pull_manager.hh"
#include "node/get/call_admission.hh"
#include "tests/sim/event_queue.hh"
#include "tests/sim/sim_store.hh"
#include "tests/sim/violation.hh"

namespace obj::sim {

using RequestNumber = uint32_t;

// A get is one call. A wait or a prefetch is one call for each object.
//
// Lifetime: the constructor's arguments must outlive it.
class SimCalls final : private CallRoom, private WantListener {
 public:
  struct Outcome {
    std::vector<ObjectId> ids;
    PullClass pull_class = PullClass::kGet;
    uint64_t started_ns = 0;
    uint64_t ended_ns = 0;  // 0: not yet
    size_t open_calls = 0;
    std::optional<PullFailure> failure{};  // the first
  };
  struct Results {
    std::map<RequestNumber, Outcome> outcomes;
    uint64_t done = 0;
    uint64_t failed = 0;
  };

  SimCalls(const PullOptions& options, uint64_t seed, SimStore& store, const EventQueue& clock,
           Results& results, Violation& violation)
      : store_(store),
        clock_(clock),
        results_(results),
        violation_(violation),
        manager_(options, *this, seed),
        admission_(*this) {}

  PullManager& manager() { return manager_; }
  RequestNumber request(PullClass pull_class, const std::vector<ObjectId>& ids);
  // One that has ended: no effect.
  void cancel(RequestNumber number);
  // After PullManager::on_local().
  void on_sealed(const ObjectId& id);

  // Ends and admits calls. `waiting_pulls`: how many wait for memory.
  void advance(size_t waiting_pulls);
  bool has_changed() const { return has_changed_; }
  uint64_t next_deadline_ns() const;

 private:
  void add(RequestNumber number, PullClass pull_class, const std::vector<ObjectId>& ids);
  void find(CallMember& member);
  void set_state(CallMember& member, CallMember::State state, uint64_t bytes);
  void fail(CallMember& member, const PullFailure& failure);
  void hold(CallMember& member, bool is_held);
  bool settle(Call& call);
  void follow_admission(Call& call);
  void finish(Call& call);
  void discard(Call& call);
  void check_budget(const Call& started) const;

  // WantListener.
  void on_located(Want& want, uint64_t extent_bytes) override;
  void on_arrived(Want& /*want*/) override {}
  void on_failed(Want& want, const PullFailure& failure) override {
    fail(static_cast<CallMember&>(want), failure);
  }

  // CallRoom. The fake store has no table, reserve or storage, and its creates never wait.
  Space room() const override { return {store_.pull_limit_bytes(), UINT32_MAX}; }
  uint64_t count_views(uint64_t /*now_ns*/) override { return 0; }
  uint64_t needed_bytes(const CallMember& member) const override;
  uint64_t overflow_bytes() const override { return 0; }
  uint64_t unread_bytes() const override { return 0; }
  uint64_t room_for_copies() const override { return store_.pull_limit_bytes(); }
  uint64_t restoring_bytes_max() const override { return 0; }
  Allocations allocations() const override { return {waiting_pulls_, 0, 0, waiting_pulls_ > 0}; }
  uint64_t first_create_bytes() const override { return 0; }
  bool is_stalled() const override {
    return waiting_pulls_ > 0 && store_.reserved_by_pulls_bytes() == 0;
  }
  bool has_holds() const override;
  bool is_unresponsive(const ObjectId& /*id*/) const override { return false; }
  bool is_being_located(const ObjectId& /*id*/) const override { return false; }

  SimStore& store_;
  const EventQueue& clock_;
  Results& results_;
  Violation& violation_;
  std::list<Call> calls_;  // `session` is the number of the request
  PullManager manager_;
  CallAdmission admission_;
  size_t waiting_pulls_ = 0;
  bool has_changed_ = false;
};

}  // namespace obj::sim
