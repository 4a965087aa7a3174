// SPDX-License-Identifier: Apache-2.0
#include "node/write/object_deleter.hh"

#include "node/write/write_link.hh"
#include "node/get/get_service.hh"
#include "node/get/pull_driver.hh"
#include "node/write/writes.hh"
#include "node/serve/replaced_copies.hh"

namespace obj {

void ObjectDeleter::delete_here(const ObjectId& id, Scope scope) { remove_copy(id, scope, false); }

void ObjectDeleter::remove_copy(const ObjectId& id, Scope scope, bool is_replaced) {
  if (scope != Scope::kStorageOnly) {
    const auto info = parts_.storage != nullptr ? parts_.store.look_up(id) : std::nullopt;
    if (info && info->is_being_spilled) tombstones_.note_removal(id);
    if (parts_.cluster != nullptr) {
      // Other nodes may finish reading a copy that is replaced.
      ReplacedCopies& replaced = parts_.cluster->replaced;
      is_replaced ? replaced.keep(id) : replaced.drop(id);
    }
  }
  if (scope == Scope::kMemoryOnly) {
    parts_.store.withdraw(id);
  } else {
    // The withdrawal takes the record of the copy in memory along.
    tombstones_.as_delete([&] {
      if (scope == Scope::kMemoryAndStorage) parts_.store.withdraw(id);
      if (parts_.storage != nullptr) parts_.storage->remove(id);
    });
  }
  parts_.gets->on_deleted(id, is_replaced);
  parts_.admission.wake();
}

// A client's object has no version before it is sealed, and will get a later one.
void ObjectDeleter::delete_up_to(const directory::Tombstone& tombstone, bool is_replaced) {
  bool is_in_memory = false;
  bool is_in_storage = false;
  for (const LocalPut& put : parts_.puts.list(tombstone.id)) {
    const bool is_filling = put.hidden == LocalPut::Hidden::kFilling;
    if ((is_filling && put.version == 0) || !tombstone.covers(put.version, put.origin)) continue;
    if (put.hidden == LocalPut::Hidden::kNo || is_filling) {
      (put.place == LocalPut::Place::kMemory ? is_in_memory : is_in_storage) = true;
    } else {
      remove(tombstone.id, put);
    }
  }
  if (is_in_memory) {
    const bool has_other = !is_in_storage && parts_.storage != nullptr &&
                           parts_.storage->find(tombstone.id) != nullptr;
    remove_copy(tombstone.id, has_other ? Scope::kMemoryOnly : Scope::kMemoryAndStorage,
                is_replaced);
  } else if (is_in_storage) {
    remove_copy(tombstone.id, Scope::kStorageOnly, is_replaced);
  }
}

// A put that no reader sees. One in memory may be being written to storage.
void ObjectDeleter::remove(const ObjectId& id, const LocalPut& put) {
  const bool is_in_memory = put.place == LocalPut::Place::kMemory;
  if (put.hidden == LocalPut::Hidden::kStaged) return parts_.staged.drop({id, put.version});
  if (put.hidden == LocalPut::Hidden::kSuperseded) {
    parts_.storage->remove_extra({id, put.version});
  } else if (is_in_memory) {
    parts_.store.withheld().remove(id);
    parts_.gets->on_withheld_gone(id);
    parts_.admission.wake();
  } else {
    parts_.storage->remove_withheld(id);
  }
  if (parts_.storage != nullptr) tombstones_.note_removal(id);
}

// A filled put that waits behind the delete stays.
void ObjectDeleter::delete_all(const directory::PutName& write) {
  if (!parts_.writes->has_follower(write.id)) delete_here(write.id, Scope::kMemoryAndStorage);
  delete_up_to(directory::Tombstone::of_older(write));
}

// A staged put comes after the delete.
void ObjectDeleter::delete_alone(RequestId request, const ObjectId& id) {
  const directory::Tombstone tombstone{id, parts_.store.clock().stamp()};
  const bool was_in_memory = parts_.storage != nullptr && parts_.store.look_up(id).has_value();
  delete_here(id, Scope::kMemoryAndStorage);
  for (const LocalPut& put : parts_.puts.list(id)) {
    if (put.hidden > LocalPut::Hidden::kStaged) remove(id, put);
  }
  secure(tombstone, was_in_memory, parts_.answer_when_done(request));
}

// An object that memory had, and storage has not, must stay deletable while the disk is broken.
void ObjectDeleter::secure(const directory::Tombstone& tombstone, bool was_in_memory,
                           const DoneCallback& done) {
  if (!tombstones_.may_return(tombstone.id)) return done({}, "");
  const bool needs_journal = !was_in_memory || tombstones_.is_removal_pending(tombstone.id);
  tombstones_.secure({tombstone}, [done, needs_journal](bool is_durable) {
    if (is_durable || !needs_journal) return done({}, "");
    done(std::unexpected(Error{ErrorCode::kSystem, 0, "removal"}),
         "deleted, but it may return after a restart: storage has not confirmed the removal, and "
         "the journal cannot record it; repair spill_directory, or move state_directory to a "
         "working disk");
  });
}

}  // namespace obj
