// SPDX-License-Identifier: Apache-2.0
#include "client/api/multi_get.hh"

#include <algorithm>
#include <utility>

#include "client/api/answers.hh"
#include "client/api/get_batch.hh"
#include "client/api/get_calls.hh"

namespace obj::client {

MultiGet::MultiGet(Client& client, std::vector<Target> targets, int32_t timeout_ms, bool if_exists,
                   std::span<obj_view> views, std::span<int> statuses)
    : Batch(deadline_after_ms(monotonic_ns(), timeout_ms)),
      client_(client),
      targets_(std::move(targets)),
      views_(views),
      is_poll_(timeout_ms == 0),
      if_exists_(if_exists),
      results_(statuses) {
  std::ranges::fill(views, obj_view{});
  members_.reserve(targets_.size());  // nothing may throw once it holds pins
  for (size_t i = 0; i < targets_.size(); i++) {
    if (!targets_[i]) results_.refuse(i, fail(OBJ_EINVAL, "it is no ticket, or a damaged one"));
  }
  view_hits();
  reserve_cells();
  if (members_.empty()) step_ = Step::kOver;
}

bool MultiGet::try_view(size_t index) {
  return client_.reader().try_view(targets_[index]->id, views_[index]) ==
         LocalReader::Attempt::kViewed;
}

// A call that waits holds no view: see "Admission" in docs/internals/memory.md.
void MultiGet::view_hits() {
  bool must_wait = false;
  for (size_t i = 0; i < targets_.size() && !must_wait; i++) {
    must_wait = targets_[i] && !try_view(i) && !is_poll_;
  }
  for (size_t i = 0; i < targets_.size(); i++) {
    if (views_[i].data == nullptr) continue;
    must_wait ? (void)client_.reader().release(views_[i]) : results_.set(i, OBJ_OK);
  }
}

void MultiGet::reserve_cells() {
  for (size_t i = 0; i < targets_.size(); i++) {
    if (!results_.is_open(i)) continue;
    const auto cell = reserve_cell(client_);
    cell ? members_.push_back({i, *cell}) : results_.refuse(i, cell.error());
  }
}

// A long call that has begun must be ended, whatever happens.
bool MultiGet::has_more() const { return step_ != Step::kOver && (!is_stopped() || call_ != 0); }

void MultiGet::choose_form(const Room& room) {
  const bool is_short = members_.size() <= std::min(room.tags, session::kMoreRequestsMax);
  if (is_poll_ || is_short) return go_to(Step::kGet);
  call_ = next_call_number();
  go_to(Step::kAdd);
}

void MultiGet::go_to(Step step) {
  step_ = step;
  const bool starts_call = step == Step::kWait || (step == Step::kGet && call_ == 0);
  if (starts_call) is_late_ = !is_poll_ && monotonic_ns() >= deadline_ns();
}

std::optional<size_t> MultiGet::next(const Room& room, Order& order) {
  if (step_ == Step::kChoose) choose_form(room);
  order.call = call_;
  if (is_stopped() || step_ == Step::kEnd) {
    if (in_flight > 0) return std::nullopt;
    order.kind = Order::Kind::kCallEnd;
    go_to(Step::kOver);
    return 0;
  }
  if (step_ == Step::kAdd) {
    order.kind = Order::Kind::kCallAdd;
    name(members_[added_], order);
    if (++added_ == members_.size()) go_to(Step::kWait);
    return 0;
  }
  if (step_ == Step::kGet) return next_get(order);
  if (in_flight > 0) return std::nullopt;
  order.kind = Order::Kind::kCallWait;
  order.deadline_ns = deadline_ns();
  return 0;
}

void MultiGet::name(const Member& member, Order& order) const {
  const Ticket& target = *targets_[member.index];
  order.id = target.id;
  order.hints = {target.node, if_exists_};
}

size_t MultiGet::next_get(Order& order) {
  const size_t place = asked_++;
  const Member& member = members_[place];
  const bool is_short = call_ == 0 && !is_poll_;
  order.kind = Order::Kind::kGet;
  name(member, order);
  order.deadline_ns = is_short ? deadline_ns() : 0;
  order.pin_cell = member.pin_cell;
  order.more = is_short && asked_ < members_.size();
  order.member = call_ == 0 ? 0 : static_cast<uint32_t>(place);
  if (asked_ == members_.size()) go_to(call_ == 0 ? Step::kOver : Step::kEnd);
  return place;
}

void MultiGet::on_end(size_t entry, Operation& operation) {
  const Order::Kind kind = operation.order().kind;
  if (kind != Order::Kind::kGet) {
    if (!operation.succeeded()) stop(status_of(operation));
    if (kind == Order::Kind::kCallWait && step_ == Step::kWait) go_to(Step::kGet);
    return;
  }
  Member& member = members_[entry];
  if (operation.succeeded()) {
    member.pinned = operation.answer();
    return;
  }
  client_.reader().put_back(member.pin_cell);
  // "Not found" promises that no node has the object.
  if (is_late_ && status_of(operation) == OBJ_ENOTFOUND) {
    return results_.set(member.index, OBJ_ETIMEOUT);
  }
  results_.record(member.index, operation);
}

// Here and not in on_end(), because an object in the fallback file must be read.
void MultiGet::fill_view(const Member& member) {
  const Status status =
      client::fill_view(client_, member.pin_cell, *member.pinned, views_[member.index]);
  status == OBJ_OK ? results_.set(member.index, status) : results_.refuse(member.index, status);
}

Status MultiGet::finish() {
  for (size_t place = 0; place < members_.size(); place++) {
    const Member& member = members_[place];
    if (member.pinned) fill_view(member);
    if (place >= asked_) client_.reader().put_back(member.pin_cell);
  }
  results_.close(stop_cause());
  // A local object needs no daemon, so one that is silent must not cost its view.
  for (const Member& member : members_) {
    const Status status = results_.status(member.index);
    if (status != OBJ_ETIMEOUT && status != OBJ_ELIMIT) continue;
    if (try_view(member.index)) results_.set(member.index, OBJ_OK);
  }
  return results_.report("got");
}

}  // namespace obj::client
