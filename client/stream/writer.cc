// SPDX-License-Identifier: Apache-2.0
#include "client/stream/writer.hh"

#include <cinttypes>
#include <utility>

namespace obj::client::stream {

// ---- joining and leaving ------------------------------------------------------------------------

int Writer::open(const Deadline& deadline) {
  if (const int status = plan_.check()) return status;
  if (rank_ >= plan_.ranks) {
    return fail(OBJ_EINVAL, "rank %u is outside ranks = %u: count from 0", rank_, plan_.ranks);
  }
  if (const int status = run_.find(deadline.left_ms())) return status;
  if (const int status = run_.has_begun() ? check_run(deadline) : OBJ_OK) return status;
  scope_ = run_.scope();
  const std::string writers = run_.writers();
  if (const int status = access_.join(scope_)) return status;
  if (const int status = access_.join(writers)) return status;
  if (access_.find(writers, deadline.left_ms(Deadline::kQueryMs)) != OBJ_OK) {
    const obj_put_options options = Access::options(writers, writers, OBJ_PUT_REPLACE);
    if (const int status = access_.put(options, kMagic, deadline.left_ms())) return status;
  }
  if (const int status = run_.has_begun() ? OBJ_OK : agree_on_plan(deadline)) return status;
  if (const int status = run_.reach(Run::Stage::kBegun, deadline.left_ms())) return status;
  cursors_.resize(plan_.readers);
  const int status = access_.put(Access::options(run_.joined(rank_), scope_, OBJ_PUT_EXCLUSIVE),
                                 kMagic, deadline.left_ms());
  return status == OBJ_EEXISTS ? refuse(plan_) : status;
}

// It comes before this rank joins the writers' scope, which would keep a dead run alive.
int Writer::check_run(const Deadline& deadline) {
  Plan plan;
  if (const int status = run_.read_plan(deadline.left_ms(), plan)) {
    return status == OBJ_ENOTFOUND ? run_.supersede(deadline.left_ms()) : status;
  }
  bool is_taken = false;
  if (const int status = run_.has_joined(rank_, deadline.left_ms(), is_taken)) return status;
  const bool fits = plan == plan_ && !is_taken;
  if (fits && access_.find(run_.writers(), deadline.left_ms()) == OBJ_OK) return OBJ_OK;
  Run::Writers writers{};
  if (const int status = run_.judge(plan, deadline.left_ms(), writers)) return status;
  if (fits && writers != Run::Writers::kGone) return OBJ_OK;
  return writers == Run::Writers::kLiving ? refuse(plan) : run_.supersede(deadline.left_ms());
}

int Writer::agree_on_plan(const Deadline& deadline) {
  int status = access_.put(Access::options(run_.plan(), scope_, OBJ_PUT_EXCLUSIVE), plan_,
                           deadline.left_ms());
  if (status != OBJ_EEXISTS) return status;
  Plan plan;
  uint64_t version = 0;
  status = access_.read_newer(run_.plan(), deadline.left_ms(), plan, version);
  return status == OBJ_OK && plan != plan_ ? refuse(plan) : status;
}

int Writer::refuse(const Plan& plan) {
  is_refused_ = true;
  if (plan == plan_) {
    return fail(OBJ_EEXISTS,
                "rank %u is taken in a run that has a living writer: end that run, or use another "
                "name",
                rank_);
  }
  return fail(OBJ_EINVAL,
              "its living writers have ranks = %u, depth = %u and readers = %u, but this one has "
              "%u, %u and %u: pass the same on all ranks, or use another name",
              plan.ranks, plan.depth, plan.readers, plan_.ranks, plan_.depth, plan_.readers);
}

int Writer::put_mark(bool is_end, int32_t timeout_ms) {
  const Mark mark{kMagic, run_.token(), is_end ? 1U : 0U};
  const std::string name = run_.piece(step_, rank_);
  const obj_put_options options = Access::options(name, scope_, 0);
  return obj_put_with(access_.client(), nullptr, nullptr, 0, &mark, sizeof mark, timeout_ms,
                      &options);
}

int Writer::end(const Deadline& deadline) {
  while (!has_ended_) {
    const int status = put_mark(true, deadline.left_ms());
    if (status == OBJ_EEXISTS && std::exchange(is_put_unknown_, false)) {
      step_++;  // that put has taken effect
      continue;
    }
    if (status != OBJ_OK) {
      is_put_unknown_ |= is_outcome_unknown();
      return status;
    }
    has_ended_ = true;
  }
  for (uint32_t reader = 0; reader < plan_.readers;) {
    int status = await_reader(reader, deadline);
    if (status == OBJ_OK) reader++;
    if (status == OBJ_ETIMEOUT) status = deadline.check();
    if (status != OBJ_OK) return status == OBJ_ETIMEOUT ? report_slow(reader) : status;
  }
  return OBJ_OK;
}

// If these puts fail, the rank counts as one that has died.
void Writer::leave() {
  if (!has_ended_ && put_mark(false, 0) == OBJ_ETIMEOUT) return;
  (void)access_.put(Access::options(run_.left(rank_), scope_, 0), has_ended_, 0);
}

// ---- readers ------------------------------------------------------------------------------------

uint32_t Writer::slowest() const {
  return static_cast<uint32_t>(std::ranges::min_element(cursors_, {}, &Cursor::passed) -
                               cursors_.begin());
}

// These two wait for one slice.
int Writer::await_reader(uint32_t reader, const Deadline& deadline) {
  Cursor& cursor = cursors_[reader];
  if (!cursor.name.empty() || cursor.passed == Cursor::kDropped) return OBJ_OK;
  uint64_t token = 0;
  uint64_t version = 0;
  const int status =
      access_.read_newer(run_.reader(reader), deadline.left_ms(Deadline::kSliceMs), token, version);
  if (status == OBJ_OK) cursor.name = run_.cursor(token);
  if (status != OBJ_ELOST) return status;
  cursor.passed = Cursor::kDropped;
  return OBJ_OK;
}

int Writer::await_cursor(uint32_t reader, const Deadline& deadline) {
  if (const int status = await_reader(reader, deadline)) return status;
  Cursor& cursor = cursors_[reader];
  if (cursor.passed == Cursor::kDropped) return OBJ_OK;
  const int status = access_.read_newer(cursor.name, deadline.left_ms(Deadline::kSliceMs),
                                        cursor.passed, cursor.version);
  const bool is_gone =
      status == OBJ_ELOST ||
      (status == OBJ_ETIMEOUT &&
       access_.find(cursor.name, deadline.left_ms(Deadline::kQueryMs)) == OBJ_ENOTFOUND);
  if (!is_gone) return status;
  cursor.passed = Cursor::kDropped;
  return OBJ_OK;
}

int Writer::await_turn(const Deadline& deadline) {
  constexpr uint32_t kSlicesPerCheck = 20;
  for (uint32_t slices = 0;;) {
    const uint32_t reader = slowest();
    const uint64_t passed = cursors_[reader].passed;
    if (passed == Cursor::kDropped) {
      return fail(OBJ_ELOST, "no reader is left: all have closed or died; start both sides again");
    }
    if (step_ < passed + plan_.depth) return OBJ_OK;
    int status = await_cursor(reader, deadline);
    if (status == OBJ_ETIMEOUT) {
      status = deadline.check();
      if (status == OBJ_ETIMEOUT) return report_slow(reader);
      if (status == OBJ_OK && ++slices % kSlicesPerCheck == 0) status = check_pieces(deadline);
    }
    if (status != OBJ_OK) return status;
  }
}

int Writer::report_slow(uint32_t reader) const {
  if (cursors_[reader].name.empty()) {
    return fail(OBJ_ETIMEOUT, "reader %u of %u has not joined: start it, or allow more time",
                reader, plan_.readers);
  }
  return fail(OBJ_ETIMEOUT,
              "step %" PRIu64 " waits for reader %u, the slowest, which is at step %" PRIu64
              "%s: allow more time, or raise depth (%u)",
              step_, reader, cursors_[reader].passed,
              plan_.ranks > 1 ? " and may be waiting for another rank" : "", plan_.depth);
}

// ---- pieces -------------------------------------------------------------------------------------

// Only this rank can tell a piece that was deleted, or lost before its report, from a late one.
int Writer::check_pieces(const Deadline& deadline) {
  const uint64_t number = cursors_[slowest()].passed;
  const obj_id id = id_named(run_.piece(number, rank_));
  obj_presence found{};
  (void)obj_lookup(access_.client(), &id, 1, deadline.left_ms(Deadline::kQueryMs), &found);
  if (found.status != OBJ_ENOTFOUND) return OBJ_OK;
  return fail(OBJ_ELOST,
              "this rank's piece of step %" PRIu64 " is lost or deleted: start both sides again",
              number);
}

// This node frees its copies before it takes the next request, so a put need not wait for the rest.
int Writer::delete_passed(const Deadline& deadline) {
  const uint64_t passed = std::min(cursors_[slowest()].passed, step_);
  if (passed == deleted_) return OBJ_OK;
  while (deletes_.is_running()) {
    if (const auto status = deletes_.collect(deadline.left_ms(Deadline::kSliceMs))) {
      if (*status == OBJ_OK) deleting_.clear();
    } else if (const int end = deadline.check()) {
      if (end != OBJ_ETIMEOUT) return end;
      return fail(OBJ_ETIMEOUT,
                  "the cluster has not freed the steps that were read: see `objctl doctor`");
    }
  }
  for (; deleted_ < passed; deleted_++) deleting_.push_back(id_named(run_.piece(deleted_, rank_)));
  delete_statuses_.resize(deleting_.size());
  return obj_delete_many_async(access_.client(), deleting_.data(), deleting_.size(),
                               delete_statuses_.data(), deletes_.request());
}

int Writer::reserve(const Deadline& deadline, obj_put_options& options) {
  if (has_ended_) return fail(OBJ_EINVAL, "this rank has ended, and takes no more steps");
  // The last put may have lacked the room of pieces that the readers have passed since.
  for (uint32_t reader = 0; !reserved_.empty() && reader < plan_.readers; reader++) {
    if (cursors_[reader].passed < step_) (void)await_cursor(reader, deadline);
  }
  if (const int status = await_turn(deadline)) return status;
  if (const int status = delete_passed(deadline)) return status;
  reserved_ = run_.piece(step_, rank_);
  options.flags |= OBJ_PUT_KEEP;
  options.name = reserved_.c_str();
  options.scope = scope_.c_str();
  return OBJ_OK;
}

int Writer::advance() {
  if (reserved_.empty())
    return fail(OBJ_EINVAL, "no step is reserved: call obj_stream_reserve() first");
  reserved_.clear();
  is_put_unknown_ = false;
  step_++;
  return OBJ_OK;
}

int Writer::finish_put(int status, uint64_t data_bytes) {
  if (status == OBJ_OK || (status == OBJ_EEXISTS && is_put_unknown_)) return advance();
  is_put_unknown_ |= is_outcome_unknown();
  if (status != OBJ_ENOMEM) return status;
  return fail(OBJ_ENOMEM,
              "depth = %u pieces of %" PRIu64
              " bytes for each rank do not fit into memory: lower "
              "depth, or give objd more memory or storage; %s",
              plan_.depth, data_bytes, std::string(last_error()).c_str());
}

}  // namespace obj::client::stream
