// SPDX-License-Identifier: Apache-2.0
#include "client/api/get_batch.hh"

#include <algorithm>
#include <cstring>

#include "base/clock.hh"
#include "client/api/answers.hh"
#include "client/api/blocking_run.hh"
#include "client/api/get_calls.hh"

namespace obj::client {
namespace {

// In which an object of another node arrives, if it is not large or that node not busy.
constexpr uint64_t kFirstTurnNs = 100'000'000;
constexpr uint64_t kShortestTurnNs = 1'000'000;  // what objd is told is whole milliseconds

}  // namespace

Status GetBatch::add(size_t index, const ObjectId& id) {
  const auto cell = reserve_cell(client_);
  if (!cell) return cell.error();
  indices_.push_back(index);
  orders_.push_back(get_order(id, deadline_ns_, *cell));
  return OBJ_OK;
}

void GetBatch::run(std::span<obj_view> views, std::span<int> statuses) {
  // Until it is known better. Who gives no time asks this node only; who gave some asks all, even
  // if it is up already.
  const Status unasked = began_ns_ < deadline_ns_ ? OBJ_ETIMEOUT : OBJ_ENOTFOUND;
  for (const size_t index : indices_) statuses[index] = unasked;
  uint64_t longest_ns = kFirstTurnNs;
  // Longer each time, since a pull that nobody comes back for within a second begins anew.
  while (ask_once(longest_ns, views, statuses)) longest_ns *= 2;
  for (const Order& order : orders_) client_.reader().put_back(order.pin_cell);
}

// True: to be continued, since some have had no more than a turn.
bool GetBatch::ask_once(uint64_t longest_ns, std::span<obj_view> views, std::span<int> statuses) {
  const uint64_t fair_ns = fair_turn_ns(longest_ns);
  // What is somewhere comes, and gives its tag back: only what is missing has to.
  const bool needs_turns = missing_ > client_.progress().waits_max();
  const bool are_asked = needs_turns ? ask(fair_ns, kForeverNs, views, statuses)
                                     : ask(kForeverNs, fair_ns, views, statuses);
  if (are_asked && !needs_turns) return false;
  return failure_ == OBJ_OK && !orders_.empty() && monotonic_ns() < deadline_ns_;
}

// So that each has a turn before the time is up. kForeverNs: there is a tag for each.
uint64_t GetBatch::fair_turn_ns(uint64_t longest_ns) const {
  const size_t at_once = client_.progress().waits_max();
  if (orders_.size() <= at_once) return kForeverNs;
  if (deadline_ns_ == kForeverNs) return longest_ns;
  const uint64_t turns = (orders_.size() + at_once - 1) / at_once;
  const uint64_t now_ns = monotonic_ns();
  const uint64_t left_ns = deadline_ns_ > now_ns ? deadline_ns_ - now_ns : 0;
  return std::clamp(left_ns / turns, kShortestTurnNs, longest_ns);
}

// Asks for all that are wanted, and returns when these have ended. False: not all could be asked
// for, since none came for `patience_ns`.
bool GetBatch::ask(uint64_t turn_ns, uint64_t patience_ns, std::span<obj_view> views,
                   std::span<int> statuses) {
  for (size_t i = 0; i < orders_.size(); i++) {
    orders_[i].more = i + 1 < orders_.size();  // the daemon brings them as one bundle
    orders_[i].turn_ns = turn_ns;
  }
  const uint64_t gives_up_ns = give_up_ns(client_, deadline_ns_);
  asked_.clear();
  Waiter waiter;
  const bool are_asked = start(waiter, patience_ns);
  if (!are_asked) {
    for (obj_request* const each : asked_) (void)client_.progress().cancel(*each, true);
  }
  client_.progress().wait(waiter, gives_up_ns);
  collect(views, statuses);
  return are_asked;
}

bool GetBatch::start(Waiter& waiter, uint64_t patience_ns) {
  in_time_ = 0;
  uint64_t now_ns = monotonic_ns();
  if (now_ns < deadline_ns_) {
    // Those that there are tags for. From then on each that comes makes room for another.
    failure_ = start_until(waiter, now_ns);
    now_ns = monotonic_ns();
    if (now_ns < deadline_ns_) in_time_ = asked_.size();
    if (failure_ != OBJ_ELIMIT) return true;
  }
  while (now_ns < deadline_ns_) {
    const size_t before = asked_.size();
    const uint64_t left_ns = deadline_ns_ - now_ns;
    failure_ = start_until(waiter, now_ns + std::min(left_ns, patience_ns));
    now_ns = monotonic_ns();
    if (now_ns < deadline_ns_) in_time_ = asked_.size();
    if (failure_ != OBJ_ELIMIT) return true;
    if (asked_.size() == before && now_ns < deadline_ns_) {
      failure_ = OBJ_OK;
      return false;
    }
  }
  failure_ = start_until(waiter, give_up_ns(client_, deadline_ns_));
  return true;
}

// OBJ_ELIMIT: there was no tag for the next one.
Status GetBatch::start_until(Waiter& waiter, uint64_t until_ns) {
  const auto rest = std::span(orders_).subspan(asked_.size());
  const auto started = client_.progress().start_all(rest, waiter, until_ns, asked_);
  return started ? OBJ_OK : started.error();
}

// Takes out what has come, or never will.
void GetBatch::collect(std::span<obj_view> views, std::span<int> statuses) {
  if (!is_cause_final_) cause_.front() = '\0';  // it may not hold any more
  missing_ = 0;
  size_t left = 0;
  for (size_t i = 0; i < orders_.size(); i++) {
    const size_t index = indices_[i];
    if (i >= asked_.size()) {
      missing_++;
      if (failure_ != OBJ_OK) statuses[index] = failure_;
    } else if (finish(*asked_[i], i < in_time_, views[index], statuses[index])) {
      continue;
    }
    indices_[left] = index;
    orders_[left++] = orders_[i];
  }
  indices_.erase(indices_.begin() + static_cast<ptrdiff_t>(left), indices_.end());
  orders_.erase(orders_.begin() + static_cast<ptrdiff_t>(left), orders_.end());
}

// False: it may come if it is asked for again; its pin cell is kept for that.
bool GetBatch::finish(Operation& operation, bool was_in_time, obj_view& view, int& status) {
  Progress& progress = client_.progress();
  if (progress.abandon(operation)) {
    status = OBJ_ETIMEOUT;
    return true;
  }
  const Status end = status_of(operation);
  const bool may_come = end == OBJ_ENOTFOUND || end == OBJ_ETIMEOUT || end == OBJ_ECANCELLED;
  // Who asks too late, or gives up, learns nothing of other nodes: what was known before stands.
  const bool is_answer = end != OBJ_ECANCELLED && (end != OBJ_ENOTFOUND || was_in_time);
  if (is_answer) status = end;
  if (may_come && end != OBJ_ETIMEOUT) missing_++;
  if (end == OBJ_OK) {
    status = fill_view(client_, operation, view);
  } else {
    note_cause(operation, !may_come);
    if (!may_come) client_.reader().put_back(operation.order().pin_cell);
  }
  progress.recycle(operation);
  return !may_come;
}

void GetBatch::note_cause(const Operation& operation, bool is_final) {
  const bool is_known = cause_.front() != '\0' && (is_cause_final_ || !is_final);
  if (operation.detail == nullptr || is_known) return;
  is_cause_final_ = is_final;
  (void)report(operation);
  std::strncpy(cause_.data(), last_error(), cause_.size() - 1);
}

}  // namespace obj::client
