// SPDX-License-Identifier: Apache-2.0
#include "client/stream/cursor.hh"

#include <array>

namespace obj::client::stream {

// A seat that was lost drops its place, since nobody can tell who had it.
int Cursor::read_seat(const std::string& name, int32_t timeout_ms) {
  Seat seat;
  uint64_t version = 0;
  const int status = access_.read_newer(name, timeout_ms, seat, version);
  if (status != OBJ_OK && status != OBJ_ELOST) return status;
  // The copy must outlive the reader's node, or a new reader would begin at step 0.
  const obj_id id = id_named(name);
  if (status == OBJ_OK) (void)obj_pin(access_.client(), &id, "stream");
  is_dropped_ = seat.token == 0;
  if (is_dropped_) return OBJ_OK;
  seat_ = seat;
  passed_ = seat.first;
  gone_since_ns_.reset();
  next_seat_ = {};
  reports_ = {};
  life_ = {};
  return OBJ_OK;
}

int Cursor::await_reader(const Deadline& deadline) {
  if (has_joined()) return OBJ_OK;
  return read_seat(run_.reader(index_), deadline.left_ms(Deadline::kSliceMs));
}

void Cursor::take_in() {
  while (!is_dropped_) {
    const std::string name = has_joined() ? run_.after(seat_.token) : run_.reader(index_);
    if (!next_seat_.has_come(access_, name) || read_seat(name, Deadline::kSliceMs) != OBJ_OK) break;
  }
  if (is_dropped_ || !has_joined()) return;
  const auto name_of = [this](uint64_t step) { return run_.report(seat_.token, step); };
  while (access_.is_here(id_named(name_of(passed_ + 1)))) passed_++;
  const bool is_small = Plan{options_.ranks, options_.depth, options_.readers}.is_small();
  const GetHints hints = run_.expected_at(is_small ? seat_.node : 0);
  if (!reports_.cover(access_, hints, passed_ + 1, Window::kAheadMax, name_of)) look_up();
}

void Cursor::look_up() {
  if (!has_joined()) (void)read_seat(run_.reader(index_), Deadline::kSliceMs / 10);
  if (is_dropped_ || !has_joined()) return;
  std::array<obj_id, Window::kAheadMax> ids{};
  for (size_t found = ids.size(); found == ids.size(); passed_ += found) {
    for (size_t at = 0; at < ids.size(); at++)
      ids[at] = id_named(run_.report(seat_.token, passed_ + 1 + at));
    found = access_.count_to_last(ids);
  }
}

// A report says all by its name, so a lost one counts too. A name that the reader's node had only
// claimed for a waiting ask is also called lost, but no listing has it.
int Cursor::await_report(const Deadline& deadline) {
  if (!has_joined()) return await_reader(deadline);
  const int32_t slice_ms = deadline.left_ms(Deadline::kSliceMs);
  const obj_id id = id_named(run_.report(seat_.token, passed_ + 1));
  obj_view view{};
  const int status = obj_get(access_.client(), &id, slice_ms, &view);
  if (status == OBJ_OK) (void)obj_release(access_.client(), &view);
  if (status == OBJ_ENOTFOUND || status == OBJ_ENOMEM || status == OBJ_EUNAVAILABLE)
    return OBJ_ETIMEOUT;
  if (status == OBJ_ELOST) {
    const uint64_t before = passed_;
    (void)run_.find_last_report(seat_.token, passed_);
    return passed_ > before ? OBJ_OK : OBJ_ETIMEOUT;
  }
  if (status != OBJ_OK) return status;
  passed_++;
  return OBJ_OK;
}

// ---- a reader that is gone ----------------------------------------------------------------------

bool Cursor::is_gone(const Deadline& deadline) {
  if (!life_.is_over(access_, run_.cursor(seat_.token), deadline)) {
    gone_since_ns_.reset();
  } else if (!gone_since_ns_) {
    gone_since_ns_ = monotonic_ns();
  }
  return gone_since_ns_.has_value();
}

bool Cursor::awaits_successor() const {
  const uint64_t waited_ms = (monotonic_ns() - gone_since_ns_.value_or(0)) / 1'000'000;
  return !is_dropped_ && (options_.restart_wait_ms < 0 ||
                          waited_ms < static_cast<uint64_t>(options_.restart_wait_ms));
}

int Cursor::settle(const Deadline& deadline) {
  constexpr int32_t kLookMs = 20;
  if (is_dropped_ || !has_joined() || !is_gone(deadline)) return OBJ_ETIMEOUT;
  if (awaits_successor()) return read_seat(run_.after(seat_.token), deadline.left_ms(kLookMs));
  const std::string name = run_.after(seat_.token);
  const int status = access_.put(Access::options(name, run_.scope()), Seat{}, Deadline::kQueryMs);
  if (status == OBJ_EEXISTS) return read_seat(name, Deadline::kQueryMs);
  if (status != OBJ_OK) return OBJ_ETIMEOUT;  // a later slice tries again
  is_dropped_ = true;
  return OBJ_OK;
}

// What cannot be found out fails no end.
int Cursor::check_end(uint64_t steps, const Deadline& deadline) {
  take_in();
  life_ = {};
  if (seat_.token != 0 && passed_ + 1 >= steps) return OBJ_OK;
  if (seat_.token == 0) return steps > 1 ? OBJ_ELOST : OBJ_OK;
  if (!is_dropped_ && !is_gone(deadline)) return OBJ_OK;
  const int32_t timeout_ms = std::max(deadline.left_ms(), Deadline::kQueryMs);
  if (!is_dropped_ && access_.find(run_.after(seat_.token), timeout_ms) == OBJ_OK) {
    const int status = read_seat(run_.after(seat_.token), timeout_ms);
    return status == OBJ_OK ? check_end(steps, deadline) : OBJ_OK;
  }
  if (run_.has(run_.closed(seat_.token), timeout_ms) != OBJ_ENOTFOUND ||
      run_.find_last_report(seat_.token, passed_) != OBJ_OK || passed_ + 1 >= steps) {
    return OBJ_OK;
  }
  if (!awaits_successor()) return OBJ_ELOST;
  (void)read_seat(run_.after(seat_.token), deadline.left_ms(Deadline::kQueryMs));
  return OBJ_ETIMEOUT;
}

}  // namespace obj::client::stream
