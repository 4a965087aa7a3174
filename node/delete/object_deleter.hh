// SPDX-License-Identifier: Apache-2.0
// node/delete/object_deleter.hh -- deletes objects, for clients and on the directory's orders.
#pragma once

#include <functional>
#include <utility>

#include "node/base/service_context.hh"
#include "node/delete/local_tombstones.hh"
#include "node/get/get_service.hh"

namespace obj {

// Threads: the reactor thread.
class ObjectDeleter : public DeleteListener {
 public:
  ObjectDeleter(ServiceContext& context, GetService& gets) : context_(context), gets_(gets) {}

  // The id is free when this returns. The memory comes back when the last view is released.
  void delete_here(const ObjectId& id, Scope scope) override;
  void delete_up_to(const directory::Tombstone& tombstone) override;
  void delete_older(const directory::PutName& put) override;

  // Frees the id for a replacing put, and returns what had it.
  directory::deletes::OwnCopy make_way(const ObjectId& id);
  directory::deletes::OwnCopy own_copy(const ObjectId& id) const;
  // For a node alone: calls `done`, perhaps at once, when no record that the tombstone covers can
  // return. `was_in_memory`: this node has removed the object from there.
  void secure(const directory::Tombstone& tombstone, bool was_in_memory, const DoneCallback& done);

  // Answers when the delete is final: see docs/internals/deletes.md.
  void delete_everywhere(RequestId request, const ObjectId& id, const Access& access = {});

  // Hears of each id after its copy here was deleted.
  void set_observer(std::function<void(const ObjectId&)> observer) {
    observer_ = std::move(observer);
  }

  LocalTombstones& tombstones() { return tombstones_; }
  const LocalTombstones& tombstones() const { return tombstones_; }

 private:
  DoneCallback answer_of_leader(RequestId request, const ObjectId& id, const Access& access);
  void remove_copy(const ObjectId& id, Scope scope, bool is_replaced);
  void remove(const ObjectId& id, const LocalPut& put);
  void remove_up_to(const directory::Tombstone& tombstone, bool is_replaced);

  ServiceContext& context_;
  GetService& gets_;
  LocalTombstones tombstones_{context_.timers};
  std::function<void(const ObjectId&)> observer_;
};

}  // namespace obj
