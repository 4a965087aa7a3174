// SPDX-License-Identifier: Apache-2.0
// node/service/call_loader.hh -- finds the objects of calls, brings them into memory and holds
// them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/flat_map.hh"
#include "fabric/pull/pull_failure.hh"
#include "node/service/call.hh"
#include "node/service/prefetcher.hh"
#include "node/service/service_context.hh"

namespace obj {

// The only class that changes the state of a member. It neither answers nor ends a call: it lists
// the calls that have changed, and GetService decides what follows.
//
// Threads: the reactor thread.
class CallLoader {
 public:
  CallLoader(ServiceContext& context, Prefetcher& prefetcher)
      : context_(context),
        prefetcher_(prefetcher),
        capacity_bytes_(context.store.ledger().capacity_bytes) {}

  // Looks for the members of a new call on this node.
  void add(Call& call);
  // Asks the cluster for the missing members that are in no bundle.
  void request_missing(Call& call);
  // Starts or stops restores, pulls and holds, as `call.may_load` says.
  void follow_admission(Call& call);
  // Keeps the members that are in memory there.
  void hold_all(Call& call);
  // Transfers that are under way go on until `keep_until_ns`.
  void end_bundles(Call& call, uint64_t keep_until_ns);
  void release_holds(Call& call);

  // Looks for the member on this node again.
  void look_again(CallMember& member);
  void on_sealed(CallMember& member, const Placement& placement);
  // `arena_bytes` 0: no node has it any more.
  void on_located(CallMember& member, uint64_t arena_bytes);
  void fail(CallMember& member, session::Outcome outcome, const std::string& why);

  void on_bundle_done(BundleId bundle);
  void on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures);
  void on_bundle_split(BundleId bundle, BundleId part, std::span<const ObjectId> ids);

  // Null: that call is gone. REQUIRES: has_changed().
  Call* take_changed() {
    Call* const call = std::exchange(changed_[next_changed_++], nullptr);
    if (call != nullptr) call->is_changed = false;
    if (!has_changed()) {
      changed_.clear();
      next_changed_ = 0;
    }
    return call;
  }
  bool has_changed() const { return next_changed_ < changed_.size(); }
  // The call is about to be destroyed.
  void forget(Call& call);

 private:
  using State = CallMember::State;

  void set_state(CallMember& member, State state, uint64_t arena_bytes);
  void find_here(CallMember& member);
  void load(CallMember& member);
  void release_hold(CallMember& member);
  void note_change(Call& call) {
    if (!std::exchange(call.is_changed, true)) changed_.push_back(&call);
  }
  Call* take_call(BundleId bundle);
  bool is_worth_finishing(const Call& call);

  ServiceContext& context_;
  Prefetcher& prefetcher_;
  const uint64_t capacity_bytes_;  // of the arena
  FlatMap<BundleId, Call*> bundles_;
  std::vector<Call*> changed_;  // null: forgotten
  size_t next_changed_ = 0;
  std::vector<ObjectId> missing_ids_;  // scratch
};

}  // namespace obj
