// SPDX-License-Identifier: Apache-2.0
#include "client/calls/async_calls.hh"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "client/calls/answers.hh"
#include "client/calls/blocking_run.hh"
#include "client/calls/fallback_calls.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/object_calls.hh"

namespace obj::client {
namespace {

OrStatus<obj_request*> start(Client& client, const OrStatus<Order>& order) {
  if (!order) return std::unexpected(order.error());
  const auto admitted = client.progress().admit(*order, 0);
  if (!admitted) return std::unexpected(admitted.error());
  stage(*order, *admitted);
  client.progress().post(*admitted->operation, nullptr, Progress::Send::kNow);
  return admitted->operation;
}

// Hands the result of a Done operation to its user and frees it. Returns its status, which is
// another if the user cannot have the result. Without `is_reported` the message may stay as it is.
Status collect(Client& client, obj_request& operation, bool is_reported = true) {
  const Order& order = operation.order();
  Status status = is_reported ? report(operation) : status_of(operation);
  if (operation.own_batch != nullptr) status = operation.own_batch->finish();
  const bool is_get = order.kind == Order::Kind::kGet && order.out != nullptr;
  if (is_get && operation.succeeded()) {
    status = fill_view(client, operation, *static_cast<obj_view*>(order.out));
  } else if (is_get) {
    client.reader().put_back(order.pin_cell);
  } else if (order.kind == Order::Kind::kCreate && operation.succeeded()) {
    status = fill_buffer(client, operation, *static_cast<obj_buffer*>(order.out));
  } else if (order.kind == Order::Kind::kViewVersion && operation.succeeded()) {
    *static_cast<uint64_t*>(order.out) = operation.answer().generation;
  }
  if (order.version != nullptr && status == OBJ_OK) *order.version = operation.answer().version();
  client.progress().recycle(operation);
  return status;
}

// An object in the fallback file is read, or gets its memory, only as its request is collected.
bool may_fail(Client& client, const obj_request& operation) {
  return operation.own_batch != nullptr || !operation.succeeded() ||
         client.fallback().is_beyond_arena(operation.answer().offset);
}

Status stale_request() {
  return fail(OBJ_EINVAL,
              "the request was collected before, is left to obj_collect(), or is not one of this "
              "client");
}

// Progress::end_collect() must follow its beginning, whatever happens.
class Collecting {
 public:
  explicit Collecting(Progress& progress) : progress_(&progress) { progress.begin_collect(); }
  ~Collecting() {
    if (progress_ != nullptr) progress_->end_collect();
  }
  Collecting(const Collecting&) = delete;
  Collecting& operator=(const Collecting&) = delete;

  bool end() { return std::exchange(progress_, nullptr)->end_collect(); }

 private:
  Progress* progress_;
};

}  // namespace

OrStatus<obj_request*> start_put(Client& client, const NewObject& object, int32_t timeout_ms) {
  return start(client, put_order(client, object, timeout_ms));
}

OrStatus<obj_request*> start_create(Client& client, const NewObject& object, int32_t timeout_ms,
                                    obj_buffer& buffer) {
  auto order = create_order(client, object, timeout_ms);
  if (order) order->out = &buffer;
  return start(client, order);
}

OrStatus<obj_request*> start_seal(Client& client, obj_buffer& buffer, uint64_t* version) {
  auto order = buffer_order(client, Order::Kind::kSeal, buffer);
  if (!order) return std::unexpected(order.error());
  order->version = version;
  if (const Status saved = save_buffer(client, buffer); saved != OBJ_OK) {
    return std::unexpected(saved);
  }
  const auto admitted = client.progress().admit(*order, 0);
  if (!admitted) return std::unexpected(admitted.error());
  use_up_buffer(client, *order, buffer);
  client.progress().post(*admitted->operation, nullptr, Progress::Send::kNow);
  return admitted->operation;
}

OrStatus<obj_request*> start_get(Client& client, const ObjectId& id, int32_t timeout_ms,
                                 obj_view& view, GetHints hints) {
  Order order{Order::Kind::kGet};
  order.hints = hints;
  order.id = id;
  switch (client.reader().try_view(id, view)) {
    case LocalReader::Attempt::kViewed: {
      auto done = client.progress().admit_done(order);
      if (!done) client.reader().release(view);
      return done;
    }
    case LocalReader::Attempt::kNoCell: return std::unexpected(report_no_cell(client));
    case LocalReader::Attempt::kAskDaemon: break;
  }
  const auto cell = reserve_cell(client);
  if (!cell) return std::unexpected(cell.error());
  order.deadline_ns = deadline_of_call(timeout_ms);
  order.timeout_ms = timeout_ms;
  order.pin_cell = *cell;
  order.out = &view;
  auto started = start(client, order);
  if (!started) client.reader().put_back(*cell);
  return started;
}

OrStatus<obj_request*> start_get_newer(Client& client, const OrStatus<Order>& order) {
  auto started = start(client, order);
  if (order && !started && order->out != nullptr) client.reader().put_back(order->pin_cell);
  return started;
}

OrStatus<obj_request*> start_remove(Client& client, const ObjectId& id) {
  return start(client, remove_order(client, id));
}

OrStatus<obj_request*> start_spill(Client& client, const ObjectId& id) {
  return start(client, spill_order(client, id));
}

OrStatus<obj_request*> start_restore(Client& client, const ObjectId& id, int32_t timeout_ms) {
  return start(client, restore_order(id, timeout_ms));
}

OrStatus<obj_request*> start_wait(Client& client, const ObjectId& id, int32_t timeout_ms) {
  Order order{Order::Kind::kWait};
  order.id = id;
  if (client.reader().sees(id)) return client.progress().admit_done(order);
  order.deadline_ns = deadline_of_call(timeout_ms);
  return start(client, order);
}

OrStatus<obj_request*> start_view_version(Client& client, const obj_view& view, uint64_t& version) {
  auto order = view_version_order(client, view);
  if (order) order->out = &version;
  return start(client, order);
}

Status run_batch(Client& client, std::unique_ptr<Batch> batch,
                 const std::function<bool()>& is_cancelled) {
  constexpr uint64_t kCancelCheckNs = 50'000'000;
  client.direct().connections.keep_house();
  const auto started = client.progress().start_batch(batch);
  if (!started) {
    batch->stop(started.error());
    return batch->finish();
  }
  const auto is_pending_at = [&](uint64_t deadline_ns) {
    return client.progress().wait_all({&*started, 1}, deadline_ns) == Progress::Standing::kPending;
  };
  while (is_pending_at(is_cancelled ? monotonic_ns() + kCancelCheckNs : kForeverNs)) {
    if (is_cancelled()) (void)client.progress().cancel(**started);
  }
  return collect(client, **started);
}

Status watch(Client& client, obj_request& request, void* context) {
  const auto is_watched = client.progress().watch(request, context);
  if (!is_watched) return is_watched.error();
  return *is_watched ? OBJ_OK : stale_request();
}

Status collect_watched(Client& client, std::span<obj_completion> completions, size_t& count) {
  count = 0;
  if (const auto fd = client.progress().completion_fd(); !fd) return fd.error();
  Collecting collecting(client.progress());
  while (count < completions.size()) {
    const auto completed = client.progress().take_completed();
    if (!completed) break;
    const Status status = completed->operation != nullptr ? collect(client, *completed->operation)
                                                          : report_silence(completed->order);
    completions[count++] = {completed->context, status};
    if (status != OBJ_OK) break;  // the thread has room for one message
  }
  return collecting.end() || count > 0 ? OBJ_OK : disconnected();
}

Status test(Client& client, obj_request*& request, int& done, int* status) {
  if (request == nullptr) {
    done = 1;
    return OBJ_OK;
  }
  obj_request& operation = *request;
  switch (client.progress().test(operation)) {
    case Progress::Standing::kStale: return stale_request();
    case Progress::Standing::kPending: done = 0; return OBJ_OK;
    case Progress::Standing::kDone: break;
  }
  const Status result = collect(client, operation);
  if (status != nullptr) *status = result;
  request = nullptr;
  done = 1;
  return OBJ_OK;
}

Status wait_all(Client& client, std::span<obj_request*> requests, int32_t timeout_ms,
                int* statuses) {
  const uint64_t deadline_ns = deadline_of_call(timeout_ms);
  const auto standing = client.progress().wait_all(requests, deadline_ns);
  if (standing == Progress::Standing::kStale) return stale_request();

  // Decided once: other threads complete some meanwhile, and those are for the next call.
  const std::vector<bool> are_done = client.progress().are_done(requests);
  const auto pending = std::ranges::count(are_done, false);
  // Without `statuses` a failure that is collected beside pending ones would be told to nobody.
  const bool keeps_failures = statuses == nullptr && pending > 0;
  Status first_failure = OBJ_OK;
  bool is_any_unknown = false;
  for (size_t i = 0; i < requests.size(); i++) {
    if (requests[i] == nullptr || !are_done[i]) continue;
    obj_request& operation = *requests[i];
    if (!client.progress().is_done(operation)) {
      requests[i] = nullptr;  // it is there twice
      return stale_request();
    }
    if (keeps_failures && may_fail(client, operation)) continue;
    const bool is_batch = operation.own_batch != nullptr;
    is_any_unknown |= operation.is_outcome_unknown();
    const Status status = collect(client, operation, first_failure == OBJ_OK);
    if (status != OBJ_OK) is_any_unknown |= is_batch && is_outcome_unknown();
    // The entries of one batch say nothing about those of another.
    if (status != OBJ_OK && first_failure != OBJ_OK) set_outcome_unknown(is_any_unknown);
    if (first_failure == OBJ_OK) first_failure = status;
    if (statuses != nullptr) statuses[i] = status;
    requests[i] = nullptr;
  }
  if (pending == 0) return first_failure;
  (void)fail(OBJ_ETIMEOUT, "obj_wait_all: %zu of %zu requests are not complete",
             static_cast<size_t>(pending), requests.size());
  set_outcome_unknown(is_any_unknown);
  return OBJ_ETIMEOUT;
}

Status wait_any(Client& client, std::span<obj_request*> requests, int32_t timeout_ms, size_t& index,
                int* status) {
  index = requests.size();
  if (std::ranges::all_of(requests, [](const obj_request* each) { return each == nullptr; })) {
    return OBJ_OK;
  }
  const uint64_t deadline_ns = deadline_of_call(timeout_ms);
  switch (client.progress().wait_any(requests, deadline_ns)) {
    case Progress::Standing::kStale: return stale_request();
    case Progress::Standing::kPending:
      return fail(OBJ_ETIMEOUT, "obj_wait_any: none of %zu requests is complete", requests.size());
    case Progress::Standing::kDone: break;
  }
  const auto done = std::ranges::find_if(requests, [&](obj_request* each) {
    return each != nullptr && client.progress().is_done(*each);
  });
  index = static_cast<size_t>(done - requests.begin());
  const Status result = collect(client, **done);
  if (status != nullptr) *status = result;
  *done = nullptr;
  return OBJ_OK;
}

Status cancel(Client& client, obj_request& request) {
  return client.progress().cancel(request) ? OBJ_OK : stale_request();
}

}  // namespace obj::client
