// SPDX-License-Identifier: Apache-2.0
// node/get/call_loader.hh -- finds the objects of calls, brings them into memory and holds
// them.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "fabric/pull/want.hh"
#include "node/base/node_parts.hh"
#include "node/get/call.hh"

namespace obj {

// The only class that changes the state of a member. It neither answers nor ends a call: it lists
// the calls that have changed, and GetService decides what follows.
//
// Threads: the reactor thread.
class CallLoader final : public WantListener {
 public:
  explicit CallLoader(NodeParts& parts)
      : parts_(parts), capacity_bytes_(parts.store.ledger().capacity_bytes) {}

  // Looks for the members of a new call on this node.
  void add(Call& call);
  // Asks the cluster for the missing members whose wants are not linked.
  void request_missing(Call& call);
  // Starts or stops restores, pulls and holds, as `call.may_load` says.
  void follow_admission(Call& call);
  // Keeps the members that are in memory there.
  void hold_all(Call& call);
  // The cluster stops looking for the members.
  void drop_wants(Call& call);
  void release_holds(Call& call);

  // The members of a call are claimed at their holders if they do not arrive in time: see
  // "Read claims" in docs/internals/reads.md.
  void start_claim_timer(Call& call);
  void claim_overdue();
  uint64_t next_deadline_ns() const {
    return claims_.empty() ? kForeverNs : claims_.begin()->claim_at_ns;
  }

  // Looks for the members that the cluster has seen arrive, and on_sealed() has not.
  void find_arrivals(Call& call);
  // Looks for the member on this node again.
  void look_again(CallMember& member);
  void on_sealed(CallMember& member, const Placement& placement);
  // The member is this withdrawn object for as long as its call is loading.
  void hold_replaced(CallMember& member, const Placement& placement);
  void fail(CallMember& member, session::Outcome outcome, const std::string& why);

  // WantListener.
  void on_located(Want& want, uint64_t extent_bytes) override;
  void on_arrived(Want& want) override;
  void on_failed(Want& want, const PullFailure& failure) override;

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
  void note_change(Call& call) {
    if (!std::exchange(call.is_changed, true)) changed_.push_back(&call);
  }
  // The call is about to be destroyed.
  void forget(Call& call);

 private:
  using State = CallMember::State;

  void set_state(CallMember& member, State state, uint64_t arena_bytes);
  void find_here(CallMember& member);
  void load(CallMember& member);
  void release_hold(CallMember& member);

  NodeParts& parts_;
  const uint64_t capacity_bytes_;  // of the arena
  CallOrder<&Call::claim_hook, &Call::claim_at_ns>::Set claims_;
  std::vector<Call*> changed_;  // null: forgotten
  size_t next_changed_ = 0;
};

}  // namespace obj
