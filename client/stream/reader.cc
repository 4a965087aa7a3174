// SPDX-License-Identifier: Apache-2.0
#include "client/stream/reader.hh"

#include <cinttypes>
#include <utility>

namespace obj::client::stream {

// ---- joining and leaving ------------------------------------------------------------------------

int Reader::open(const Deadline& deadline, bool is_last) {
  Plan plan{.readers = kReadersMax};
  if (const int status = run_.find(deadline.left_ms())) return status;
  if (const int status = run_.has_begun() ? check_run(deadline, plan) : OBJ_OK) {
    if (!is_refused_ || !is_last) return status;
  }
  seat_.node = access_.node();
  cursor_ = run_.cursor(seat_.token);
  if (const int status = access_.join(run_.scope())) return status;
  if (const int status = run_.reach(Run::Stage::kAwaited, deadline.left_ms())) return status;
  if (const int status = access_.join(cursor_)) return status;
  if (const int status =
          access_.put(Access::options(cursor_, cursor_), uint64_t{0}, deadline.left_ms())) {
    return status;
  }
  return is_refused_ ? take_place(plan, deadline) : take_index(plan, deadline);
}

int Reader::check_run(const Deadline& deadline, Plan& plan) {
  Run::Writers writers = Run::Writers::kGone;
  int status = run_.read_plan(deadline.left_ms(), plan);
  if (status == OBJ_OK) status = run_.judge(plan, deadline.left_ms(), writers);
  if (status != OBJ_OK && status != OBJ_ENOTFOUND) return status;
  if (writers == Run::Writers::kGone) return run_.supersede(deadline.left_ms());
  for (uint32_t index = plan.readers; index-- > 0;) {
    status = access_.find(run_.reader(index), deadline.left_ms());
    if (status != OBJ_OK) return status == OBJ_ENOTFOUND ? OBJ_OK : status;
  }
  return refuse(plan.readers);
}

int Reader::take_index(const Plan& plan, const Deadline& deadline) {
  for (uint32_t index = 0; index < plan.readers; index++) {
    const int status =
        access_.put(Access::options(run_.reader(index), run_.scope()), seat_, deadline.left_ms());
    if (status == OBJ_OK) index_ = index;
    if (status != OBJ_EEXISTS) return status;
  }
  return refuse(plan.readers);
}

// OBJ_EEXISTS: the place's last reader lives, is dropped, or has seen the end.
int Reader::find_gone(uint32_t index, const Deadline& deadline, Seat& gone) const {
  uint64_t version = 0;
  for (std::string name = run_.reader(index);; name = run_.after(gone.token)) {
    Seat seat;
    const int status = access_.read(name, deadline.left_ms(), seat, version);
    if (status == OBJ_ENOTFOUND && gone.token != 0) break;
    if (status != OBJ_OK) return status == OBJ_ENOTFOUND ? OBJ_EEXISTS : status;
    if (seat.token == 0) return OBJ_EEXISTS;
    gone = seat;
  }
  int status = access_.find_member(run_.cursor(gone.token), deadline.left_ms());
  if (status != OBJ_ENOTFOUND) return status == OBJ_OK ? OBJ_EEXISTS : status;
  uint8_t has_seen_end = 0;
  status = access_.read(run_.closed(gone.token), deadline.left_ms(), has_seen_end, version);
  if (status != OBJ_OK && status != OBJ_ENOTFOUND) return status;
  return has_seen_end != 0 ? OBJ_EEXISTS : OBJ_OK;
}

int Reader::take_place(const Plan& plan, const Deadline& deadline) {
  for (uint32_t index = 0; index < plan.readers; index++) {
    Seat gone;
    int status = find_gone(index, deadline, gone);
    seat_.first = gone.first;
    if (status == OBJ_OK) status = run_.find_last_report(gone.token, seat_.first);
    if (status == OBJ_OK) {
      status = access_.put(Access::options(run_.after(gone.token), run_.scope()), seat_,
                           deadline.left_ms());
    }
    if (status == OBJ_OK) index_ = index;
    if (status != OBJ_EEXISTS) return status;
  }
  seat_.first = 0;
  return refuse(plan.readers);
}

int Reader::refuse(uint32_t readers) {
  is_refused_ = true;
  return fail(OBJ_EEXISTS,
              "all %u readers of this run have joined: raise the writer's `readers`. A parallel "
              "analysis opens one reader, and sends its steps to the other ranks",
              readers);
}

// A reader that has met no writer does not count as one of the run.
void Reader::leave(bool has_failed) {
  if (plan_.ranks > 0 || access_.find(run_.plan(), Deadline::kQueryMs) != OBJ_ENOTFOUND)
    return has_failed ? void() : note_closed(false);
  const obj_id id = id_named(run_.reader(index_));
  (void)obj_delete(access_.client(), &id);
}

// It is put before the cursor's scope ends, so no rank takes this reader for a dead one.
void Reader::note_closed(bool has_seen_end) {
  if (is_closed_) return;
  is_closed_ = access_.put(Access::options(run_.closed(seat_.token), run_.scope()), has_seen_end,
                           Deadline::kQueryMs) == OBJ_OK;
}

int Reader::await_plan(const Deadline& deadline) {
  Plan plan;
  uint64_t version = 0;
  while (int status =
             access_.read_newer(run_.plan(), deadline.left_ms(Deadline::kSliceMs), plan, version)) {
    if (status != OBJ_ETIMEOUT) return status;
    status = deadline.check();
    if (status == OBJ_ETIMEOUT) {
      return fail(OBJ_ETIMEOUT, "no writer has opened it: check the name, or allow more time");
    }
    if (status != OBJ_OK) return status;
    if (run_.reach(Run::Stage::kAwaited, deadline.left_ms(Deadline::kQueryMs)) == kOpenAgain &&
        access_.find(run_.plan(), deadline.left_ms(Deadline::kQueryMs)) == OBJ_ENOTFOUND) {
      return fail(OBJ_ELOST, "its run was lost with a node before the first step: open it again");
    }
  }
  if (const int status = plan.check()) return status;
  if (index_ >= plan.readers) {
    int status = take_index(plan, deadline);
    if (status == OBJ_EEXISTS) status = take_place(plan, deadline);
    if (status != OBJ_OK) return status;
  }
  plan_ = plan;
  pieces_.begin(seat_.first);
  reports_.begin(seat_.first);
  return OBJ_OK;
}

// ---- steps --------------------------------------------------------------------------------------

int Reader::next(const Deadline& deadline, obj_step& step) {
  if (const int status = plan_.ranks == 0 ? await_plan(deadline) : OBJ_OK) return status;
  if (std::exchange(has_step_, false)) pieces_.begin(pieces_.step() + 1);
  if (const int status = report(deadline)) return status;
  if (const int status = await_step(deadline)) return status;
  if (const int status = pieces_.check_end()) {
    if (status == OBJ_EEND) note_closed(true);
    return pieces_.check_end();
  }
  // All ranks have joined. If their records cannot be read now, a later step tries again.
  if (nodes_.empty() && monotonic_ns() >= read_ranks_at_ns_) {
    constexpr uint64_t kAgainNs = 5'000'000'000;
    (void)run_.read_ranks(plan_, std::max(deadline.left_ms(Deadline::kQueryMs), Deadline::kSliceMs),
                          nodes_);
    read_ranks_at_ns_ = monotonic_ns() + kAgainNs;
  }
  reports_.on_whole(pieces_.step());
  has_step_ = true;
  step = {.number = pieces_.step(), .ranks = plan_.ranks, .reserved = 0, .prefix = {}};
  run_.step(step.number).copy(step.prefix, sizeof step.prefix - 1);
  return OBJ_OK;
}

int Reader::await_step(const Deadline& deadline) {
  while (true) {
    int status = pieces_.await(deadline);
    if (status != OBJ_ETIMEOUT) return status;
    status = report(deadline);
    if (status == OBJ_OK) status = check_writers(deadline);
    if (status == OBJ_OK) status = deadline.check();
    if (status == OBJ_OK) continue;
    if (status != OBJ_ETIMEOUT) return status;
    const std::string& trouble = reports_.trouble();
    return pieces_.report_missing(
        OBJ_ETIMEOUT, trouble.empty() ? "the rank is slow, or has died while others live"
                                      : "the rank may be waiting for this reader's report, which "
                                        "could not be put: " +
                                            trouble);
  }
}

int Reader::check_writers(const Deadline& deadline) {
  if (!are_writers_gone_) are_writers_gone_ = finds_writers_gone(deadline);
  if (!are_writers_gone_ || !pieces_.is_one_absent(deadline)) return OBJ_OK;
  return pieces_.report_missing(OBJ_ELOST,
                                "the stream is lost, because its writers have died or left");
}

// All ranks have joined once a step was whole, so only the first step needs a count of them.
bool Reader::finds_writers_gone(const Deadline& deadline) {
  constexpr uint64_t kJudgeEveryNs = 4'000'000'000;
  const uint64_t now_ns = monotonic_ns();
  if (pieces_.step() == 0 && now_ns < judge_at_ns_) return false;
  if (!writers_.is_over(access_, run_.writers(), deadline)) return false;
  if (pieces_.step() > 0) return true;
  if (run_.reach(Run::Stage::kAwaited, deadline.left_ms(Deadline::kQueryMs)) == kOpenAgain)
    return true;
  Run::Writers writers = Run::Writers::kGone;
  if (run_.judge(plan_, deadline.left_ms(Deadline::kQueryMs), writers) != OBJ_OK) return false;
  judge_at_ns_ = now_ns + kJudgeEveryNs;
  return writers == Run::Writers::kGone;
}

int Reader::report(const Deadline& deadline) {
  const bool is_dropped =
      !access_.is_here(id_named(cursor_)) && own_life_.is_over(access_, cursor_, deadline);
  if (is_dropped || successor_.has_come(access_, run_.after(seat_.token))) {
    return fail(OBJ_ELOST, "this reader was dropped, because its node has failed or was cut off");
  }
  reports_.send(pieces_.step(), deadline);
  return OBJ_OK;
}

int Reader::prefetch(uint32_t rank) {
  if (!has_step_) return fail(OBJ_EINVAL, "the reader has no step: call obj_stream_next() first");
  if (rank >= plan_.ranks) {
    return fail(OBJ_EINVAL, "rank %u is outside the writer's ranks = %u", rank, plan_.ranks);
  }
  pieces_.on_viewed(rank);
  return OBJ_OK;
}

int Reader::get(uint32_t rank, int32_t timeout_ms, obj_view& view) {
  if (const int status = prefetch(rank)) return status;
  const obj_id id = pieces_.id_of(rank);
  return obj_get(access_.client(), &id, timeout_ms, &view);
}

}  // namespace obj::client::stream
