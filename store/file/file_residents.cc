// SPDX-License-Identifier: Apache-2.0
#include "store/file/file_residents.hh"

#include <algorithm>

namespace obj {

// Those that may_go(entry), the oldest first, that no reader holds just now.
template <class MayGo>
void FileResidents::list_unheld(MayGo may_go) {
  slots_.clear();
  held_.clear();
  for (const ObjectEntry& entry : inventory_.lists().in_file) {
    if (slots_.size() == kLookedAtMax) break;
    if (may_go(entry)) slots_.push_back(inventory_.slot_of(entry));
  }
  if (!slots_.empty()) pins_.split(slots_, held_);
}

// Of that list, as many as take so much.
void FileResidents::keep_oldest(uint64_t size_bytes) {
  uint64_t kept_bytes = 0;
  size_t kept = 0;
  while (kept < slots_.size() && kept_bytes < size_bytes) {
    kept_bytes += inventory_.entry(slots_[kept++]).size_bytes;
  }
  slots_.resize(kept);
}

void FileResidents::keep_room(uint64_t size_bytes) {
  const uint64_t half_bytes =
      inventory_.file_room().capacity_bytes() / 2 & ~(FileRoom::kGranuleBytes - 1);
  kept_bytes_ = arena_.could_fit_in_reserve(size_bytes)
                    ? 0
                    : std::min(FileRoom::range_bytes(size_bytes), half_bytes);
}

void FileResidents::make_room(uint64_t size_bytes, uint64_t end) {
  if (inventory_.file_room().dirty_bytes() > 0) return;
  list_unheld([this](const ObjectEntry& entry) {
    return entry.may_go() && !must_stay(inventory_.slot_of(entry));
  });
  keep_between(size_bytes, end);
  evict_listed();
}

// Of that list, those that lie in the first room for so much that the oldest would leave: none if
// there is none, whoever goes.
void FileResidents::keep_between(uint64_t size_bytes, uint64_t end) {
  std::vector<FileRange> ranges;
  for (const uint32_t slot : slots_) ranges.push_back(range_of(slot));
  const auto room = inventory_.file_room().allocatable_with(size_bytes, ranges, end);
  std::erase_if(slots_, [&](uint32_t slot) {
    const uint64_t offset = range_of(slot).offset;
    return !room || offset < room->offset || offset >= room->offset + room->size_bytes;
  });
}

// But for those that a reader came to hold.
void FileResidents::evict_listed() {
  for (const uint32_t slot : slots_) inventory_.begin_eviction(inventory_.entry(slot));
  evict_unpinned(inventory_, pins_, slots_, evicted_);
}

void FileResidents::choose_unsafe(uint64_t size_bytes, size_t count_max,
                                  std::vector<Placement>& out) {
  list_unheld([](const ObjectEntry& entry) { return entry.worth() == Worth::kOnlyCopy; });
  keep_oldest(size_bytes);
  for (const uint32_t slot : slots_) {
    if (count_max-- == 0) return;
    out.push_back(inventory_.placement(slot));
  }
}

std::vector<Placement> FileResidents::list_movable(size_t count_max) {
  if (holds_back_) return {};
  // What storage has just goes, unless an owner keeps it here.
  list_unheld([this](const ObjectEntry& entry) {
    return entry.is_only_copy() ||
           (entry.safety == Safety::kSpilled && !must_stay(inventory_.slot_of(entry)));
  });
  slots_.resize(std::min(slots_.size(), count_max));
  std::vector<Placement> movable;
  for (const uint32_t slot : slots_) movable.push_back(inventory_.placement(slot));
  return movable;
}

// What storage has, or is writing, is not copied into memory.
bool FileResidents::is_movable(ObjectRef ref) const {
  if (!inventory_.table().holds(ref)) return false;
  const ObjectEntry& entry = inventory_.entry(ref.slot);
  return entry.place == Place::kInFile && entry.is_only_copy();
}

Result<Placement> FileResidents::begin_move(ObjectRef from) {
  arena_.begin_request();
  const Error stale{ErrorCode::kStale, 0, "move"};
  const bool is_safe = inventory_.table().holds(from) &&
                       inventory_.entry(from.slot).place == Place::kInFile &&
                       inventory_.entry(from.slot).safety == Safety::kSpilled;
  if (!is_safe && !is_movable(from)) return std::unexpected(stale);
  const Placement placement = inventory_.placement(from.slot);
  const uint64_t size_bytes = transfer_bytes(placement.data_bytes, placement.metadata_bytes);
  if (!inventory_.table().has_room_for(placement.id)) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "index chain"});
  }
  if (!inventory_.has_room(size_bytes) && !arena_.make_for_move(size_bytes, kEvictionsMax)) {
    return std::unexpected(Error{ErrorCode::kOutOfMemory, 0, "move"});
  }
  if (is_safe) {
    slots_.assign(1, from.slot);
    if (!must_stay(from.slot)) evict_listed();
    return std::unexpected(stale);
  }
  const CreateSpec spec{.id = placement.id,
                        .data_bytes = placement.data_bytes,
                        .metadata_bytes = placement.metadata_bytes,
                        .creator = kSpillSession};
  const uint32_t slot = inventory_.add(spec, size_bytes).slot;
  inventory_.unlink(slot);  // nobody finds the copy
  return inventory_.placement(slot);
}

bool FileResidents::end_move(ObjectRef from, ObjectRef copy) {
  if (!is_movable(from)) {
    inventory_.discard(copy.slot);
    return false;
  }
  ObjectEntry& old = inventory_.entry(from.slot);
  inventory_.begin_eviction(old);
  if (pins_.count(from) > 0) {
    inventory_.give_back(from.slot);
    inventory_.discard(copy.slot);
    return false;
  }
  const Placement in_file = inventory_.placement(from.slot);
  const uint64_t file_bytes = old.size_bytes;
  inventory_.move_to_arena(from.slot, copy.slot, mover_.origin_of(in_file));
  owner_pins_.resize(from.slot, file_bytes, old.size_bytes);
  if (must_stay(from.slot)) inventory_.keep_for_owner(from.slot);
  mover_.announce(in_file);
  return true;
}

std::optional<FileResidents::Arrival> FileResidents::begin_arrival(const Placement& from) {
  const auto range =
      inventory_.reserve_in_file(transfer_bytes(from.data_bytes, from.metadata_bytes));
  return range ? std::optional(Arrival{from, *range}) : std::nullopt;
}

// As in an eviction, new pins are stopped before the scan for the existing ones.
void FileResidents::end_arrivals(const std::vector<Arrival>& arrivals, bool are_filled) {
  slots_.clear();
  held_.clear();
  for (const Arrival& each : arrivals) {
    const ObjectRef ref = each.from.ref;
    if (!are_filled || !inventory_.table().holds(ref)) continue;
    if (inventory_.entry(ref.slot).place != Place::kKept) continue;
    inventory_.begin_eviction(inventory_.entry(ref.slot));
    slots_.push_back(ref.slot);
  }
  if (!slots_.empty()) pins_.split(slots_, held_);
  for (const uint32_t slot : held_) inventory_.give_back(slot);
  std::ranges::sort(slots_);
  for (const auto& [from, range] : arrivals) {
    if (std::ranges::binary_search(slots_, from.ref.slot)) {
      inventory_.move_to_file(from.ref.slot, range, mover_.origin_of(from));
      mover_.announce(from);
    } else {
      inventory_.cancel_in_file(range);
    }
  }
}

}  // namespace obj
