// SPDX-License-Identifier: Apache-2.0
#include "client/calls/multi_get.hh"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <memory>
#include <utility>

#include "client/calls/answers.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/batch_results.hh"
#include "client/calls/get_calls.hh"

namespace obj::client {
namespace {

constexpr int kNoResultYet = 1;

std::optional<Ticket> target_of(const GetMany& call, size_t index) {
  if (call.tickets.empty()) return Ticket{id_of(call.ids[index])};
  return Ticket::decode(std::bit_cast<Ticket::Bytes>(call.tickets[index]));
}

// Takes all views or none.
bool view_all(Client& client, const GetMany& call) {
  for (size_t i = 0; i < call.views.size(); i++) {
    const auto target = target_of(call, i);
    if (!target || client.reader().try_view<false>(target->id, call.views[i]) !=
                       LocalReader::Attempt::kViewed) {
      (void)release_many(client, call.views.first(i));
      return false;
    }
  }
  client.reader().note_uses(call.views);
  return true;
}

Status set_all(const GetMany& call, Status status) {
  std::ranges::fill(call.views, obj_view{});
  std::ranges::fill(call.statuses, status);
  return status;
}

// The most useful failure is one that more time would not have avoided, then one that objd
// explains.
int weight_of(const Operation& failed) {
  const Status status = status_of(failed);
  const bool is_final = status != OBJ_ENOTFOUND && status != OBJ_ETIMEOUT;
  return (is_final ? 2 : 0) + (failed.detail != nullptr ? 1 : 0);
}

}  // namespace

Status get_many(Client& client, const GetMany& call) {
  if (const Status status = check_get_flags(call.flags); status != OBJ_OK) {
    return set_all(call, status);
  }
  if (!client.liveness().usable()) return set_all(call, client.why_unusable());
  if (view_all(client, call)) {
    std::ranges::fill(call.statuses, OBJ_OK);
    return OBJ_OK;
  }
  set_all(call, OBJ_ENOMEM);  // stays so if an allocation throws
  return run_batch(client, std::make_unique<MultiGet>(client, call, MultiGet::Caller::kBlocks));
}

OrStatus<obj_request*> start_get_many(Client& client, const GetMany& call) {
  if (const Status status = check_get_flags(call.flags); status != OBJ_OK) {
    return std::unexpected(status);
  }
  std::unique_ptr<Batch> batch =
      std::make_unique<MultiGet>(client, call, MultiGet::Caller::kGoesOn);
  const auto started = client.progress().start_batch(batch);
  if (started) return started;
  batch->stop(started.error());
  (void)batch->finish();
  (void)release_many(client, call.views);
  return started;
}

MultiGet::MultiGet(Client& client, const GetMany& call, Caller caller)
    : Batch(deadline_of_call(call.timeout_ms)),
      client_(client),
      views_(call.views),
      statuses_(call.statuses),
      timeout_ms_(call.timeout_ms),
      flags_(call.flags),
      caller_(caller) {
  targets_.reserve(views_.size());
  members_.reserve(views_.size());  // nothing may throw once it holds pins
  for (size_t i = 0; i < views_.size(); i++) targets_.push_back(target_of(call, i));
  std::ranges::fill(views_, obj_view{});
  // A call that waits holds no view: see "Admission" in docs/internals/memory.md. Hits are the
  // first to get pin cells.
  if (!view_hits() && !is_poll()) {
    for (size_t i = 0; i < views_.size(); i++) {
      if (client_.reader().release(views_[i])) add_member(i);
    }
  }
  client_.reader().note_uses(views_);
  const auto hits = std::ssize(members_);
  for (size_t i = 0; i < views_.size(); i++) {
    if (statuses_[i] == OBJ_ENOTFOUND) add_member(i);
  }
  // objd counts the uses in the order of the members.
  if (hits > 0) std::ranges::sort(members_, {}, &Member::index);
  if (members_.empty()) step_ = Step::kOver;
}

// Gives each entry the status that it has without objd. False: an object is missing.
bool MultiGet::view_hits() {
  bool has_all = true;
  for (size_t i = 0; i < views_.size(); i++) {
    statuses_[i] = OBJ_EINVAL;
    if (!targets_[i]) continue;
    switch (client_.reader().try_view<false>(targets_[i]->id, views_[i])) {
      case LocalReader::Attempt::kViewed: statuses_[i] = OBJ_OK; break;
      case LocalReader::Attempt::kNoCell:
        statuses_[i] = OBJ_ELIMIT;
        lacks_pins_ = true;
        break;
      case LocalReader::Attempt::kAskDaemon:
        statuses_[i] = OBJ_ENOTFOUND;
        has_all = false;
        break;
    }
  }
  return has_all;
}

void MultiGet::add_member(size_t index) {
  const auto cell = client_.pins().take();
  if (cell) members_.push_back({index, *cell});
  statuses_[index] = cell ? kNoResultYet : int{OBJ_ELIMIT};
  lacks_pins_ |= !cell;
}

bool MultiGet::try_view(size_t index) {
  return client_.reader().try_view(targets_[index]->id, views_[index]) ==
         LocalReader::Attempt::kViewed;
}

// The short form costs objd less. A caller that goes on needs the tags for its next requests.
uint32_t MultiGet::tags_together() const {
  if (step_ != Step::kChoose || caller_ == Caller::kGoesOn) return 0;
  return members_.size() <= session::kMoreRequestsMax ? static_cast<uint32_t>(members_.size()) : 0;
}

void MultiGet::choose_form(const Room& room) {
  const bool is_short =
      is_poll() || members_.size() <= std::min(room.tags, session::kMoreRequestsMax);
  step_ = is_short ? Step::kGet : Step::kAdd;
  call_ = is_short ? 0 : next_batch_number();
}

std::optional<size_t> MultiGet::next(const Room& room, Order& order) {
  if (step_ == Step::kChoose) choose_form(room);
  order.call = call_;
  if (step_ == Step::kAdd) {
    order.kind = Order::Kind::kCallAdd;
    name(members_[added_], order);
    if (++added_ == members_.size()) step_ = Step::kWait;
    return 0;
  }
  if (step_ == Step::kGet) return next_get(order);
  if (in_flight > 0) return std::nullopt;
  order.kind = Order::Kind::kCallWait;
  order.deadline_ns = deadline_ns();
  order.timeout_ms = timeout_ms_;
  return 0;
}

void MultiGet::name(const Member& member, Order& order) const {
  const Ticket& target = *targets_[member.index];
  order.id = target.id;
  order.hints = hints_from(flags_, target.node);
}

size_t MultiGet::next_get(Order& order) {
  const size_t place = asked_++;
  const Member& member = members_[place];
  const bool is_short = call_ == 0 && !is_poll();
  order.kind = Order::Kind::kGet;
  name(member, order);
  order.deadline_ns = is_short ? deadline_ns() : 0;
  order.timeout_ms = is_short ? timeout_ms_ : 0;
  order.pin_cell = member.pin_cell;
  order.more = is_short && asked_ < members_.size();
  order.member = call_ == 0 ? 0 : static_cast<uint32_t>(place);
  if (asked_ == members_.size()) step_ = Step::kOver;
  return place;
}

void MultiGet::on_end(size_t entry, Operation& operation) {
  const Order::Kind kind = operation.order().kind;
  if (kind != Order::Kind::kGet) {
    if (!operation.succeeded()) stop(status_of(operation));
    if (kind == Order::Kind::kCallWait) step_ = Step::kGet;
    return;
  }
  Member& member = members_[entry];
  if (operation.succeeded()) {
    member.pinned = operation.answer();
    return;
  }
  client_.reader().put_back(member.pin_cell);
  statuses_[member.index] = status_of(operation);
  // Among many objects, a bare timeout or miss says no more than its status.
  const int weight_min = cause_ ? weight_of(*cause_) + 1 : int{views_.size() > 1};
  if (weight_of(operation) >= weight_min) cause_ = std::move(operation);
}

// Views are filled here and not in on_end(), because an object in the fallback file must be read.
Status MultiGet::finish() {
  for (size_t place = 0; place < members_.size(); place++) {
    const Member& member = members_[place];
    int& status = statuses_[member.index];
    if (member.pinned) {
      status = fill_view(client_, member.pin_cell, *member.pinned, views_[member.index]);
      has_failed_read_ |= status != OBJ_OK;
    }
    if (place >= asked_) client_.reader().put_back(member.pin_cell);
    if (status == kNoResultYet) status = stop_cause();
    // A local object needs no daemon, so one that is silent must not cost its view.
    if ((status == OBJ_ETIMEOUT || status == OBJ_ELIMIT) && try_view(member.index)) status = OBJ_OK;
  }
  return report();
}

// Sets the thread's message, unless the statuses say all that is known.
bool MultiGet::report_cause() const {
  if (has_failed_read_) return true;
  if (lacks_pins_) return report_no_cell(client_) != OBJ_OK;
  if (cause_) return client::report(*cause_) != OBJ_OK;
  return is_stopped() && fail(stop_cause(), "%s", text_of_stop(stop_cause())) != OBJ_OK;
}

Status MultiGet::report() const {
  const auto is_failure = [](int status) { return status != OBJ_OK; };
  const auto found = std::ranges::find_if(statuses_, is_failure);
  if (found == statuses_.end()) return OBJ_OK;
  const auto status = static_cast<Status>(*found);
  const auto& first = targets_[static_cast<size_t>(found - statuses_.begin())];
  if (!first) return report_bad_ticket();
  const bool has_cause = report_cause();
  if (has_cause && statuses_.size() == 1) return status;
  std::array<char, kSentenceBytes> cause{};
  if (has_cause) std::strncpy(cause.data(), last_error(), cause.size() - 1);
  return fail(status, "obj_get_many: %zu of %zu objects could not be got; the first is %s: %s%s%s",
              static_cast<size_t>(std::ranges::count_if(statuses_, is_failure)), statuses_.size(),
              hex_text(first->id).data(), obj_status_name(status), has_cause ? "; " : "",
              cause.data());
}

}  // namespace obj::client
