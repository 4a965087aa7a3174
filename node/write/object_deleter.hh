// SPDX-License-Identifier: Apache-2.0
// node/write/object_deleter.hh -- deletes objects, for clients and on the directory's orders.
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
  // Deletes what the tombstone covers here: in memory, in storage, or on its way. If it is
  // replaced, the gets that wait go on with the new put.
  void delete_up_to(const directory::Tombstone& tombstone, bool is_replaced = false);
  void delete_older(const directory::PutName& put) {
    delete_up_to(directory::Tombstone::of_older(put), true);
  }
  // Frees the id for a staged put.
  void make_way(const ObjectId& id) { remove_copy(id, Scope::kMemoryAndStorage, true); }
  // Carries out a delete with that version. It takes an object that a client is still filling too.
  void delete_all(const directory::PutName& write);
  // Calls `done`, perhaps at once, when no record that the tombstone covers can
  // return. `was_in_memory`: this node has removed the object from there.
  void secure(const directory::Tombstone& tombstone, bool was_in_memory, const DoneCallback& done);

  // For a node that is alone. It answers when the delete is final.
  void delete_alone(RequestId request, const ObjectId& id);

  LocalTombstones& tombstones() { return tombstones_; }
  const LocalTombstones& tombstones() const { return tombstones_; }

 private:
  void remove_copy(const ObjectId& id, Scope scope, bool is_replaced);
  void remove(const ObjectId& id, const LocalPut& put);

  NodeParts& parts_;
  LocalTombstones tombstones_{parts_.timers};
};

}  // namespace obj
