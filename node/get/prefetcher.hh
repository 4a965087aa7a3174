// SPDX-License-Identifier: Apache-2.0
// node/get/prefetcher.hh -- brings objects into memory before their readers ask for them.
// See "Prefetches" in docs/internals/reads.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "base/object_id.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/get/get_service.hh"
#include "store/object_ref.hh"
#include "store/object_store.hh"

namespace obj {

// The ids that clients named ahead of time, and that have no call yet. A training run may name
// millions of ids at once. Each call takes memory, so the calls are made a few at a time.
//
// Threads: the reactor thread.
class PrefetchQueue {
 public:
  // Of all clients together: 64 MiB.
  static constexpr size_t kIdsMax = size_t{1} << 22;

  // Ids of one call, in their order.
  struct Slice {
    uint64_t deadline_ns;
    GetHints hints;
    std::vector<ObjectId> ids;
  };

  // False: there are too many.
  bool add(SessionId session, const ObjectId& id, uint64_t deadline_ns, GetHints hints = {}) {
    if (size_ >= kIdsMax) return false;
    std::deque<Call>& calls = sessions_[session];
    if (calls.empty() || calls.back().is_over || calls.back().hints != hints)
      calls.push_back({deadline_ns, hints});
    calls.back().ids.push_back(id);
    size_++;
    return true;
  }
  // It may have wanted them for others: `objctl prefetch` does not wait for what it names.
  void end_session(SessionId session) {
    if (sessions_.contains(session)) ended_.insert(session);
  }
  // Nobody reads what came: what is left of sessions that have ended is for nobody.
  void forget_ended() {
    for (const SessionId session : std::exchange(ended_, {})) {
      const auto found = sessions_.find(session);
      if (found == sessions_.end()) continue;
      for (const Call& call : found->second) size_ -= call.ids.size();
      sessions_.erase(found);
    }
  }
  // What this session adds from now on is of another call.
  void end_call(SessionId session) {
    const auto found = sessions_.find(session);
    if (found != sessions_.end()) found->second.back().is_over = true;
  }

  bool is_empty() const { return size_ == 0; }

  // Takes the next `count_max` or less. Sessions have turns; the calls of one come one after the
  // other. REQUIRES: it is not empty.
  Slice take(size_t count_max) {
    auto next = sessions_.upper_bound(last_session_);
    if (next == sessions_.end()) next = sessions_.begin();
    last_session_ = next->first;
    Call& call = next->second.front();
    const auto end =
        call.ids.begin() + static_cast<ptrdiff_t>(std::min(count_max, call.ids.size()));
    Slice slice{call.deadline_ns, call.hints, {call.ids.begin(), end}};
    call.ids.erase(call.ids.begin(), end);
    size_ -= slice.ids.size();
    if (call.ids.empty()) next->second.pop_front();
    if (next->second.empty()) sessions_.erase(next);
    return slice;
  }

 private:
  struct Call {
    uint64_t deadline_ns;
    GetHints hints;
    std::deque<ObjectId> ids = {};
    bool is_over = false;
  };

  std::map<SessionId, std::deque<Call>> sessions_;  // those that have any
  std::set<SessionId> ended_;                       // some may have none by now
  SessionId last_session_ = 0;                      // whose turn it was
  size_t size_ = 0;
};

// What prefetches brought, until it is read or given up.
//
// Threads: the reactor thread.  Lifetime: `store` must outlive it.
class ReadAhead : private ChangeListener {
 public:
  // For so long nobody has read any of it: a program has ended, or skips what it asked for. Long,
  // since a training run may take a minute to warm up.
  static constexpr uint64_t kUnreadTimeoutNs = 120'000'000'000;

  explicit ReadAhead(ObjectStore& store) : store_(store) { store_.listeners().add(*this); }
  ~ReadAhead() override { store_.listeners().remove(*this); }

  // A copy that is here has a reader who has yet to come. Told already: no effect.
  void add(ObjectRef copy, uint64_t now_ns);
  // Clients read without a word: finds out what they have read. REQUIRES: called at
  // next_deadline_ns(); sooner, it has no effect. True: nobody has read any of it for
  // kUnreadTimeoutNs.
  bool look(uint64_t now_ns);
  bool is_empty() const { return copies_.empty(); }
  uint64_t next_deadline_ns() const {
    return copies_.empty() ? kForeverNs : looked_at_ns_ + kLookEveryNs;
  }

 private:
  static constexpr uint64_t kLookEveryNs = 10'000'000;
  // Of one look(): the reactor has other things to do.
  static constexpr int kGivenUpMax = 4096;

  struct Copy {
    ObjectRef ref;
    uint64_t added_bytes;  // of all that were added before it, and its own
  };

  void on_gone(const Placement&, Departure) override {}
  void on_relocated(const Placement& from, const Placement& to) override;
  bool is_passed_by(const Copy& copy) const;

  ObjectStore& store_;
  std::deque<Copy> copies_;  // as they came; some may have been read, or be gone
  uint64_t added_bytes_ = 0;
  uint64_t unread_bytes_ = 0;  // when look() or add() was called last
  uint64_t read_at_ns_ = 0;    // when some of it was read, or the first came
  uint64_t looked_at_ns_ = 0;
};

// An id waits in the queue, then becomes a call of GetService, and counts as unread from the end of
// that call until a client reads it.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Prefetcher {
 public:
  Prefetcher(NodeParts& parts, GetService& gets);

  void prefetch(RequestId request, const op::Prefetch& prefetch);
  void end_session(SessionId session) { queue_.end_session(session); }

  // Another node asks this one to prefetch the object. False: the prefetch queue is full.
  bool on_push(const ObjectId& id, uint64_t now_ns);

 private:
  void step(uint64_t now_ns);
  bool has_room_for_calls() const;
  void on_ended(const Placement* copy);

  NodeParts& parts_;
  GetService& gets_;
  PrefetchQueue queue_;
  uint64_t progress_at_ns_ = 0;  // when a call last began or ended
  ReadAhead unread_;
  Timer timer_;
};

}  // namespace obj
