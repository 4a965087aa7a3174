// SPDX-License-Identifier: Apache-2.0
#include "node/delete/object_deleter.hh"

#include "node/delete/delete_agent.hh"
#include "node/get/get_service.hh"
#include "node/get/pull_driver.hh"
#include "node/put/open_puts.hh"
#include "node/put/put_service.hh"
#include "node/serve/replaced_copies.hh"

namespace obj {

void ObjectDeleter::delete_here(const ObjectId& id, Scope scope) { remove_copy(id, scope, false); }

void ObjectDeleter::delete_up_to(const directory::Tombstone& tombstone) {
  remove_up_to(tombstone, false);
}

void ObjectDeleter::delete_older(const directory::PutName& put) {
  remove_up_to(directory::Tombstone::of_older(put), true);
}

directory::deletes::OwnCopy ObjectDeleter::make_way(const ObjectId& id) {
  const directory::deletes::OwnCopy own = own_copy(id);
  remove_copy(id, Scope::kMemoryAndStorage, true);
  return own;
}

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
  parts_.put_service->on_deleted(id, is_replaced);
  parts_.admission.wake();
}

// A client's object has no version before it is sealed, and will get a later one.
void ObjectDeleter::remove_up_to(const directory::Tombstone& tombstone, bool is_replaced) {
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

directory::deletes::OwnCopy ObjectDeleter::own_copy(const ObjectId& id) const {
  const std::optional<LocalPut> put = parts_.puts.current(id);
  if (!put) return {};
  return {.put = put->version,
          .is_primary = put->is_primary && put->hidden == LocalPut::Hidden::kNo,
          .origin = put->origin};
}

void ObjectDeleter::delete_everywhere(RequestId request, const ObjectId& id, const Access& access) {
  if (!parts_.permits(request, access, "delete", id)) return;
  parts_.counters.deletes++;
  const directory::Tombstone tombstone{id, parts_.store.clock().stamp()};
  const bool has_storage = parts_.storage != nullptr;
  const bool was_in_memory = has_storage && parts_.store.look_up(id).has_value();
  directory::deletes::OwnCopy own = own_copy(id);
  if (!parts_.put_service->is_claiming(id)) delete_here(id, Scope::kMemoryAndStorage);
  // The leader decides whether a staged put comes before the delete.
  for (const LocalPut& put : parts_.puts.list(id)) {
    if (put.hidden > LocalPut::Hidden::kStaged) remove(id, put);
  }
  if (parts_.cluster == nullptr) {
    return secure(tombstone, was_in_memory, parts_.answer_when_done(request));
  }
  // A get whose pull has just been ended may fetch the same put again.
  own.may_return =
      tombstones_.may_return(id) || parts_.cluster->driver.pulls().find_wanted(id) != nullptr;
  own.deleter = access;
  if (!parts_.cluster->deletes.remove(id, tombstone.version, own, parts_.now_ns,
                                      answer_of_leader(request, id, access))) {
    parts_.answer_unknown(request, session::Outcome::kLimit, {});  // it is gone on this node
  }
}

DoneCallback ObjectDeleter::answer_of_leader(RequestId request, const ObjectId& id,
                                             const Access& access) {
  if (access.may_administer()) return parts_.answer_when_done(request);
  return [this, request, id, access](const Result<void>& result, const std::string& why) {
    if (result || result.error().code != ErrorCode::kNotOwner)
      return parts_.answer_when_done(request)(result, why);
    parts_.refuse(request, access,
                  {"delete", "object " + to_hex(id), owner_in_refusal(result.error())});
  };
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
