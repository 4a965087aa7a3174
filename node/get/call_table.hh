// SPDX-License-Identifier: Apache-2.0
// node/get/call_table.hh -- owns the calls, and finds them by id, request and deadline. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <vector>

#include "base/containers/id_table.hh"
#include "base/containers/seeded_id_hash.hh"
#include "node/base/request_table.hh"
#include "node/get/call.hh"

namespace obj {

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

}  // namespace obj
