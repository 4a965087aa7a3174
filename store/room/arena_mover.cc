// SPDX-License-Identifier: Apache-2.0
#include "store/room/arena_mover.hh"

#include <algorithm>
#include <cstring>

#include "base/cpu/memory_barrier.hh"

namespace obj {

void ArenaMover::set_workers(Workers& workers, std::function<void()> on_copied) {
  if (workers.count() == 0) return;
  jobs_.emplace(workers, [this, on_end = std::move(on_copied)](uint64_t ready_bytes) {
    inventory_.show_ready(inventory_.moving()->slot, ready_bytes);
    if (!is_copying()) on_end();
  });
}

bool ArenaMover::move_to_other_hole(ObjectEntry& entry, WorkBudget& budget) {
  if (!inventory_.extents().move_to_other_hole(entry)) return false;
  start(entry, budget);
  return true;
}

bool ArenaMover::slide_down(ObjectEntry& entry, WorkBudget& budget) {
  if (!inventory_.extents().slide_down(entry)) return false;
  start(entry, budget);
  return true;
}

// The entry has its new extent, and the slot still shows the old one.
void ArenaMover::start(const ObjectEntry& entry, WorkBudget& budget) {
  const uint32_t slot = inventory_.slot_of(entry);
  const Placement from = inventory_.placement(slot);
  from_offset_ = from.offset;
  moved_.objects++;
  moved_.bytes += entry.size_bytes;
  inventory_.begin_move(slot, origin_of(from));
  const uint64_t size_bytes = inventory_.table().transfer_bytes(slot);
  if (jobs_ && size_bytes > kUnpostedBytesMax && !arena_.empty() && !budget.is_unlimited()) {
    jobs_->start(arena_.data() + entry.offset, arena_.data() + from_offset_, size_bytes);
    posted_units_ += size_bytes / WorkBudget::kUnitBytes;
  } else if (copy_slice(slot, budget)) {
    inventory_.end_move();
  }
  inventory_.announce_move(from);
}

void ArenaMover::advance(WorkBudget& budget) {
  const auto moving = inventory_.moving();
  if (!moving || budget.left() == 0) return;
  if (is_copying()) {
    if (!budget.is_unlimited()) return;
    inventory_.show_ready(moving->slot, jobs_->stop());
  }
  if (!copy_slice(moving->slot, budget)) return;
  const Placement partial = inventory_.placement(moving->slot);
  inventory_.end_move();
  inventory_.announce_move(partial);
}

// Old and new place overlap only if the new one is lower, so copying from the front is safe.
// True: that was the last slice.
bool ArenaMover::copy_slice(uint32_t slot, WorkBudget& budget) {
  const ObjectTable& table = inventory_.table();
  const uint64_t done_bytes = table.ready_bytes(slot);
  const uint64_t left_bytes = table.transfer_bytes(slot) - done_bytes;
  const uint64_t slice_bytes = std::min(left_bytes, std::max(budget.left_bytes(), kSliceBytesMin));
  if (!arena_.empty()) {
    std::memmove(arena_.data() + table.offset(slot) + done_bytes,
                 arena_.data() + from_offset_ + done_bytes, slice_bytes);
  }
  store_barrier();  // memmove() may use non-temporal stores
  inventory_.show_ready(slot, done_bytes + slice_bytes);
  budget.spend(slice_bytes / WorkBudget::kUnitBytes);
  return slice_bytes == left_bytes;
}

}  // namespace obj
