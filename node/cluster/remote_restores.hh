// SPDX-License-Identifier: Apache-2.0
// node/cluster/remote_restores.hh -- restores that involve another node: those that this node asks
// for, those that it is asked for, and the search for a good copy when a record is damaged.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <unordered_set>

#include "base/seeded_id_hash.hh"
#include "node/cluster/cluster_parts.hh"
#include "node/cluster/directory_queries.hh"
#include "node/cluster/locations.hh"
#include "node/cluster/pushes.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it. `now_ns` is the time of the current step.
// Threads:  the reactor thread.
class RemoteRestores : private StoreListener, private RecordRecovery {
 public:
  RemoteRestores(const ClusterParts& parts, directory::DirectoryClient& directory,
                 DirectoryQueries& queries, Pushes& pushes, const uint64_t& now_ns);
  ~RemoteRestores() override;

  // The sources of an object, and the node to ask if it is only in storage.
  ObjectRecord sources_of(const directory::Located& located) const;
  // Restores this node's own record. False: it has none.
  bool restore_here(const ObjectId& id);
  // Asks `node` to restore the object. If that is this node, it reads shared storage.
  void ask(const ObjectId& id, SourceNode node);

  // Another node wants to read the object. False: the record was damaged when it was last read.
  bool on_asked(const ObjectId& id);
  // `node` answered that its record is damaged.
  void on_refused(const ObjectId& id, SourceNode node);

 private:
  // How long such a restore waits for memory.
  static constexpr uint64_t kRestoreTimeoutNs = 30'000'000'000;
  static constexpr size_t kAskedMax = 4096;

  // StoreListener.
  void on_sealed(const Placement& placement) override;
  void on_gone(const Placement&, Departure) override {}

  // RecordRecovery.
  bool find_elsewhere(const ObjectId& id, bool only_in_memory,
                      std::function<void(bool)> done) override;
  bool on_unreadable(const ObjectId& id) override;

  void restore_shared(const ObjectId& id);

  const ClusterParts parts_;
  directory::DirectoryClient& directory_;
  DirectoryQueries& queries_;
  Pushes& pushes_;
  const uint64_t& now_ns_;
  // Being restored for other nodes. Some of these restores may have failed.
  std::unordered_set<ObjectId, SeededIdHash> asked_{16, SeededIdHash::random()};
};

}  // namespace obj
