// SPDX-License-Identifier: Apache-2.0
// node/lookup/cluster_locator.hh -- finds objects of other nodes without pulling them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"
#include "client/session/layout.hh"
#include "node/base/node_parts.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/holder_queries.hh"

namespace obj {

// What a lookup has found for one id.
struct Whereabouts : session::VersionedPresence {
  uint32_t holder = 0;      // as in session::LookupHolders
  bool is_kept = false;     // told only of an object whose holder is silent
  bool is_cut_off = false;  // it is not kept, and this node reaches none of its holders
  bool is_absent = false;   // as in session::LookupHolders
};

// `put` is a Placement, a SpillCopy or an ObjectShape.
template <class Put>
session::Presence presence_at(session::Place place, const Put& put) {
  const bool is_suspect = may_be_manifest(put.data_bytes, put.attributes);
  return {put.data_bytes, put.metadata_bytes | (is_suspect ? session::Presence::kMayBeManifest : 0),
          place};
}

// It calls an object absent only if the directory has said so after the get began, and the holder
// of the get's ticket does not have it either.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ClusterLocator {
 public:
  static constexpr size_t kIdsMax = 128;
  // One entry for each id, in order. Place::kUnknown: the directory is rebuilding, or the holder is
  // silent.
  using Found = std::function<void(std::span<const Whereabouts>)>;

  // `on_held`: the holder of a ticket has named its copy.
  ClusterLocator(NodeParts& parts, ClusterParts& cluster,
                 std::function<void(const ObjectId&, const directory::Located&)> on_held);

  HolderQueries& holders() { return holders_; }
  // A small get is about to request the object from PullDriver. See HolderQueries::guess().
  void guess(const ObjectId& id) { holders_.guess(last_guessed_ = id); }
  // A subscription shows these copies.
  void on_copies(const ObjectId& id, const directory::Located& located);
  // A subscription shows no copies of the object.
  void on_no_copies(const ObjectId& id);

  // A get is about to request the object from PullDriver. The holder of its ticket is asked in
  // place of the directory, and GetService::on_nowhere() follows if no node has the object.
  // Returns the number of the get. Later gets have higher numbers.
  uint64_t follow(const ObjectId& id, GetHints hints, uint64_t deadline_ns, uint64_t now_ns);
  // Asks the directory about 1 to kIdsMax ids in one message, and returns a number above 0 for
  // cancel_lookup(). It has no deadline. `found` is called at most once, and must not call this
  // class. The holders count the objects as used, in the `batch` of batch_of().
  uint64_t look_up(std::span<const ObjectId> ids, uint64_t batch, bool is_for_read, bool is_use,
                   Found found);
  void cancel_lookup(uint64_t number) { directory_.cancel_batch(number); }

 private:
  void confirm(const ObjectId& id, uint64_t deadline_ns);
  void on_confirmed(const ObjectId& id, uint64_t last_get,
                    const Result<directory::Located>& located);
  void tell_if_nowhere(const ObjectId& id);
  void tell_nowhere(const ObjectId& id, uint64_t last_get);
  uint32_t note_use(const ObjectId& id, const directory::Answer& answer, uint64_t batch);
  bool is_cut_off(const directory::Answer& answer) const;
  session::Presence presence_of(const directory::Answer& answer) const;

  NodeParts& parts_;
  const uint32_t self_;
  GetService& gets_;
  directory::DirectoryClient& directory_;
  UseNotices& uses_;
  Hints& hints_;
  HintFetcher& fetcher_;
  HolderQueries holders_;
  ObjectId last_guessed_;
  // The ids that confirm() has in flight. A value above 0 is the deadline of the gets that began
  // since, which need another lookup.
  FlatMap<ObjectId, uint64_t, SeededIdHash> confirming_{16, SeededIdHash::random()};
  std::vector<Whereabouts> found_;  // scratch
};

}  // namespace obj
