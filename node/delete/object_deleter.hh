// SPDX-License-Identifier: Apache-2.0
// node/delete/object_deleter.hh -- deletes objects, for clients and on the directory's orders.
#pragma once

#include <cstdint>

#include "node/base/local_tombstones.hh"
#include "node/base/node_parts.hh"

namespace obj {

// Threads: the reactor thread.
class ObjectDeleter {
 public:
  enum class Scope : uint8_t { kMemoryAndStorage, kStorageOnly, kMemoryOnly };

  explicit ObjectDeleter(NodeParts& parts) : parts_(parts) {}

  // The id is free when this returns. The memory comes back when the last view is released.
  void delete_here(const ObjectId& id, Scope scope);
  // Deletes what the tombstone covers here: in memory, in storage, or on its way.
  void delete_up_to(const directory::Tombstone& tombstone);
  // The same for the puts that this one has replaced. Gets that wait go on with the new one.
  void delete_older(const directory::PutName& put);

  // Frees the id for a replacing put, and returns the put that had the id.
  directory::deletes::OwnCopy make_way(const ObjectId& id);
  directory::deletes::OwnCopy own_copy(const ObjectId& id) const;
  // For a node alone: calls `done`, perhaps at once, when no record that the tombstone covers can
  // return. `was_in_memory`: this node has removed the object from there.
  void secure(const directory::Tombstone& tombstone, bool was_in_memory, const DoneCallback& done);

  // Answers when the delete is final: see docs/internals/deletes.md.
  void delete_everywhere(RequestId request, const ObjectId& id, const Access& access = {});

  LocalTombstones& tombstones() { return tombstones_; }
  const LocalTombstones& tombstones() const { return tombstones_; }

 private:
  DoneCallback answer_of_leader(RequestId request, const ObjectId& id, const Access& access);
  void remove_copy(const ObjectId& id, Scope scope, bool is_replaced);
  void remove(const ObjectId& id, const LocalPut& put);
  void remove_up_to(const directory::Tombstone& tombstone, bool is_replaced);

  NodeParts& parts_;
  LocalTombstones tombstones_{parts_.timers};
};

}  // namespace obj
