// SPDX-License-Identifier: Apache-2.0
// node/base/cluster_parts.hh -- the parts of a node that the cluster's classes work on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "fabric/source_node.hh"
#include "node/base/cluster_client.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/journal.hh"
#include "node/delete/local_tombstones.hh"
#include "node/put/local_puts.hh"
#include "node/scope/ended_scopes.hh"
#include "node/serve/read_leases.hh"
#include "node/storage/cold_storage.hh"
#include "store/file/fallback_file.hh"
#include "store/object_store.hh"
#include "store/room/admission.hh"

namespace obj {

// A record that another node wrote to shared storage, while this node reads ranges of it.
struct ForeignRecord {
  SpilledObject record;
  uint32_t readers = 0;
};
using ForeignRecords = std::map<ObjectId, ForeignRecord>;

// All must outlive the classes that are built from them.
struct ClusterParts {
  SourceNode self;
  ObjectStore& store;
  Admission& admission;
  DaemonPins& pins;
  ReadLeases& leases;  // that other nodes are given
  std::span<std::byte> arena;
  TimerQueue& timers;
  Workers& workers;
  ClusterListeners listeners;
  ColdStorage* storage;  // null: there is none
  Journal* journal;      // null: there is none
  LocalTombstones& tombstones;
  StagedPuts& staged;
  const LocalPuts& puts;
  const VersionClock& machine_clock;       // as the node started, before it observed anything
  const FallbackFile* fallback = nullptr;  // the same
  EndedScopes* scopes = nullptr;           // null only without a cluster
  const ForeignRecords* foreign_records = nullptr;  // only for this node's own readers

  bool is_foreign(const ObjectId& id) const {
    return foreign_records != nullptr && foreign_records->contains(id);
  }
  // In memory or in storage: see docs/internals/leader.md.
  bool is_withheld(const ObjectId& id) const { return puts.withheld(id).has_value(); }
  uint64_t withheld_count() const { return puts.withheld_count(); }
  // A whole copy of that put in the arena or the fallback file, which may be staged.
  std::optional<Placement> find_in_memory(const ObjectId& id, uint64_t origin) const {
    const auto sight = store.look_up(id);
    if (sight && sight->sealed && puts.origin_of(sight->placement) == origin)
      return sight->placement;
    for (const Placement& each : staged.of(id)) {
      if (each.origin == origin) return each;
    }
    return std::nullopt;
  }
  // The foreign record of the object, or else this node's record in storage, or null.
  const SpilledObject* find_record(const ObjectId& id) const {
    if (is_foreign(id)) return &foreign_records->at(id).record;
    return storage != nullptr ? storage->find(id) : nullptr;
  }
};

}  // namespace obj
