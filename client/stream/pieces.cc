// SPDX-License-Identifier: Apache-2.0
#include "client/stream/pieces.hh"

#include <cinttypes>
#include <cstring>
#include <numeric>
#include <utility>

namespace obj::client::stream {

void Pieces::begin(uint64_t step) {
  missing_.resize(plan_.ranks);
  std::iota(missing_.rbegin(), missing_.rend(), 0U);
  sizes_.resize(plan_.ranks);
  step_ = step;
  steps_that_fit_ =
      access_.spare_bytes() / 2 / std::max<uint64_t>(std::exchange(viewed_bytes_, 0), 1);
  failed_fetches_ = 0;
  is_looked_up_ = false;
}

int Pieces::await(const Deadline& deadline) {
  // A piece may exist and have no room here, so gets give way to lookups.
  constexpr uint32_t kFailedFetchesMax = 2;
  for (const uint32_t rank : missing_) {
    if (is_followed(rank)) follow(rank, step_);
  }
  while (!missing_.empty()) {
    const uint32_t rank = missing_.back();
    if (failed_fetches_ < kFailedFetchesMax && is_followed(rank)) {
      if (fetch(rank, deadline.left_ms(Deadline::kSliceMs)) != OBJ_OK) {
        failed_fetches_++;
        return OBJ_ETIMEOUT;
      }
      missing_.pop_back();
      continue;
    }
    const bool waits = std::exchange(is_looked_up_, true);
    if (waits) {
      const obj_id id = id_of(rank);
      uint64_t version = 0;
      const int status =
          obj_get_newer(client_, &id, 0, deadline.left_ms(Deadline::kSliceMs), nullptr, &version);
      if (status == OBJ_ELOST) return report_lost();
      if (status != OBJ_OK) return status;
    }
    const size_t before = missing_.size();
    if (const int status = look_up(deadline)) return status;
    if (waits && missing_.size() == before) return OBJ_ETIMEOUT;
  }
  return OBJ_OK;
}

// Notes an end mark, and fails for the mark of a rank that has given up.
int Pieces::fetch(uint32_t rank, int32_t timeout_ms) {
  const obj_id id = id_of(rank);
  obj_view view{};
  if (const int status = obj_get(client_, &id, timeout_ms, &view)) return status;
  Mark mark{};
  if (view.data_bytes == 0 && view.metadata_bytes == sizeof mark) {
    std::memcpy(&mark, view.metadata, sizeof mark);
  }
  sizes_[rank] = view.data_bytes + view.metadata_bytes;
  (void)obj_release(client_, &view);
  if (mark.magic != kMagic || mark.run != run_.token()) return OBJ_OK;
  if (mark.is_end == 0) {
    return fail(OBJ_ELOST,
                "the stream is lost: rank %u has closed without an end, at step %" PRIu64, rank,
                step_);
  }
  ended_.push_back(rank);
  return OBJ_OK;
}

int Pieces::look_up(const Deadline& deadline) {
  std::vector<obj_id> ids(missing_.size());
  std::ranges::transform(missing_, ids.begin(), [this](uint32_t rank) { return id_of(rank); });
  std::vector<obj_presence> found(ids.size());
  int status = obj_lookup(client_, ids.data(), ids.size(), deadline.left_ms(Deadline::kQueryMs),
                          found.data());
  std::vector<uint32_t> rest;
  for (size_t i = 0; i < ids.size(); i++) {
    if (found[i].status == OBJ_ELOST) {
      std::swap(missing_[i], missing_.back());
      return report_lost();
    }
    bool exists = found[i].status == OBJ_OK;
    sizes_[missing_[i]] = found[i].data_bytes + found[i].metadata_bytes;
    if (exists && found[i].data_bytes == 0 && found[i].metadata_bytes == sizeof(Mark)) {
      if (status == OBJ_OK) status = fetch(missing_[i], deadline.left_ms(Deadline::kQueryMs));
      exists = status == OBJ_OK;
    }
    if (!exists) rest.push_back(missing_[i]);
  }
  missing_ = std::move(rest);
  is_looked_up_ = status == OBJ_OK;
  return status == OBJ_ENOTFOUND ? OBJ_ETIMEOUT : status;
}

int Pieces::check_end() const {
  if (ended_.empty()) return OBJ_OK;
  if (ended_.size() == plan_.ranks)
    return fail(OBJ_EEND, "it has ended after %" PRIu64 " steps", step_);
  return fail(OBJ_ELOST,
              "its ranks disagree: rank %u has ended after %" PRIu64
              " steps, and another has put "
              "more; put as many steps on each rank",
              ended_.front(), step_);
}

bool Pieces::is_one_absent(const Deadline& deadline) const {
  const obj_id id = id_of(missing_.back());
  obj_presence found{};
  (void)obj_lookup(client_, &id, 1, deadline.left_ms(Deadline::kQueryMs), &found);
  return found.status == OBJ_ENOTFOUND || found.status == OBJ_ELOST;
}

int Pieces::report_missing(Status status, const std::string& why) const {
  return fail(status, "step %" PRIu64 " lacks the piece of rank %u: %s", step_, missing_.back(),
              why.c_str());
}

int Pieces::report_lost() const {
  return report_missing(OBJ_ELOST, "the piece was lost with its node");
}

// ---- fetching ahead -----------------------------------------------------------------------------

bool Pieces::is_followed(uint32_t rank) const {
  const auto found = streaks_.find(rank);
  return found != streaks_.end() && found->second.end == step_ && step_ - found->second.first > 1 &&
         steps_that_fit_ > 0;
}

// The window grows with the streak, so a reader that skips steps fetches few pieces in vain.
void Pieces::follow(uint32_t rank, uint64_t first) {
  Streak& streak = streaks_[rank];
  const uint64_t steps = std::min({step_ - streak.first + 1, Window::kAheadMax, steps_that_fit_});
  if (step_ + steps <= first) return;
  const uint32_t node = plan_.is_small() && !nodes_.empty() ? nodes_[rank] : 0;
  streak.window.cover(access_, run_.expected_at(node), first, step_ + steps - first,
                      [&](uint64_t step) { return run_.piece(step, rank); });
}

void Pieces::on_viewed(uint32_t rank) {
  Streak& streak = streaks_[rank];
  if (streak.end > step_) return;
  if (streak.end < step_) streak.first = step_;
  streak.end = step_ + 1;
  viewed_bytes_ += sizes_[rank];
  follow(rank, step_ + 1);
}

}  // namespace obj::client::stream
