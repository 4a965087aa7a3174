// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/removals.hh -- what the leader remembers of deletes: the latest ones in
// memory, and those that members owe in the decision store. See docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/location.hh"
#include "directory/server/decisions.hh"
#include "directory/tombstone.hh"

namespace obj::directory {

// Lifetime: `decisions` must outlive it.  Threads: the reactor thread.
class Removals {
 public:
  // Some seconds of a busy cluster's deletes, in 7 MB.
  static constexpr size_t kRecentMax = 65'536;

  struct Recent {
    Tombstone tombstone;
    NodeId asker = kNoNode;
    uint64_t number = 0;
    uint64_t decided_ns = 0;
  };
  struct Debt {
    Tombstone tombstone;
    uint64_t number = 0;  // in the shared log; 0: it is a member's own, or from release 0.1
  };
  // By id, and by the put that the tombstone names, if it names one.
  using Owed = std::map<std::pair<ObjectId, Version>, Debt>;

  Removals(Decisions& decisions, uint64_t seed)
      : decisions_(decisions), removed_(0, PutHash{SeededIdHash{seed}}) {}

  // Forgets everything, and loads what the epoch has found.
  void on_epoch();

  // It hears only of puts with a TTL.
  void set_has_expired(std::function<bool(const ObjectShape&)> call) {
    has_expired_ = std::move(call);
  }

  // The copy is of a put that was removed, or has expired.
  bool covers(NodeId holder, const ObjectId& id, const ObjectShape& put) const {
    return (!removed_.empty() && is_recent(id, put)) || (!owed_.empty() && owes(holder, id, put)) ||
           (put.attributes->ttl_ms != 0 && has_expired_(put));
  }

  void remember(const Tombstone& tombstone, NodeId asker, uint64_t now_ns);
  void forget_before(uint64_t time_ns);
  const std::deque<Recent>& recent() const { return recent_; }
  uint64_t last_number() const { return last_number_; }
  // The time of the latest removal that has been dropped from recent(), or 0 if none has.
  uint64_t forgotten_ns() const { return forgotten_ns_; }

  // Returns the number of the store's change. With kNoNode, the members at cursor 0 owe it.
  uint64_t owe(NodeId member, const Tombstone& tombstone) { return store(member, tombstone, 0); }
  // Returns the same, or 0 if nothing has changed. A tombstone that has risen stays.
  uint64_t settle(NodeId member, const Tombstone& tombstone);
  void settle_all(NodeId member);
  const std::map<NodeId, Owed>& owed() const { return owed_; }
  size_t owed_count() const { return owed_count_; }
  // The member whose write-off would erase the most, or kNoNode if nobody owes anything.
  NodeId greatest_debtor() const;

  // The shared log is what kNoNode owes. A member with a cursor owes its entries from that number
  // on. The caller stores the cursors.
  void set_cursor(NodeId member, std::optional<uint64_t> cursor);
  uint64_t next_cursor() const { return last_logged_ + 1; }
  // Returns the number of the store's change, or 0 if no member has a cursor.
  uint64_t append_to_log(const Tombstone& tombstone) {
    return cursors_.empty() ? 0 : store(kNoNode, tombstone, ++last_logged_);
  }
  // Erases the entries before the lowest cursor.
  void trim_log();

 private:
  struct Record {
    NodeId member = kNoNode;
    Tombstone tombstone{};
    uint64_t number = 0;

    static auto fields(auto& m) { return std::tie(m.member, m.tombstone, m.number); }
  };
  struct PutHash {
    size_t operator()(const Tombstone& put) const {
      return of_id(put.id) ^ NumberHash()(put.version);
    }
    SeededIdHash of_id;
  };

  static ObjectId key_of(NodeId member, const Tombstone& tombstone);
  uint64_t store(NodeId member, const Tombstone& tombstone, uint64_t number);
  bool is_recent(const ObjectId& id, const ObjectShape& put) const;
  bool owes(NodeId holder, const ObjectId& id, const ObjectShape& put) const;
  void forget_oldest();

  Decisions& decisions_;
  std::function<bool(const ObjectShape&)> has_expired_;
  std::deque<Recent> recent_;
  FlatMap<Tombstone, uint32_t, PutHash> removed_;  // how often recent_ names each put
  uint64_t last_number_ = 0;
  uint64_t forgotten_ns_ = 0;
  std::map<NodeId, Owed> owed_;  // none is empty
  size_t owed_count_ = 0;
  std::map<NodeId, uint64_t> cursors_;
  uint64_t last_logged_ = 0;
  uint64_t trimmed_before_ = 0;
};

}  // namespace obj::directory
