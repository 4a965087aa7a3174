// SPDX-License-Identifier: Apache-2.0
// node/lookup/locator.hh -- seam: how the services find objects of other nodes without pulling
// them. All calls are made on the reactor thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>

#include "base/get_hints.hh"
#include "base/object_id.hh"
#include "client/session/layout.hh"

namespace obj {

// Names a client's batch among those of all sessions. 0: its call has one object.
constexpr uint64_t batch_of(uint32_t session, uint32_t number) {
  constexpr unsigned kNumberBits = 32;
  return number == 0 ? 0 : uint64_t{session} << kNumberBits | number;
}

class Locator {
 public:
  static constexpr size_t kIdsMax = 128;
  // One entry for each id, in order. Place::kUnknown: the directory is rebuilding, or the holder is
  // silent.
  using Found = std::function<void(std::span<const session::VersionedPresence>)>;

  virtual ~Locator() = default;

  // A get is about to request the object from ClusterClient. The holder of its ticket is asked in
  // place of the directory, and CallListener::on_nowhere() follows if no node has the object.
  // Returns the number of the get. Later gets have higher numbers.
  virtual uint64_t follow(const ObjectId& id, GetHints hints, uint64_t deadline_ns,
                          uint64_t now_ns) = 0;

  // Asks the directory about 1 to kIdsMax ids in one message, and returns a number above 0 for
  // cancel_lookup(). It has no deadline. `found` is called at most once, and must not call Locator.
  // The holders count the objects as used, in the `batch` of batch_of().
  virtual uint64_t look_up(std::span<const ObjectId> ids, uint64_t batch, Found found) = 0;
  virtual void cancel_lookup(uint64_t number) = 0;
};

}  // namespace obj
