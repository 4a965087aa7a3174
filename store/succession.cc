// SPDX-License-Identifier: Apache-2.0
#include "store/succession.hh"

#include <algorithm>
#include <string>
#include <system_error>

#include "store/shared/slot.hh"

namespace obj {
namespace {

SavedObject::State saved_state_of(const ObjectEntry& entry) {
  using enum SavedObject::State;
  if (entry.place == Place::kUnsealed) {
    return entry.is_indexed || entry.is_staged ? kUnsealed : kDeletedUnsealed;
  }
  if (entry.place == Place::kWithheld) return kWithheld;
  return entry.is_indexed ? kSealed : kDeleted;
}

SavedObject saved_object_of(const Inventory& inventory, const OwnerPins& owner_pins,
                            const ObjectEntry& entry) {
  Placement placement = inventory.placement(inventory.slot_of(entry));
  return {.id = placement.id,
          .slot = placement.ref.slot,
          .generation = placement.ref.generation,
          .offset = placement.offset,
          .data_bytes = placement.data_bytes,
          .metadata_bytes = placement.metadata_bytes,
          .origin = placement.origin,
          .version = placement.version,
          .age_ns = inventory.recency().age_ns(entry),
          .creator = entry.creator,
          .state = saved_state_of(entry),
          .is_secondary = entry.role == CopyRole::kSecondary,
          .is_kept = entry.retention == Retention::kKeep,
          .attributes = std::move(placement.attributes),
          .owners = owner_pins.owners_of(placement.ref.slot)};
}

}  // namespace

SavedStore save_objects(Inventory& inventory, const OwnerPins& owner_pins,
                        const std::function<void(SavedObject&)>& visit) {
  const auto save = [&](const ObjectEntry& entry) {
    if (entry.place == Place::kUnsealed && entry.creator > kClientSessionMax) {
      const uint32_t slot = inventory.slot_of(entry);
      const bool is_filled =
          inventory.table().ready_bytes(slot) == inventory.table().transfer_bytes(slot);
      if (entry.creator != kStagedSession || !is_filled) return;
    }
    SavedObject object = saved_object_of(inventory, owner_pins, entry);
    visit(object);
  };
  for (ExtentAllocator* const part : {&inventory.extents(), &inventory.reserve()}) {
    for (Extent* extent = part->first(); extent != nullptr; extent = part->after(*extent)) {
      if (!extent->is_free) save(static_cast<const ObjectEntry&>(*extent));
    }
  }
  const ObjectTable& table = inventory.table();
  const FileRoom& file = inventory.file_room();
  SavedStore saved{.slots_used = table.first_unused(),
                   .is_file_used = file.free_bytes() < file.capacity_bytes()};
  for (uint32_t slot = 0; slot < saved.slots_used; slot++) {
    saved.free_generation = std::max(saved.free_generation, table.generation(slot) + 1);
    if (!saved.is_file_used || table.state(slot) == SlotState::kFree) continue;
    if (inventory.entry(slot).is_in_file) save(inventory.entry(slot));
  }
  return saved;
}

Adoption::Adoption(Inventory& inventory, OwnerPins& owner_pins, WithheldObjects& withheld,
                   const SavedStore& saved)
    : inventory_(inventory), owner_pins_(owner_pins), withheld_(withheld), saved_(saved) {
  // Clearing the entries' pages is a large part of the work, and another CPU can do it.
  try {
    populator_ =
        std::jthread([&inventory, count = saved.slots_used] { inventory.populate_entries(count); });
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): it only takes longer
  }
  inventory_.table().begin_adoption(saved.slots_used, saved.free_generation);
  inventory_.puts().resize(saved.slots_used);
  to_seal_.reserve(saved.slots_used);
}

bool Adoption::add(const SavedObject& object) {
  using enum SavedObject::State;
  const uint32_t slot = object.slot;
  if (slot >= saved_.slots_used || inventory_.table().state(slot) != SlotState::kFree ||
      object.generation == 0 || object.generation >= kGenerationMax ||
      object.data_bytes > ExtentAllocator::kCapacityMax / 2) {
    return false;
  }
  const bool is_unsealed = object.state == kUnsealed || object.state == kDeletedUnsealed;
  const CreateSpec spec{.id = object.id,
                        .data_bytes = object.data_bytes,
                        .metadata_bytes = object.metadata_bytes,
                        .creator = is_unsealed ? object.creator : kDaemonSession,
                        .role = object.is_secondary ? CopyRole::kSecondary : CopyRole::kPrimary,
                        .origin = object.origin,
                        .version = object.version,
                        .attributes = object.attributes};
  if (!inventory_.adopt(spec, {slot, object.generation}, object.offset)) return false;
  for (const std::string& owner : object.owners) {
    const bool is_name = OwnerPins::is_name(owner);
    if (!is_name || !owner_pins_.add(slot, inventory_.entry(slot).size_bytes, owner)) return false;
  }
  if (object.state == kSealed) to_seal_.emplace_back(object.age_ns, slot);
  if (object.state == kDeleted || object.state == kDeletedUnsealed) {
    ObjectEntry& entry = inventory_.entry(slot);
    entry.is_staged = false;
    if (entry.is_indexed) inventory_.unlink(slot);
  }
  if (object.state == kDeleted) inventory_.withdraw_unsealed(slot);
  return object.state != kWithheld || withheld_.adopt(object.id, slot);
}

void Adoption::finish(uint64_t saved_ns) {
  inventory_.table().end_adoption();
  if (saved_.is_file_used) inventory_.file_room().soil();
  if (!std::ranges::is_sorted(to_seal_, std::greater()))
    std::ranges::sort(to_seal_, std::greater());
  for (const auto& [age_ns, slot] : to_seal_) {
    inventory_.recency().set_time(saved_ns - std::min(saved_ns, age_ns));
    inventory_.seal(slot);
    if (owner_pins_.count(slot) > 0 && inventory_.entry(slot).awaits_owner()) {
      inventory_.keep_for_owner(slot);
    }
  }
}

}  // namespace obj
