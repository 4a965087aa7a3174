// SPDX-License-Identifier: Apache-2.0
#include "store/room/move_jobs.hh"

#include <algorithm>
#include <cstring>

#include "base/check.hh"
#include "base/cpu/memory_barrier.hh"

namespace obj {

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
