// SPDX-License-Identifier: Apache-2.0
#include "store/room/arena_mover.hh"

#include <algorithm>
#include <cstring>

#include "base/check.hh"
#include "base/cpu/memory_barrier.hh"

namespace obj {

void ArenaMover::set_workers(Workers& workers, std::function<void()> on_copied) {
  if (workers.count() == 0) return;
  jobs_.emplace(workers, [this, on_end = std::move(on_copied)](uint64_t ready_bytes) {
    inventory_.show_ready(inventory_.table().moving()->slot, ready_bytes);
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
  moved_.add(entry.size_bytes);
  inventory_.begin_move(slot, origin_of(from));
  const uint64_t size_bytes = inventory_.table().transfer_bytes(slot);
  if (jobs_ && size_bytes > kUnpostedBytesMax && !arena_.empty() && !budget.is_unlimited()) {
    jobs_->start(arena_.data() + entry.offset, arena_.data() + from_offset_, size_bytes);
  } else if (copy_slice(slot, budget)) {
    inventory_.table().end_move();
  }
  announce(from);
}

void ArenaMover::advance(WorkBudget& budget) {
  const auto moving = inventory_.table().moving();
  if (!moving || budget.left() == 0) return;
  if (is_copying()) {
    if (!budget.is_unlimited()) return;
    inventory_.show_ready(moving->slot, jobs_->stop());
  }
  if (!copy_slice(moving->slot, budget)) return;
  const Placement partial = inventory_.placement(moving->slot);
  inventory_.table().end_move();
  announce(partial);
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

void ArenaMover::announce(const Placement& from) const {
  const auto& listeners = inventory_.listeners().all();
  if (listeners.empty() || !inventory_.entry(from.ref.slot).is_indexed) return;
  const Placement to = inventory_.placement(from.ref.slot);
  for (ChangeListener* const listener : listeners) listener->on_relocated(from, to);
}

void MoveJobs::start(std::byte* to, const std::byte* from, uint64_t size_bytes) {
  OBJ_CHECK(!is_running());
  if (!queue_) queue_ = workers_.open(JobKind::kBytes, workers_.count());
  to_ = to;
  from_ = from;
  size_bytes_ = size_bytes;
  ready_bytes_ = posted_bytes_ = 0;
  post_parts();
}

void MoveJobs::copy(Part& part) {
  std::memmove(part.to, part.from, part.size_bytes);
  // memmove() may use non-temporal stores, which only a barrier on this CPU orders before the
  // report of the job, and so before the core's store of ready_bytes.
  store_barrier();
  part.is_copied = true;
}

void MoveJobs::post_parts() {
  // Two for each worker, so that none is idle while the core is in a step.
  const size_t parts_max = size_t{2} * workers_.count();
  while (posted_bytes_ < size_bytes_ && parts_.size() < parts_max) {
    const uint64_t end = std::min(posted_bytes_ + kPartBytes, size_bytes_);
    const bool spares_others = to_ > from_ || to_ + end <= from_ + ready_bytes_;
    if (!parts_.empty() && !spares_others) return;
    parts_.push_back({.to = to_ + posted_bytes_,
                      .from = from_ + posted_bytes_,
                      .size_bytes = end - posted_bytes_});
    posted_bytes_ = end;
    Part& part = parts_.back();
    queue_->post([&part] { copy(part); }, [this, &part] { on_done(part); });
  }
}

void MoveJobs::on_done(Part& part) {
  part.is_reported = true;
  if (&part != &parts_.front()) return;
  for (; !parts_.empty() && parts_.front().is_reported; parts_.pop_front()) {
    ready_bytes_ += parts_.front().size_bytes;
  }
  post_parts();
  on_ready_(ready_bytes_);
}

// A part must not be copied twice, because it may have overwritten its own source.
uint64_t MoveJobs::stop() {
  queue_.reset();
  for (Part& part : parts_) {
    if (!part.is_copied) copy(part);
  }
  parts_.clear();
  return posted_bytes_;
}

}  // namespace obj
