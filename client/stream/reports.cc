// SPDX-License-Identifier: Apache-2.0
#include "client/stream/reports.hh"

#include <algorithm>

#include "client/stream/watches.hh"

namespace obj::client::stream {

void Reports::collect(int32_t timeout_ms) {
  if (!puts_.collect(timeout_ms)) return;
  // An earlier try may have taken effect.
  const auto failed = std::ranges::find_if(
      statuses_, [](int status) { return status != OBJ_OK && status != OBJ_EEXISTS; });
  if (failed == statuses_.end()) {
    sent_ = sending_;
    return trouble_.clear();
  }
  sent_ += static_cast<uint64_t>(failed - statuses_.begin());
  trouble_ = *failed == OBJ_ECANCELLED ? "it waits for room on this node, or for the leader"
                                       : last_error();
}

// The program may not call again before the writer has this report, so it must not wait behind the
// last batch. If that one is stuck, a new one takes its place, and older reports make room for it.
void Reports::send(uint64_t passed, const Deadline& deadline) {
  constexpr int32_t kStuckMs = 10;
  collect(trouble_.empty() ? kStuckMs : 1);
  if (puts_.is_running()) {
    (void)obj_cancel(access_.client(), *puts_.request());
    collect(std::max(deadline.left_ms(Deadline::kSliceMs), kStuckMs));
    delete_up_to(find_needless(sent_, 1));
  }
  if (puts_.is_running() || sent_ == passed) return;
  scope_ = run_.scope();
  names_.clear();
  options_.clear();
  entries_.clear();
  for (uint64_t step = sent_ + 1; step <= passed; step++)
    names_.push_back(run_.report(token_, step));
  for (const std::string& name : names_) options_.push_back(Access::options(name, scope_));
  for (const obj_put_options& each : options_)
    entries_.push_back({nullptr, &part_, 1, nullptr, 0, &each});
  statuses_.resize(entries_.size());
  sending_ = passed;
  if (obj_put_many_async(access_.client(), entries_.data(), entries_.size(), Deadline::kAnswerMs,
                         statuses_.data(), puts_.request()) != OBJ_OK) {
    trouble_ = last_error();
  }
}

// Each rank has needed report `step` + 1 - depth for its piece. In a deep stream that comes late.
void Reports::on_whole(uint64_t step) {
  constexpr uint64_t kKeptSteps = 256;
  uint64_t needless = step + 1 - std::min<uint64_t>(step + 1, plan_.depth);
  if (step > std::max(needless, deleted_) + 2 * kKeptSteps && step >= look_at_step_) {
    look_at_step_ = step + kKeptSteps;
    needless = std::max(needless, find_needless(step, kKeptSteps));
  }
  if (needless >= deleted_ + Window::kAheadMax) delete_up_to(needless);
}

// A rank shows that it has a report by deleting the piece before it.
uint64_t Reports::find_needless(uint64_t step, uint64_t first_back) const {
  for (uint64_t back = first_back; deleted_ + back < step; back *= 2) {
    if (is_deleted(step - back)) return step - back;
  }
  return 0;
}

// A successor needs the last one.
void Reports::delete_up_to(uint64_t needless) {
  needless = std::min(needless, std::max<uint64_t>(sent_, 1) - 1);
  if (needless <= deleted_ || !deletions_.is_idle(0)) return;
  while (deleted_ < needless) deletions_.add(id_named(run_.report(token_, ++deleted_)));
  (void)deletions_.start();
}

bool Reports::is_deleted(uint64_t step) const {
  std::vector<obj_id> ids(plan_.ranks);
  for (uint32_t rank = 0; rank < plan_.ranks; rank++) ids[rank] = id_named(run_.piece(step, rank));
  std::vector<obj_presence> found(ids.size());
  (void)obj_lookup(access_.client(), ids.data(), ids.size(), Deadline::kSliceMs, found.data());
  return std::ranges::all_of(found, [](const auto& each) { return each.status == OBJ_ENOTFOUND; });
}

}  // namespace obj::client::stream
