// SPDX-License-Identifier: Apache-2.0
// node/scope/lifetime_index.hh -- this node's copies that have a scope or a TTL, in memory or in
// storage, and which of them must be freed. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "base/version_clock.hh"
#include "node/base/saved_clock.hh"
#include "node/scope/scope_table.hh"
#include "node/storage/storage.hh"
#include "store/store_listener.hh"

namespace obj {

// It listens to the store and to storage, and keeps the counts of copies in ScopeUses.
//
// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
// Limits:   about 110 bytes for each copy, and 80 more with a TTL. Trees grow without a stall.
class LifetimeIndex : public StoreListener, public RecordListener {
 public:
  struct Due {
    ObjectId id;
    Version version;
    uint64_t bytes;
    bool has_expired;  // otherwise its scope has ended
    bool is_late_put;  // the end does not name it, so other nodes may keep their copies
  };

  // `timer` is set when a copy becomes due.
  LifetimeIndex(const VersionClock& clock, SavedClock& saved, ScopeUses& uses, ScopeTable& table,
                Timer& timer);

  // Call it now and then, so that it knows when the version clock has jumped. A node
  // that is alone needs the clock in its journal only for TTLs.
  void read_clock() { by_expiry_.empty() ? saved_.read(clock_) : saved_.save(clock_); }
  // The copies that the end concerns become due. The table judges those that arrive later.
  void on_end(const ScopeTable::Ending& ending);
  // So do the readers' copies of scopes without a record. The node may have pulled them while it
  // had no leader, and is not owed the end of a scope that it never knew.
  void on_leader();
  // Forgets the next copy that is due, and the caller deletes it. It returns nothing if no copy is
  // due.
  std::optional<Due> take_due(uint64_t now_ns);

  // Copies of ended scopes may be left.
  bool is_freeing() const { return !cutoffs_.empty() || !late_.empty(); }
  uint64_t next_deadline_ns() const;
  size_t size() const { return copies_.size(); }

  void on_sealed(const Placement& placement) override;
  void on_role_changed(const Placement& placement) override { on_sealed(placement); }
  void on_gone(const Placement& placement, Departure why) override;
  void on_withheld_removed(ObjectRef ref) override;

  void on_recorded(const SpilledObject& object) override;
  void on_forgotten(const SpilledObject& object) override;

 private:
  struct Key {
    ScopeId scope;
    Version version;
    ObjectId id;

    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Copy {
    bool is_primary() const { return is_in_storage || role == CopyRole::kPrimary; }

    uint64_t bytes = 0;
    uint64_t expires_ns = kForeverNs;
    std::optional<CopyRole> role{};  // nothing: it is not in memory
    bool is_in_storage = false;
  };
  using Copies = std::map<Key, Copy>;

  template <class Object>
  Copies::iterator find_or_add(const Object& object, ScopeTable::Arrival arrival);
  template <class Object>
  Copies::iterator find(const Object& object);
  void update(Copies::iterator entry, std::optional<CopyRole> role, bool is_in_storage);
  Due take(Copies::iterator entry, bool has_expired, bool is_late_put = false);

  const VersionClock& clock_;
  SavedClock& saved_;
  ScopeUses& uses_;
  ScopeTable& table_;
  Timer& timer_;

  Copies copies_;
  std::map<uint32_t, Key> withheld_;  // by slot: those that are withheld in memory
  std::set<std::pair<uint64_t, Key>> by_expiry_;
  std::map<ScopeId, Version> cutoffs_;     // of the scopes that are being freed
  std::deque<std::pair<Key, bool>> late_;  // due without a cutoff, and Due::is_late_put
};

}  // namespace obj
