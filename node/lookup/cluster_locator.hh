// SPDX-License-Identifier: Apache-2.0
// node/lookup/cluster_locator.hh -- the Locator of a node in a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/holder_queries.hh"
#include "node/lookup/locator.hh"

namespace obj {

// It calls an object absent only if the directory has said so after the get began, and the holder
// of the get's ticket does not have it either.
//
// Lifetime: all of `parts` must outlive it.  Threads: the reactor thread.
class ClusterLocator : public Locator {
 public:
  // `on_held`: the holder of a ticket has named its copy.
  ClusterLocator(const HolderQueries::Parts& parts, UseNotices& uses,
                 std::function<void(const ObjectId&, const directory::Located&)> on_held);

  HolderQueries& holders() { return holders_; }
  // A subscription shows no copies of the object.
  void on_no_copies(const ObjectId& id);

  uint64_t follow(const ObjectId& id, GetHints hints, uint64_t deadline_ns,
                  uint64_t now_ns) override;
  uint64_t look_up(std::span<const ObjectId> ids, uint64_t batch, Found found) override;
  void cancel_lookup(uint64_t number) override { directory_.cancel_batch(number); }

 private:
  void confirm(const ObjectId& id, uint64_t deadline_ns);
  void on_confirmed(const ObjectId& id, uint64_t last_get,
                    const Result<directory::Located>& located);
  void tell_if_nowhere(const ObjectId& id);
  void tell_nowhere(const ObjectId& id, uint64_t last_get);
  void note_use(const ObjectId& id, const directory::Answer& answer, uint64_t batch);
  session::Presence presence_of(const ObjectId& id, const directory::Answer& answer) const;

  const uint32_t self_;
  CallListener& gets_;
  directory::DirectoryClient& directory_;
  DirectoryQueries& queries_;
  VersionFloors& floors_;
  UseNotices& uses_;
  HolderQueries holders_;
  // The ids that confirm() has in flight. A value above 0 is the deadline of the gets that began
  // since, which need another lookup.
  FlatMap<ObjectId, uint64_t, SeededIdHash> confirming_{16, SeededIdHash::random()};
  std::vector<session::VersionedPresence> found_;  // scratch
};

}  // namespace obj
