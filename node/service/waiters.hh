// SPDX-License-Identifier: Apache-2.0
// node/service/waiters.hh -- who waits for which object to be sealed here, and until when.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.hh"
#include "base/flat_map.hh"
#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"
#include "fabric/pull/bundle_id.hh"
#include "node/service/request_table.hh"
#include "store/object_ref.hh"

namespace obj {

// One request that waits.
struct Waiter {
  SessionId session;
  uint32_t tag;
  ObjectId id;
  uint64_t deadline_ns;
  std::optional<uint32_t> pin_cell;  // a get: pin there when it comes; nothing: a wait
  uint32_t turn = 0;                 // of its call, if calls take turns: node/service/call_turns.hh
  std::string owner = {};            // a pin: on whose behalf; empty: it is none
  BundleId bundle = 0;               // that pulls the object for it; 0: none
};

// Pure. Each waiter added leaves by exactly one of take_sealed(), take_held_back(), take_expired(),
// cancel(), let_go() and cancel_session().
//
// Threads: the reactor thread. Limits: the sessions' requests_max bound the number.
class Waiters {
 public:
  // REQUIRES: no waiter of this session has this tag.
  void add(const Waiter& waiter);

  // The same, but it does not leave by take_sealed(): it is not its call's turn yet.
  void hold_back(const Waiter& waiter);
  // Removes one that was held back. False: it has left already.
  bool let_go(const Waiter& waiter);
  // How many of that turn there are.
  size_t waiting_in_turn(uint32_t turn) const;

  // Removes and appends to `out` those who wait for `id`, in the order in which they came.
  void take_sealed(const ObjectId& id, std::vector<Waiter>& out);
  // The same, of those who are held back.
  void take_held_back(const ObjectId& id, std::vector<Waiter>& out);

  // Removes and appends to `out` those whose deadline is not after now_ns, earliest first.
  void take_expired(uint64_t now_ns, std::vector<Waiter>& out);

  // Removes one. Nothing if it does not wait.
  std::optional<Waiter> cancel(SessionId session, uint32_t tag);
  std::vector<Waiter> cancel_session(SessionId session);

  // Null if it does not wait. Valid until it is removed.
  const Waiter* find(SessionId session, uint32_t tag);

  uint64_t next_deadline_ns() const;
  size_t size() const { return size_; }
  size_t size(SessionId session) const { return records_.size(session); }

 private:
  struct Record;
  // Those who have something in common are a ring, in the order in which they came.
  struct Links {
    Record* next = nullptr;
    Record* previous = nullptr;
  };
  struct Record {
    Waiter waiter;
    bool is_held_back;
    Links same_id{};
    Links same_deadline{};  // as all of a multi-get have
  };
  using ById = FlatMap<ObjectId, Record*, SeededIdHash>;  // the first of each ring

  ById& ids_of(const Record& record) { return record.is_held_back ? held_back_ : by_id_; }
  static void link(Record*& first, Record& record, Links Record::* ring);
  template <class Rings>
  static void unlink(Rings& rings, const typename Rings::key_type& key, const Record& record,
                     Links Record::* ring);
  void enter(const Waiter& waiter, bool is_held_back);
  void take_all(ById& from, const ObjectId& id, std::vector<Waiter>& out);
  void erase(const Record& record);
  void leave_rings(const Record& record);

  // Every step is O(log n): one client may have 65,536 waiters on one id with one deadline.
  RequestTable<std::unique_ptr<Record>> records_;
  ById by_id_{16, SeededIdHash::random()};  // those who are not held back
  ById held_back_{16, SeededIdHash::random()};
  std::map<uint64_t, Record*> by_deadline_;       // those that have one
  std::unordered_map<uint32_t, size_t> by_turn_;  // how many
  size_t size_ = 0;
};

}  // namespace obj
