// SPDX-License-Identifier: Apache-2.0
// node/get/calls.hh -- the calls that wait for objects. CallTable keeps them, and CallLoader
// gathers their objects.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/containers/id_table.hh"
#include "base/containers/seeded_id_hash.hh"
#include "fabric/pull/want.hh"
#include "node/base/node_parts.hh"
#include "node/base/request_table.hh"
#include "node/get/call.hh"

namespace obj {

// Owns the calls, and finds them by id, request and deadline.
//
// Threads: the reactor thread.
class CallTable {
 public:
  // The caller adds the members, and then starts the call.
  Call& add(SessionId session, Call::Kind kind);
  // Enters its members, requests and deadline. REQUIRES: its members do not move afterwards.
  void start(Call& call);
  // Undoes start(), if it was started.
  void stop(Call& call);
  // REQUIRES: it is stopped.
  void erase(Call& call);
  // Moves the deadline of a started call, unless it is earlier.
  void end_by(Call& call, uint64_t deadline_ns);
  bool is_empty() const { return calls_.empty(); }
  // The oldest `count` calls of this kind, or fewer.
  std::vector<Call*> oldest(Call::Kind kind, size_t count);
  // The prefetches and left-over transfers.
  size_t unawaited() const { return unawaited_; }

  // Null: the request does not wait.
  CallMember* find(SessionId session, uint32_t tag);
  // The member's request has been answered.
  void forget_request(CallMember& member);
  // The calls in which requests of the session wait. The session is ending.
  std::vector<Call*> take_session(SessionId session);

  // Visits the members with this id, oldest first. `visit` must not start or stop calls.
  template <class Visit>
  void for_each_member(const ObjectId& id, Visit visit) {
    CallMember* const oldest = by_id_.find(id);
    if (oldest == nullptr) return;
    CallMember* member = oldest;
    do {
      visit(*member);
      member = member->next;
    } while (member != oldest);
  }

  // The call with the earliest deadline, if that is not after `now_ns`.
  Call* first_expired(uint64_t now_ns) const;
  uint64_t next_deadline_ns() const;

  size_t requests() const { return request_count_; }
  size_t requests(SessionId session) const { return requests_.size(session); }

 private:
  static constexpr size_t kSparesMax = 32;
  static constexpr size_t kSpareMembersMax = 4096;

  void link(CallMember& member);
  void unlink(CallMember& member);

  std::list<Call> calls_;
  // As new, but for the capacity of `members`. Background calls, which have one member and may last
  // long, have the second list.
  std::array<std::list<Call>, 2> spares_;
  RequestTable<CallMember*> requests_;
  IdTable<CallMember> by_id_{SeededIdHash::random()};
  std::multimap<uint64_t, Call*> by_deadline_;
  size_t request_count_ = 0;
  size_t unawaited_ = 0;
};

// Finds the objects of calls, brings them into memory and holds them.
//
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
  // That copy is sealed now, so it may move again.
  void hold_confirmed(CallMember& member);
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
  void set_claim_timer(Call& call);
  void release_hold(CallMember& member);

  NodeParts& parts_;
  const uint64_t capacity_bytes_;  // of the arena
  CallOrder<&Call::claim_hook, &Call::claim_at_ns>::Set claims_;
  std::vector<Call*> changed_;  // null: forgotten
  size_t next_changed_ = 0;
};

}  // namespace obj
