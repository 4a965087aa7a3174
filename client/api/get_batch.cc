// SPDX-License-Identifier: Apache-2.0
#include "client/api/get_batch.hh"

#include <atomic>
#include <cstring>

#include "base/clock.hh"
#include "client/api/answers.hh"
#include "client/api/blocking_run.hh"
#include "client/api/get_calls.hh"

namespace obj::client {
namespace {

Order call_order(Order::Kind kind, uint32_t call) {
  Order order{kind};
  order.call = call;
  return order;
}

}  // namespace

uint32_t next_call_number() {
  static std::atomic<uint32_t> last{0};
  return last.fetch_add(2, std::memory_order_relaxed) + 1;
}

Status GetBatch::add(size_t index, const ObjectId& id, GetHints hints) {
  const auto cell = reserve_cell(client_);
  if (!cell) return cell.error();
  indices_.push_back(index);
  orders_.push_back(get_order(id, deadline_ns_, *cell, hints));
  return OBJ_OK;
}

void GetBatch::run(std::span<obj_view> views, std::span<int> statuses) {
  if (orders_.empty()) return;
  if (is_poll_) {
    failure_ = ask_in_order(orders_);
  } else if (!ask_together()) {
    ask_as_long_call();
  }
  for (size_t i = 0; i < orders_.size(); i++) {
    const size_t index = indices_[i];
    statuses[index] = i < asked_.size() ? finish(*asked_[i], views[index]) : failure_;
    if (i >= asked_.size()) client_.reader().put_back(orders_[i].pin_cell);
  }
}

// False: there are not enough tags.
bool GetBatch::ask_together() {
  if (orders_.size() > session::kMoreRequestsMax) return false;
  for (size_t i = 0; i < orders_.size(); i++) orders_[i].more = i + 1 < orders_.size();
  if (!client_.progress().start_together(orders_, waiter_, asked_)) return false;
  note_time();
  client_.progress().wait(waiter_, give_up_ns(client_, deadline_ns_));
  return true;
}

void GetBatch::ask_as_long_call() {
  const uint32_t call = next_call_number();
  failure_ = send_ids(call);
  if (failure_ == OBJ_OK) {
    Order wait = call_order(Order::Kind::kCallWait, call);
    wait.deadline_ns = deadline_ns_;
    note_time();
    const auto finished = client::run(client_, wait);
    failure_ = finished ? OBJ_OK : finished.error();
  }
  if (failure_ == OBJ_OK) {
    for (size_t i = 0; i < orders_.size(); i++) {
      Order& order = orders_[i];
      order.deadline_ns = 0;
      order.more = false;
      order.call = call;
      order.member = static_cast<uint32_t>(i);
    }
    failure_ = ask_in_order(orders_);
  }
  // Nothing depends on the answer, so a daemon that is silent costs no further wait.
  client_.progress().end_call(call);
}

// A part at a time, since each operation takes memory.
Status GetBatch::send_ids(uint32_t call) {
  std::vector<Order> adds;
  Status status = OBJ_OK;
  for (size_t i = 0; i < orders_.size() && status == OBJ_OK; i++) {
    adds.push_back(call_order(Order::Kind::kCallAdd, call));
    adds.back().id = orders_[i].id;
    adds.back().hints = orders_[i].hints;
    if (adds.size() < session::kRequestsDefault && i + 1 < orders_.size()) continue;
    status = ask_in_order(adds);
    for (Operation* const operation : asked_) {
      const bool is_silent = client_.progress().abandon(*operation);
      if (status == OBJ_OK) status = is_silent ? OBJ_ETIMEOUT : status_of(*operation);
      if (!is_silent) client_.progress().recycle(*operation);
    }
    asked_.clear();
    adds.clear();
  }
  return status;
}

// For requests that objd answers at once. Each answer frees a tag for the next request.
Status GetBatch::ask_in_order(std::span<const Order> orders) {
  Progress& progress = client_.progress();
  const uint64_t from_ns = deadline_ns_ == kForeverNs ? kForeverNs : 0;
  const uint64_t gives_up_ns = give_up_ns(client_, from_ns);
  const auto started = progress.start_all(orders, waiter_, gives_up_ns, asked_);
  progress.wait(waiter_, started ? give_up_ns(client_, from_ns) : gives_up_ns);
  return started ? OBJ_OK : started.error();
}

void GetBatch::note_time() { is_late_ = monotonic_ns() >= deadline_ns_; }

Status GetBatch::finish(Operation& operation, obj_view& view) {
  Progress& progress = client_.progress();
  if (progress.abandon(operation)) return OBJ_ETIMEOUT;
  const Finished finished(&operation, Recycler{&progress});
  const Status status = status_of(operation);
  if (status == OBJ_OK) return fill_view(client_, operation, view);
  client_.reader().put_back(operation.order().pin_cell);
  const bool is_final = status != OBJ_ENOTFOUND && status != OBJ_ETIMEOUT;
  const bool has_cause = cause_.front() != '\0' && (is_cause_final_ || !is_final);
  if (operation.detail != nullptr && !has_cause) {
    is_cause_final_ = is_final;
    (void)report(operation);
    std::strncpy(cause_.data(), last_error(), cause_.size() - 1);
  }
  // "Not found" promises that no node has the object.
  return status == OBJ_ENOTFOUND && is_late_ ? OBJ_ETIMEOUT : status;
}

}  // namespace obj::client
