// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/pool_host.hh"

#include <algorithm>

#include "directory/client/directory_client.hh"
#include "node/scope/lifetimes.hh"
#include "store/object_entry.hh"

namespace obj {
namespace {

// Kept guests leave this part of the arena to the node's own clients.
constexpr uint64_t kOwnClientsShare = 4;

uint64_t bytes_beyond(uint64_t bytes, uint64_t limit) { return bytes - std::min(bytes, limit); }

}  // namespace

replication::Vacancy PoolHost::spare_room() const {
  ObjectStore& store = parts_.store;
  if (!parts_.admission.budget().takes_objects()) return {};
  const Ledger& ledger = store.ledger();
  const SpareRoom spare = store.room().spare_room();
  const uint64_t own_bytes = ledger.capacity_bytes / kOwnClientsShare;
  const bool has_slots = spare.free.objects > store.room().arena_slot_count() / kPoolHeadroomShare;
  const uint64_t free_bytes = has_slots ? spare.free.bytes + spare.new_copy_bytes : 0;
  // Guests stay below the spiller's default threshold, or they would fill this node's disk.
  if (parts_.storage != nullptr) {
    const uint64_t bytes = bytes_beyond(free_bytes, own_bytes);
    return {.free_bytes = bytes, .kept_bytes = bytes};
  }
  const uint64_t fixed_objects = ledger.kept_in_place.objects + ledger.owner_pinned.objects;
  const uint64_t own_slots = store.room().arena_slot_count() / kOwnClientsShare;
  const uint64_t room_bytes = spare.free.bytes + spare.new_copy_bytes + spare.clean_bytes;
  // New guests would take the memory that earlier ones have left to this node's clients.
  if (store.file().is_used()) return {};
  const bool has_kept_slots = fixed_objects + own_slots < store.room().arena_slot_count();
  return {.free_bytes = bytes_beyond(free_bytes, ledger.capacity_bytes / kPoolHeadroomShare),
          .kept_bytes = has_kept_slots ? bytes_beyond(room_bytes, own_bytes) : 0,
          .clean = {spare.clean_bytes, spare.clean_age_ns}};
}

replication::Fit PoolHost::fit(const replication::Guest& guest) const {
  return is_within_quota(guest, 1) ? fit_of(vacancy(), guest) : replication::Fit::kNone;
}

bool PoolHost::is_within_quota(const replication::Guest& guest, uint64_t bytes) const {
  return guest.quota_bytes == 0 ||
         parts_.lifetimes->uses().of(guest.scope).bytes + bytes <= guest.quota_bytes;
}

std::optional<Placement> PoolHost::take(const Placement& copy, const replication::Guest& guest) {
  // The leader has made it one, because the giver's copy has gone.
  if (copy.role == CopyRole::kPrimary) return copy;
  if (!takes_guests_ || !is_within_quota(guest, copy.data_bytes + copy.metadata_bytes)) {
    return std::nullopt;
  }
  auto primary = parts_.store.promote(copy.ref);
  if (!primary) return std::nullopt;
  welcome(copy, guest);
  return primary;
}

void PoolHost::welcome(const Placement& copy, const replication::Guest& guest) {
  parts_.store.uses().set_age(copy.ref, guest.age_ns);
  if (guests_.objects == 0) givers_.clear();
  givers_.insert(guest.giver);
  add_guest(copy);
  taken_.objects++;
  taken_.bytes += extent_bytes(copy);
}

std::string PoolHost::givers_text() const {
  constexpr size_t kNamedMax = 6;
  if (givers_.empty()) return "other nodes";
  std::string text = givers_.size() == 1 ? "node " : "nodes ";
  size_t named = 0;
  for (const uint32_t node : givers_) {
    if (named == kNamedMax) return text + " and others";
    text += (named++ > 0 ? ", " : "") + std::to_string(node);
  }
  return text;
}

void PoolHost::add_guest(const Placement& guest) {
  add_foreign(guest.ref.slot);
  is_guest_.resize(is_foreign_.size());
  is_guest_[guest.ref.slot] = true;
  guests_.objects++;
  guests_.bytes += extent_bytes(guest);
  guest_bytes_in_file_ += bytes_in_file(guest);
}

void PoolHost::add_foreign(uint32_t slot) {
  is_foreign_.resize(std::max<size_t>(is_foreign_.size(), parts_.store.table().first_unused()));
  is_foreign_[slot] = true;
}

void PoolHost::on_role_changed(const Placement& placement) {
  if (placement.role == CopyRole::kPrimary) return add_foreign(placement.ref.slot);
  on_gone(placement, Departure::kRemoved);
}

void PoolHost::on_gone(const Placement& placement, Departure why) {
  if (!is_foreign(placement.ref.slot)) return;
  withheld_.erase(placement.ref.slot);
  if (why == Departure::kWithheld) {
    withheld_.emplace(placement.ref.slot, placement);
    return;
  }
  is_foreign_[placement.ref.slot] = false;
  if (!is_guest(placement.ref.slot)) return;
  is_guest_[placement.ref.slot] = false;
  guests_.objects--;
  guests_.bytes -= extent_bytes(placement);
  guest_bytes_in_file_ -= bytes_in_file(placement);
}

void PoolHost::on_withheld_removed(ObjectRef ref) {
  if (const auto found = withheld_.extract(ref.slot)) on_gone(found.mapped(), Departure::kRemoved);
}

void PoolHost::on_relocated(const Placement& from, const Placement& to) {
  if (is_guest(to.ref.slot)) guest_bytes_in_file_ += bytes_in_file(to) - bytes_in_file(from);
}

uint64_t PoolHost::bytes_in_file(const Placement& guest) const {
  return guest.offset >= parts_.arena.size() ? extent_bytes(guest) : 0;
}

}  // namespace obj
