// SPDX-License-Identifier: Apache-2.0
#include "client/stream/reader.hh"

#include <cinttypes>
#include <utility>

namespace obj::client::stream {

// ---- joining and leaving ------------------------------------------------------------------------

int Reader::open(const Deadline& deadline) {
  Plan plan{.readers = kReadersMax};
  if (const int status = run_.find(deadline.left_ms())) return status;
  if (const int status = run_.has_begun() ? check_run(deadline, plan) : OBJ_OK) return status;
  cursor_ = run_.cursor(token_);
  options_ = Access::options(cursor_, cursor_, OBJ_PUT_REPLACE);
  if (const int status = access_.join(run_.scope())) return status;
  if (const int status = run_.reach(Run::Stage::kAwaited, deadline.left_ms())) return status;
  if (const int status = access_.join(cursor_)) return status;
  if (const int status = access_.put(options_, reported_, deadline.left_ms())) return status;
  return take_index(plan.readers, deadline);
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

int Reader::take_index(uint32_t readers, const Deadline& deadline) {
  for (uint32_t index = 0; index < readers; index++) {
    const int status =
        access_.put(Access::options(run_.reader(index), run_.scope(), OBJ_PUT_EXCLUSIVE), token_,
                    deadline.left_ms());
    if (status == OBJ_OK) index_ = index;
    if (status != OBJ_EEXISTS) return status;
  }
  return refuse(readers);
}

int Reader::refuse(uint32_t readers) {
  is_refused_ = true;
  return fail(OBJ_EEXISTS,
              "all %u readers of this run have joined: raise the writer's `readers`. A parallel "
              "analysis opens one reader, and sends its steps to the other ranks",
              readers);
}

// A reader that has met no writer does not count as one of the run.
void Reader::leave() {
  if (plan_.ranks > 0 || access_.find(run_.plan(), Deadline::kQueryMs) != OBJ_ENOTFOUND) return;
  const obj_id id = id_named(run_.reader(index_));
  (void)obj_delete(access_.client(), &id);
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
  if (const int status = index_ < plan.readers ? OBJ_OK : take_index(plan.readers, deadline))
    return status;
  plan_ = plan;
  pieces_.begin(0);
  return OBJ_OK;
}

// ---- steps --------------------------------------------------------------------------------------

int Reader::next(const Deadline& deadline, obj_step& step) {
  if (const int status = plan_.ranks == 0 ? await_plan(deadline) : OBJ_OK) return status;
  if (std::exchange(has_step_, false)) pieces_.begin(pieces_.step() + 1);
  if (pieces_.step() - reported_ >= std::max(plan_.depth / 2, 1U)) {
    if (const int status = report(deadline)) return status;
  }
  if (const int status = await_step(deadline)) return status;
  if (const int status = pieces_.check_end()) return status;
  has_step_ = true;
  step = {.number = pieces_.step(), .ranks = plan_.ranks, .reserved = 0, .prefix = {}};
  run_.step(step.number).copy(step.prefix, sizeof step.prefix - 1);
  return OBJ_OK;
}

// The first slice is as short as a piece takes to arrive. A reader that keeps up with its writer
// thus still reports in batches, and always does before a longer wait.
int Reader::await_step(const Deadline& deadline) {
  constexpr int32_t kFirstSliceMs = 2;
  for (int32_t slice_ms = kFirstSliceMs;; slice_ms = Deadline::kSliceMs) {
    int status = pieces_.await(deadline, slice_ms);
    if (status != OBJ_ETIMEOUT) return status;
    status = report(deadline);
    if (status == OBJ_OK) status = check_writers(deadline);
    if (status == OBJ_OK) status = deadline.check();
    if (status == OBJ_ETIMEOUT)
      return pieces_.report_missing(OBJ_ETIMEOUT,
                                    "the rank is slow, or has died while others live");
    if (status != OBJ_OK) return status;
  }
}

// All ranks have joined once a step was whole, so only the first step needs a count of them.
int Reader::check_writers(const Deadline& deadline) {
  constexpr uint64_t kJudgeEveryNs = 4'000'000'000;
  // The end of the scope can overtake the reports of the last pieces.
  constexpr uint64_t kReportsNs = 300'000'000;
  const uint64_t now_ns = monotonic_ns();
  if (now_ns >= lost_at_ns_ && pieces_.is_one_absent(deadline)) {
    return pieces_.report_missing(OBJ_ELOST,
                                  "the stream is lost, because its writers have died or left");
  }
  if (lost_at_ns_ != kForeverNs || (pieces_.step() == 0 && now_ns < judge_at_ns_) ||
      access_.find(run_.writers(), deadline.left_ms(Deadline::kQueryMs)) != OBJ_ENOTFOUND) {
    return OBJ_OK;
  }
  Run::Writers writers = Run::Writers::kGone;
  if (pieces_.step() == 0) {
    const bool is_present =
        run_.reach(Run::Stage::kAwaited, deadline.left_ms(Deadline::kQueryMs)) != kOpenAgain;
    if (is_present && run_.judge(plan_, deadline.left_ms(Deadline::kQueryMs), writers) != OBJ_OK)
      return OBJ_OK;
    judge_at_ns_ = now_ns + kJudgeEveryNs;
  }
  if (writers == Run::Writers::kGone) lost_at_ns_ = monotonic_ns() + kReportsNs;
  return OBJ_OK;
}

// The writers drop a reader whose cursor is gone, so it must not be put again.
int Reader::report(const Deadline& deadline) {
  const bool is_behind = reported_ < pieces_.step();
  const auto last = reports_.collect(is_behind ? deadline.left_ms(Deadline::kSliceMs) : 0);
  if (last.value_or(OBJ_OK) != OBJ_OK) reported_ = 0;
  if (reports_.is_running()) return OBJ_OK;
  const int status = access_.find(cursor_, deadline.left_ms(Deadline::kQueryMs));
  if (status == OBJ_ENOTFOUND) {
    return fail(OBJ_ELOST, "this reader was dropped, because its node has failed or was cut off");
  }
  if (status != OBJ_OK || reported_ == pieces_.step()) return OBJ_OK;
  reported_ = pieces_.step();
  const int started = obj_put_many_async(access_.client(), &entry_, 1, Deadline::kQueryMs,
                                         &report_status_, reports_.request());
  if (started != OBJ_OK) reported_ = 0;
  return started;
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
