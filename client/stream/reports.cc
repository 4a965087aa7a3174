// SPDX-License-Identifier: Apache-2.0
#include "client/stream/reports.hh"

#include <algorithm>

#include "client/stream/watches.hh"

namespace obj::client::stream {

void Reports::collect(int32_t timeout_ms) {
  if (!puts_.is_running()) return;
  if (!puts_.collect(timeout_ms)) {
    trouble_ = "it waits for room on this node, or for the leader";
    return;
  }
  // An earlier try may have taken effect.
  const auto is_put = [](int status) { return status == OBJ_OK || status == OBJ_EEXISTS; };
  const bool are_put = std::ranges::all_of(statuses_, is_put);
  if (are_put) sent_ = sending_;
  trouble_ = are_put ? "" : last_error();
}

// The program may not call again before the writer has this report, so it waits for the last batch.
void Reports::send(uint64_t passed, bool with_cursor, const Deadline& deadline) {
  collect(sending_ < passed ? std::max(deadline.left_ms(Deadline::kSliceMs), 10) : 0);
  if (puts_.is_running() || sent_ == passed) return;
  scope_ = run_.scope();
  names_.clear();
  options_.clear();
  entries_.clear();
  for (uint64_t step = sent_ + 1; step <= passed; step++)
    names_.push_back(run_.report(token_, step));
  if (with_cursor) names_.push_back(run_.cursor(token_));
  for (const std::string& name : names_) options_.push_back(Access::options(name, scope_, 0));
  if (with_cursor) options_.back() = Access::options(names_.back(), names_.back(), OBJ_PUT_REPLACE);
  for (const obj_put_options& each : options_)
    entries_.push_back({nullptr, &part_, 1, nullptr, 0, &each});
  statuses_.resize(entries_.size());
  sending_ = passed;
  if (obj_put_many_async(access_.client(), entries_.data(), entries_.size(), Deadline::kAnswerMs,
                         statuses_.data(), puts_.request()) != OBJ_OK) {
    trouble_ = last_error();
  }
}

// Each rank has needed report `step` + 1 - depth for its piece. In a deep stream that comes late,
// but a rank also shows that it has a report by deleting the piece before it.
void Reports::on_whole(uint64_t step) {
  constexpr uint64_t kKeptSteps = 256;
  uint64_t needless = step + 1 - std::min<uint64_t>(step + 1, plan_.depth);
  if (step > std::max(needless, deleted_) + 2 * kKeptSteps && step >= look_at_step_) {
    look_at_step_ = step + kKeptSteps;
    for (uint64_t back = kKeptSteps; back < step - deleted_ && needless <= deleted_; back *= 2) {
      if (is_deleted(step - back)) needless = step - back;
    }
  }
  needless = std::min(needless, std::max<uint64_t>(sent_, 1) - 1);  // a successor needs the last
  if (needless < deleted_ + Window::kAheadMax || !deletions_.is_idle(0)) return;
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
