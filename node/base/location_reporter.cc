// SPDX-License-Identifier: Apache-2.0
#include "node/base/location_reporter.hh"

#include <utility>

namespace obj {
namespace {

// A resync lists the table's slots, then storage. From this value on, its cursor is in storage.
constexpr uint64_t kStorageCursor = uint64_t{1} << 32;

}  // namespace

directory::ObjectShape shape_of(const Placement& placement, SourceNode self) {
  const uint32_t origin = placement.origin != 0
                              ? placement.origin
                              : directory::origin_of({self.node, self.incarnation},
                                                     placement.ref.slot, placement.ref.generation);
  return {placement.data_bytes, placement.metadata_bytes, origin, placement.version,
          placement.attributes};
}

directory::ObjectShape shape_of(const SpillCopy& copy) {
  return {copy.data_bytes, copy.metadata_bytes, copy.origin, copy.version, copy.attributes};
}

directory::Copy copy_of(const Placement& placement, directory::CopyState state) {
  return {.offset = placement.offset,
          .generation = placement.ref.generation,
          .slot = placement.ref.slot,
          .state = state,
          .role = placement.role};
}

directory::Copy copy_of(const SharedPlace& place) {
  return directory::shared_copy(place.store, static_cast<uint32_t>(place.segment),
                                place.offset_units, place.size_units);
}

SharedPlace place_of(const directory::Copy& copy, directory::NodeId writer) {
  return {.store = copy.slot,
          .segment = uint64_t{writer} << 32 | copy.offset >> 32,
          .offset_units = static_cast<uint32_t>(copy.offset),
          .size_units = static_cast<uint32_t>(copy.generation)};
}

LocationReporter::LocationReporter(NodeParts& parts, directory::DirectoryClient& directory,
                                   OnOutside on_outside)
    : parts_(parts),
      directory_(directory),
      on_outside_(std::move(on_outside)),
      orphans_(directory, parts.timers) {
  parts_.store.listeners().add(*this);
  if (parts_.storage != nullptr) parts_.storage->add_record_listener(*this);
}

LocationReporter::~LocationReporter() {
  parts_.store.listeners().remove(*this);
  if (parts_.storage != nullptr) parts_.storage->remove_record_listener(*this);
}

// ---- changes ------------------------------------------------------------------------------------

// Other nodes cannot read the fallback file, so a copy there is reported as spilled. They read an
// object that is being moved like one that is being pulled.
directory::Copy LocationReporter::sealed_copy(const Placement& placement) const {
  if (placement.is_moving) return copy_of(placement, directory::CopyState::kPartial);
  if (placement.offset < parts_.arena.size())
    return copy_of(placement, directory::CopyState::kSealed);
  return directory::spilled_copy(shape_of(placement, parts_.self).origin);
}

// A record that other nodes can reach is a location of its own, which outlives this node.
std::optional<directory::CopyReport> LocationReporter::shared_record(
    const SpilledObject& object) const {
  const auto place = parts_.storage->shared_place(object);
  if (!place) return std::nullopt;
  return directory::stored(object.copy.id, shape_of(object.copy), copy_of(*place),
                           parts_.self.node);
}

void LocationReporter::report_sealed(const Placement& placement) {
  directory_.report(placement.id, shape_of(placement, parts_.self), sealed_copy(placement));
}

Placement LocationReporter::seal_reported(ObjectRef ref) {
  is_reported_ = true;
  return parts_.store.seal(ref, kPullSession).value();
}

std::optional<directory::CopyReport> LocationReporter::find_copy(const ObjectId& id) const {
  if (const auto info = parts_.store.look_up(id); info && info->sealed) {
    return directory::held(id, shape_of(info->placement, parts_.self),
                           sealed_copy(info->placement));
  }
  const SpilledObject* const record = parts_.find_record(id);
  if (record == nullptr) return std::nullopt;
  return directory::held(id, shape_of(record->copy), directory::spilled_copy(record->copy.origin));
}

void LocationReporter::report_spilled(const SpillCopy& copy) {
  directory_.report(copy.id, shape_of(copy), directory::spilled_copy(copy.origin));
}

void LocationReporter::on_gone(const Placement& placement, Departure why) {
  const SpilledObject* const record = parts_.find_record(placement.id);
  if (record != nullptr && !record->in_memory && record->ref == placement.ref) {
    return report_spilled(record->copy);
  }
  const directory::Copy copy = sealed_copy(placement);
  directory_.withdraw(placement.id, copy.slot, copy.generation,
                      why == Departure::kEvicted && placement.attributes.is_cache());
}

void LocationReporter::on_recorded(const SpilledObject& object) {
  if (!object.in_memory) report_spilled(object.copy);
  if (const auto report = shared_record(object)) {
    directory_.report_stored(report->id, report->shape, report->copy, parts_.self.node);
  }
}

void LocationReporter::on_forgotten(const SpilledObject& object) {
  const SpillCopy& copy = object.copy;
  if (!object.in_memory) directory_.withdraw(copy.id, directory::kSpilledSlot, copy.origin);
  if (parts_.storage->shared_place(object)) directory_.withdraw_stored(copy.id, parts_.self.node);
}

// ---- full resync --------------------------------------------------------------------------------

size_t LocationReporter::next_of_inventory(uint64_t& cursor,
                                           std::span<directory::CopyReport> chunk) {
  if (cursor == 0) list_storage();
  if (cursor >= kStorageCursor) return next_in_storage(cursor, chunk);
  sealed_.resize(chunk.size());
  auto slot = static_cast<uint32_t>(cursor);
  const size_t count = parts_.store.list_sealed(slot, sealed_, /*with_shown=*/true);
  cursor = count > 0 ? slot : kStorageCursor;
  for (size_t i = 0; i < count; i++) {
    const Placement& placement = sealed_[i];
    const bool is_partial =
        placement.role == CopyRole::kSecondary && !parts_.store.look(placement.ref)->sealed;
    chunk[i] = directory::held(
        placement.id, shape_of(placement, parts_.self),
        is_partial ? copy_of(placement, directory::CopyState::kPartial) : sealed_copy(placement));
  }
  return count > 0 ? count : next_in_storage(cursor, chunk);
}

void LocationReporter::list_storage() {
  stored_.clear();
  orphans_.forget_found();
  if (parts_.storage == nullptr) return;
  parts_.storage->tier().look_for_left();
  for (const ObjectId& id : parts_.storage->list_cold()) stored_.push_back({id, false});
  for (const ObjectId& id : parts_.storage->list_shared()) stored_.push_back({id, true});
}

// Skips objects that were restored or deleted since list_storage(). Those changes were reported.
size_t LocationReporter::next_in_storage(uint64_t& cursor, std::span<directory::CopyReport> chunk) {
  size_t count = 0;
  while (cursor - kStorageCursor < stored_.size() && count < chunk.size()) {
    const StoredEntry& entry = stored_[cursor++ - kStorageCursor];
    const SpilledObject* const object = parts_.find_record(entry.id);
    if (object == nullptr) continue;
    if (entry.is_shared_record) {
      if (const auto report = shared_record(*object)) chunk[count++] = *report;
    } else if (!object->in_memory) {
      chunk[count++] = directory::held(entry.id, shape_of(object->copy),
                                       directory::spilled_copy(object->copy.origin));
    }
  }
  if (count == 0) count = orphans_.take(chunk);
  // After the inventory, the directory would answer "not found" for the records of dead nodes.
  const bool must_wait =
      count == 0 && parts_.storage != nullptr && parts_.storage->tier().is_looking_for_left();
  return must_wait ? directory::kInventoryPending : count;
}

// ---- orders -------------------------------------------------------------------------------------

// If the copy is gone by now, its withdrawal is the answer. So is the end of a stopping node.
void LocationReporter::on_promote_order(const directory::PromoteOrder& order) {
  if (!takes_promotions_) return;
  if (const auto placement = parts_.store.promote({order.slot, order.generation})) {
    report_sealed(*placement);
    if (placement->attributes.is_durable() && parts_.storage != nullptr) {
      parts_.storage->spiller().request(placement->id,
                                        [](const Result<void>&, const std::string&) {});
    }
  }
}

}  // namespace obj
