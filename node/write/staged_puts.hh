// SPDX-License-Identifier: Apache-2.0
// node/write/staged_puts.hh -- the complete copies of puts that no reader may see yet. Each ends by
// being published or dropped. See docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/done_callback.hh"
#include "directory/write_messages.hh"
#include "store/object_store.hh"

namespace obj {

struct NodeParts;

// It is a member of NodeParts.  Threads: the reactor thread.
class StagedPuts {
 public:
  using PutName = directory::PutName;

  explicit StagedPuts(NodeParts& parts) : parts_(parts) {}

  // Takes a filled object over as that put. REQUIRES: StagedObjects::find(), and !find() of the
  // put.
  Placement add(ObjectRef ref, Version version, uint32_t origin);
  // Returns null if the put is not staged.
  [[nodiscard]] const Placement* find(const PutName& put) const;
  [[nodiscard]] std::vector<Placement> of(const ObjectId& id) const;
  [[nodiscard]] std::vector<PutName> all() const;
  [[nodiscard]] size_t size() const { return entries_.size(); }

  // Writes its record. `done` is called once, perhaps at once, unless the put ends first.
  // REQUIRES: it is staged, and the node has storage.
  void store(const PutName& put, DoneCallback done);

  // Atomically replaces the put that has the id. It returns nothing if the put is not staged, or if
  // it was dropped because the index has no room.
  std::optional<Placement> publish(const PutName& put);
  // Does nothing if the put is not staged.
  void drop(const PutName& put);
  // The same, but its memory is the caller's again, who must add() it or drop it from the store.
  void take_back(const PutName& put);

 private:
  struct Entry {
    Placement object;
    bool is_writing = false;
    std::vector<DoneCallback> waiters{};
  };

  [[nodiscard]] bool has_record(const PutName& put) const;
  std::optional<Placement> extract(const PutName& put);
  void remove_record(const Placement& staged);

  NodeParts& parts_;
  std::map<PutName, Entry> entries_;
};

}  // namespace obj
