// SPDX-License-Identifier: Apache-2.0
#include "client/stream/writer.hh"

#include <unistd.h>

#include <array>
#include <atomic>
#include <cinttypes>
#include <utility>

namespace obj::client::stream {
namespace {

// The last ranks that this process has ended. It takes no lock, which a fork could leave held.
class EndedRanks {
 public:
  void add(uint64_t run, uint32_t rank) { keys_[added_++ % keys_.size()] = key_of(run, rank); }
  [[nodiscard]] bool has(uint64_t run, uint32_t rank) const {
    const uint64_t key = key_of(run, rank);
    return std::ranges::any_of(keys_, [key](const auto& each) { return each == key; });
  }

 private:
  // A run's token is random.
  static uint64_t key_of(uint64_t run, uint32_t rank) {
    return run ^ (static_cast<uint64_t>(::getpid()) << 32 | rank);
  }

  std::array<std::atomic<uint64_t>, 4096> keys_{};
  std::atomic<size_t> added_ = 0;
};

constinit EndedRanks ended_ranks;

}  // namespace

// ---- joining and leaving ------------------------------------------------------------------------

int Writer::open(const Deadline& deadline, bool /*is_last*/) {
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
  for (uint32_t index = 0; index < plan_.readers; index++)
    cursors_.emplace_back(access_, run_, options_, index);
  const int status = access_.put(Access::options(run_.joined(rank_), scope_),
                                 Joined{.node = access_.node()}, deadline.left_ms());
  return status == OBJ_EEXISTS ? refuse(plan_) : status;
}

// A launch with too few ranks may be one of several that write the stream together.
bool Writer::may_work_beside(const Plan& plan) const {
  return plan.has_shape_of(plan_) && (plan.launch == plan_.launch || launch_.ranks < plan_.ranks);
}

// It comes before this rank joins the writers' scope, which would keep a dead run alive.
int Writer::check_run(const Deadline& deadline) {
  Plan plan;
  if (const int status = run_.read_plan(deadline.left_ms(), plan)) {
    return status == OBJ_ENOTFOUND ? run_.supersede(deadline.left_ms()) : status;
  }
  const int joined = run_.has(run_.joined(rank_), deadline.left_ms());
  if (joined != OBJ_OK && joined != OBJ_ENOTFOUND) return joined;
  if (plan.has_shape_of(plan_) && ended_ranks.has(run_.token(), rank_))
    return await_next_run(deadline);
  const bool fits = may_work_beside(plan) && joined != OBJ_OK;
  const bool is_awaited = fits && plan.launch == plan_.launch;
  if (is_awaited && access_.find_member(run_.writers(), deadline.left_ms()) == OBJ_OK)
    return OBJ_OK;
  Run::Writers writers{};
  if (const int status = run_.judge(plan, deadline.left_ms(), writers)) return status;
  if (fits && writers == Run::Writers::kLiving) return OBJ_OK;
  if (is_awaited && writers == Run::Writers::kLate) return OBJ_OK;
  return writers == Run::Writers::kLiving ? refuse(plan) : run_.supersede(deadline.left_ms());
}

// The other ranks will come to the run that this process has ended, and would mix it with the next.
// A count reads records of all ranks, so it follows the end of the writers' scope, or a long pause.
int Writer::await_next_run(const Deadline& deadline) {
  constexpr uint64_t kCountEveryNs = 4'000'000'000;
  Life life;
  bool was_over = false;
  for (uint64_t count_at_ns = 0;;) {
    const bool is_over = life.is_over(access_, run_.writers(), deadline);
    if ((is_over && !was_over) || monotonic_ns() >= count_at_ns) {
      Run::Writers writers = Run::Writers::kLiving;
      const int status = run_.judge(plan_, deadline.left_ms(), writers);
      if (status == OBJ_OK && writers == Run::Writers::kGone)
        return run_.supersede(deadline.left_ms());
      count_at_ns = monotonic_ns() + kCountEveryNs;
    }
    was_over = is_over;
    int status = run_.await_other_head(deadline.left_ms(Deadline::kSliceMs));
    if (status == OBJ_OK) return kOpenAgain;
    if (status == OBJ_ETIMEOUT) status = deadline.check();
    if (status == OBJ_ETIMEOUT) {
      return fail(OBJ_ETIMEOUT,
                  "rank %u has ended in its last run, which other ranks have not left: allow more "
                  "time, or use a name for each run",
                  rank_);
    }
    if (status != OBJ_OK) return status;
  }
}

int Writer::agree_on_plan(const Deadline& deadline) {
  int status = access_.put(Access::options(run_.plan(), scope_), plan_, deadline.left_ms());
  if (status != OBJ_EEXISTS) return status;
  Plan plan;
  uint64_t version = 0;
  status = access_.read_newer(run_.plan(), deadline.left_ms(), plan, version);
  return status == OBJ_OK && !may_work_beside(plan) ? refuse(plan) : status;
}

int Writer::refuse(const Plan& plan) {
  is_refused_ = true;
  if (may_work_beside(plan)) {
    return fail(OBJ_EEXISTS,
                "rank %u is taken in a run that has a living writer: end that run, or use another "
                "name",
                rank_);
  }
  if (plan.has_shape_of(plan_)) {
    return fail(OBJ_EEXISTS,
                "its living writers are of another launch: end that job, or use another name; "
                "launches that write it together need the same OBJRUN_LAUNCH");
  }
  return fail(OBJ_EINVAL,
              "its living writers have ranks = %u, depth = %u and readers = %u, but this one has "
              "%u, %u and %u: pass the same on all ranks, or use another name",
              plan.ranks, plan.depth, plan.readers, plan_.ranks, plan_.depth, plan_.readers);
}

int Writer::put_mark(bool is_end, int32_t timeout_ms) {
  const Mark mark{kMagic, run_.token(), is_end ? 1U : 0U};
  const std::string name = run_.piece(step_, rank_);
  const obj_put_options options = Access::options(name, scope_);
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
    ended_ranks.add(run_.token(), rank_);
  }
  for (Cursor& cursor : cursors_) {
    while (!cursor.has_joined()) {
      int status = cursor.await_reader(deadline);
      if (status == OBJ_ETIMEOUT) status = deadline.check();
      if (status != OBJ_OK) return status == OBJ_ETIMEOUT ? report_slow(cursor) : status;
    }
  }
  return check_readers(deadline);
}

int Writer::check_readers(const Deadline& deadline) {
  while (true) {
    bool may_restart = false;
    for (Cursor& cursor : cursors_) {
      const int status = cursor.check_end(step_, deadline);
      if (status == OBJ_OK) return OBJ_OK;
      may_restart |= status == OBJ_ETIMEOUT;
    }
    const int status = may_restart ? deadline.check() : OBJ_ELOST;
    if (status == OBJ_ECANCELLED) return status;
    if (status == OBJ_OK) continue;
    return fail(static_cast<Status>(status),
                "no reader is left: all have died, and steps are unread; start %s again",
                may_restart ? "the reader" : "both sides");
  }
}

// If these puts fail, the rank counts as one that has died.
void Writer::leave(bool /*has_failed*/) {
  const int status = has_ended_ ? OBJ_OK : put_mark(false, 0);
  if (status == OBJ_ETIMEOUT || status == OBJ_EUNAVAILABLE) return;
  (void)access_.put(Access::options(run_.left(rank_), scope_), has_ended_, 0);
}

// ---- readers ------------------------------------------------------------------------------------

Cursor& Writer::slowest() { return *std::ranges::min_element(cursors_, {}, &Cursor::passed); }

// No piece can go before all readers have joined.
void Writer::take_in() {
  for (Cursor& cursor : cursors_) {
    cursor.take_in();
    if (!cursor.has_joined()) return;
  }
}

int Writer::await_turn(const Deadline& deadline) {
  constexpr uint32_t kSlicesPerCheck = 20;
  take_in();
  for (uint32_t slices = 0;;) {
    Cursor& cursor = slowest();
    if (cursor.is_dropped()) {
      return fail(OBJ_ELOST, "no reader is left: all have closed or died; start both sides again");
    }
    if (step_ < cursor.passed() + plan_.depth) return OBJ_OK;
    int status = cursor.await_report(deadline);
    if (status == OBJ_ETIMEOUT) status = cursor.settle(deadline);
    if (status == OBJ_ETIMEOUT) {
      status = deadline.check();
      const bool checks = ++slices % kSlicesPerCheck == 0;
      if (status == OBJ_ETIMEOUT || checks) cursor.look_up();
      const bool waits = !cursor.is_dropped() && step_ >= cursor.passed() + plan_.depth;
      if (status == OBJ_ETIMEOUT) status = waits ? report_slow(cursor) : OBJ_OK;
      if (status == OBJ_OK && checks && waits) status = check_pieces(deadline);
    }
    if (status != OBJ_OK) return status;
    cursor.take_in();
  }
}

int Writer::report_slow(const Cursor& cursor) const {
  if (!cursor.has_joined()) {
    return fail(OBJ_ETIMEOUT, "reader %u of %u has not joined: start it, or allow more time",
                cursor.index(), plan_.readers);
  }
  return fail(OBJ_ETIMEOUT,
              "step %" PRIu64 " waits for reader %u, the slowest, which is at step %" PRIu64
              "%s: allow more time, or raise depth (%u)",
              step_, cursor.index(), cursor.passed(),
              plan_.ranks > 1 ? " and may be waiting for another rank" : "", plan_.depth);
}

// ---- pieces -------------------------------------------------------------------------------------

// Only this rank can tell a piece that was deleted from a late one.
int Writer::check_pieces(const Deadline& deadline) {
  const uint64_t number = slowest().passed();
  const obj_id id = id_named(run_.piece(number, rank_));
  obj_presence found{};
  (void)obj_lookup(access_.client(), &id, 1, deadline.left_ms(Deadline::kQueryMs), &found);
  if (found.status != OBJ_ENOTFOUND && found.status != OBJ_ELOST) return OBJ_OK;
  return fail(OBJ_ELOST,
              "this rank's piece of step %" PRIu64 " is lost or deleted: start both sides again",
              number);
}

int Writer::start_deletes() {
  const uint64_t passed = std::min(slowest().passed(), step_);
  if (passed <= deleted_) return OBJ_OK;
  for (; deleted_ < passed; deleted_++) deletions_.add(id_named(run_.piece(deleted_, rank_)));
  return deletions_.start();
}

// This node frees its copies before it takes the next request, so a put need not wait for the rest.
// Small pieces share a delete, and wait for the last one only when many have gathered.
int Writer::delete_passed(const Deadline& deadline) {
  const uint64_t passed = std::min(slowest().passed(), step_);
  const uint64_t count = passed - std::min(passed, deleted_);
  const bool is_urgent = deleted_ < large_end_ || count >= 16 * Window::kAheadMax;
  if (count < (is_urgent ? 1 : Window::kAheadMax)) return OBJ_OK;
  while (!deletions_.is_idle(is_urgent ? deadline.left_ms(Deadline::kSliceMs) : 0)) {
    if (!is_urgent) return OBJ_OK;
    const int status = deadline.check();
    if (status == OBJ_ETIMEOUT) {
      return fail(OBJ_ETIMEOUT,
                  "the cluster has not freed the steps that were read: see `objctl doctor`");
    }
    if (status != OBJ_OK) return status;
  }
  return start_deletes();
}

// A put may also be slow for its copy, and a reader is dropped only for a lack of room.
void Writer::make_room() {
  take_in();
  Cursor& cursor = slowest();
  if (monotonic_ns() >= look_at_ns_ && cursor.passed() < step_) {
    cursor.look_up();
    const obj_id id = id_named(reserved_);
    obj_info info{};
    const bool has_waited = look_at_ns_ != 0 && cursor.passed() <= deleted_;
    if (has_waited && obj_stat(access_.client(), &id, &info) == OBJ_ENOTFOUND)
      (void)cursor.settle(Deadline(Deadline::kSliceMs, options_));
    look_at_ns_ = monotonic_ns() + uint64_t{Deadline::kSliceMs} * 1'000'000;
  }
  if (deletions_.is_idle(0)) (void)start_deletes();
}

int Writer::reserve(const Deadline& deadline, obj_put_options& options) {
  if (has_ended_) return fail(OBJ_EINVAL, "this rank has ended, and takes no more steps");
  if ((options.flags & OBJ_PUT_CACHE) != 0)
    return fail(OBJ_EINVAL, "a piece must stay until it is read: leave OBJ_PUT_CACHE out");
  if (!reserved_.empty()) make_room();  // its put may lack that
  if (const int status = await_turn(deadline)) return status;
  if (const int status = delete_passed(deadline)) return status;
  if (reserved_.empty()) reserved_ = run_.piece(step_, rank_);
  options.name = reserved_.c_str();
  options.scope = scope_.c_str();
  return OBJ_OK;
}

int Writer::advance() {
  if (reserved_.empty())
    return fail(OBJ_EINVAL, "no step is reserved: call obj_stream_reserve() first");
  constexpr uint64_t kLargeBytes = 64 << 10;
  if (access_.size_here(id_named(reserved_)).value_or(kLargeBytes) >= kLargeBytes)
    large_end_ = step_ + 1;
  reserved_.clear();
  look_at_ns_ = 0;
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
