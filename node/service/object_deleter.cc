// SPDX-License-Identifier: Apache-2.0
#include "node/service/object_deleter.hh"

namespace obj {

void ObjectDeleter::delete_here(const ObjectId& id, Scope scope) { remove_copy(id, scope, false); }

void ObjectDeleter::delete_up_to(const directory::Tombstone& tombstone) {
  if (tombstone.is_undone()) {
    return end_replace({.put = {tombstone.id, tombstone.version}, .is_undone = true});
  }
  remove_up_to(tombstone, false);
}

// The put that was set aside for a deleted one must not come back.
void ObjectDeleter::remove_copy(const ObjectId& id, Scope scope, bool is_replaced) {
  if (!is_replaced && scope != Scope::kMemoryOnly) aside_.remove(id);
  if (scope != Scope::kStorageOnly) {
    const auto sight = context_.storage != nullptr ? context_.store.look_up(id) : std::nullopt;
    if (sight && sight->is_being_spilled) tombstones_.note_removal(id);
    if (context_.cluster != nullptr) context_.cluster->before_removal(id, is_replaced);
    context_.store.withdraw(id);
  }
  if (scope != Scope::kMemoryOnly && context_.storage != nullptr) tombstones_.remove_record(id);
  gets_.on_deleted(id, is_replaced);
  if (observer_) observer_(id);
  context_.admission.wake();
}

void ObjectDeleter::remove_up_to(const directory::Tombstone& tombstone, bool is_replaced) {
  const ObjectId& id = tombstone.id;
  ColdStorage* const storage = context_.storage;
  if (storage != nullptr && storage->remove_predecessor(tombstone)) tombstones_.note_removal(id);
  const SpilledObject* const withheld = storage != nullptr ? storage->withheld().find(id) : nullptr;
  if (withheld != nullptr && tombstone.covers(withheld->copy.version)) {
    storage->remove_withheld(id);
    tombstones_.note_removal(id);
  }
  if (const auto held = context_.store.withheld(id); held && tombstone.covers(held->version)) {
    context_.store.remove_withheld(id);
    if (storage != nullptr) tombstones_.note_removal(id);  // it may be being written
    gets_.on_withheld_gone(id);
    context_.admission.wake();
  }
  // A client's object has no version before it is sealed, and will get a later one.
  const auto sight = context_.store.look_up(id);
  const bool is_in_memory = sight && (sight->sealed || sight->placement.version != 0) &&
                            tombstone.covers(sight->placement.version);
  const SpilledObject* const record = storage != nullptr ? storage->find(id) : nullptr;
  const bool is_in_storage = record != nullptr && tombstone.covers(record->copy.version);
  if (is_in_memory) {
    remove_copy(id,
                record == nullptr || is_in_storage ? Scope::kMemoryAndStorage : Scope::kMemoryOnly,
                is_replaced);
  } else if (is_in_storage) {
    remove_copy(id, Scope::kStorageOnly, is_replaced);
  }
}

// ---- replaces -----------------------------------------------------------------------------------

void ObjectDeleter::make_way(const ObjectId& id) {
  remove_copy(id, Scope::kMemoryAndStorage, true);
}

void ObjectDeleter::set_aside(const directory::PutName& successor, uint64_t until_ns) {
  const directory::deletes::OwnCopy own = own_copy(successor.id);
  if (own.put == 0 || own.put >= successor.version) return;
  if (own.is_primary) aside_.add(successor, until_ns);
  make_way(successor.id);
}

void ObjectDeleter::end_replace(const directory::deletes::Verdict& verdict) {
  const auto& [id, version] = verdict.put;
  const Version successor = aside_.successor(id);
  if (!verdict.is_undone) {
    if (successor <= version) aside_.remove(id);
    return remove_up_to({.id = id, .version = version - 1}, true);
  }
  context_.store.floors().undo(id, version);
  ColdStorage* const storage = context_.storage;
  const auto predecessor =
      storage != nullptr ? storage->take_predecessor(verdict.put) : std::nullopt;
  remove_up_to(directory::Tombstone::of_put(id, version), true);
  if (successor != version && !predecessor) return;
  if (own_copy(id).put <= version) {
    make_way(id);  // a pull may have brought the older put from another node
    if (successor == version) aside_.restore(id);
  } else if (successor == version) {
    aside_.remove(id);  // a later put has taken the id
  }
  if (predecessor) storage->offer(*predecessor);
}

// ---- deletes ------------------------------------------------------------------------------------

directory::deletes::OwnCopy ObjectDeleter::own_copy(const ObjectId& id) const {
  const SpilledObject* const record =
      context_.storage != nullptr ? context_.storage->find(id) : nullptr;
  if (record != nullptr) return {.put = record->copy.version, .is_primary = true};
  const auto sight = context_.store.look_up(id);
  if (!sight) return {};
  return {.put = sight->placement.version,
          .is_primary = sight->sealed && sight->placement.role == CopyRole::kPrimary};
}

void ObjectDeleter::delete_everywhere(RequestId request, const ObjectId& id, const Access& access) {
  if (!context_.permits(request, access, "delete", id)) return;
  context_.counters.deletes++;
  const directory::Tombstone tombstone{id, context_.store.clock().stamp()};
  const bool has_storage = context_.storage != nullptr;
  const bool was_in_memory = has_storage && context_.store.look_up(id).has_value();
  directory::deletes::OwnCopy own = own_copy(id);
  delete_here(id, Scope::kMemoryAndStorage);
  if (context_.is_withheld(id)) delete_up_to(tombstone);
  if (context_.cluster == nullptr) {
    return secure(tombstone, was_in_memory, context_.answer_when_done(request));
  }
  own.may_return = tombstones_.may_return(id);
  own.deleter = access;
  if (!context_.cluster->remove(id, tombstone.version, own, context_.now_ns,
                                answer_of_leader(request, id, access))) {
    context_.answer_unknown(request, session::Outcome::kLimit, {});  // it is gone on this node
  }
}

DoneCallback ObjectDeleter::answer_of_leader(RequestId request, const ObjectId& id,
                                             const Access& access) {
  if (access.may_administer()) return context_.answer_when_done(request);
  return [this, request, id, access](const Result<void>& result, const std::string& why) {
    if (result || result.error().code != ErrorCode::kNotOwner)
      return context_.answer_when_done(request)(result, why);
    context_.refuse(request, access,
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
