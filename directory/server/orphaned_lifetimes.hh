// SPDX-License-Identifier: Apache-2.0
// directory/server/orphaned_lifetimes.hh -- deletes the records that lost nodes have left on shared
// storage, when their scope has ended or their TTL is over.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "base/age_clock.hh"
#include "directory/server/scope_coordinator.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"

namespace obj::directory {

// A live writer frees its own records. This class walks over those of the lost writers once a
// second, and tells the coordinator what they hold of each scope.
//
// Lifetime: `state` must outlive it.
// Threads:  the reactor thread.
// Limits:   about 100 bytes for each shared record that has a scope or a TTL.
class OrphanedLifetimes : private ObjectObserver {
 public:
  explicit OrphanedLifetimes(DirectoryState& state);

  void step(uint64_t now_ns, ScopeCoordinator& scopes);
  uint64_t next_deadline_ns() const { return records_.empty() ? kForeverNs : walk_at_ns_; }

 private:
  // Of one step, in which a delete counts as 16 records: about a millisecond.
  static constexpr uint32_t kWorkMax = 16'384;
  static constexpr uint64_t kWalkEveryNs = 1'000'000'000;

  using Key = std::pair<NodeId, ObjectId>;  // the writer first
  struct Record {
    Version version;
    ScopeId scope;
    uint64_t ttl_ms;
    uint64_t bytes;
  };

  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  bool is_due(const Record& record, const ScopeCoordinator& scopes) const;
  void count(const Record& record);

  DirectoryState& state_;
  AgeClock ages_;
  std::map<Key, Record> records_;
  Key cursor_{};
  std::map<ScopeId, ScopeUse> uses_;  // of the walk so far
  uint64_t walk_at_ns_ = 0;
};

}  // namespace obj::directory
