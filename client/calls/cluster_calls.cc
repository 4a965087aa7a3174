// SPDX-License-Identifier: Apache-2.0
#include "client/calls/cluster_calls.hh"

#include <algorithm>
#include <vector>

#include "base/clock.hh"
#include "base/os/packet.hh"
#include "client/calls/answers.hh"
#include "client/calls/blocking_run.hh"
#include "client/calls/get_calls.hh"

namespace obj::client {
namespace {

// Waits for the answers and reports the first failure.
Status collect(Client& client, Waiter& waiter, const std::vector<obj_request*>& operations,
               uint64_t gives_up_ns) {
  Progress& progress = client.progress();
  progress.wait(waiter, gives_up_ns);
  Status first = OBJ_OK;
  for (Operation* const operation : operations) {
    const Order order = operation->order();
    if (progress.abandon(*operation)) {
      if (first == OBJ_OK) first = report_silence(order);
      continue;
    }
    if (first == OBJ_OK) first = report(*operation);
    progress.recycle(*operation);
  }
  return first;
}

// `more`: other ids of the same call follow.
Status prefetch_some(Client& client, std::span<const obj_id> ids, uint64_t deadline_ns,
                     GetHints hints, bool more) {
  const uint64_t gives_up_ns = give_up_ns(client, monotonic_ns());
  std::vector<Order> orders(ids.size(), Order{Order::Kind::kPrefetch});
  for (size_t i = 0; i < ids.size(); i++) {
    orders[i].id = id_of(ids[i]);
    orders[i].deadline_ns = deadline_ns;
    orders[i].hints = hints;
    orders[i].more = more || i + 1 < ids.size();
  }
  Waiter waiter;
  std::vector<obj_request*> operations;
  const auto started = client.progress().start_all(orders, waiter, gives_up_ns, operations);
  const Status collected = collect(client, waiter, operations, gives_up_ns);
  return started ? collected : started.error();
}

}  // namespace

// Bit by bit, since each operation takes memory, and an epoch may have millions of ids.
Status prefetch(Client& client, std::span<const obj_id> ids, int32_t timeout_ms, GetHints hints) {
  constexpr size_t kAtOnce = 4096;
  const uint64_t deadline_ns = deadline_of_call(timeout_ms);
  Status failure = OBJ_OK;
  while (!ids.empty()) {
    const auto some = ids.first(std::min(ids.size(), kAtOnce));
    ids = ids.subspan(some.size());
    const Status status = prefetch_some(client, some, deadline_ns, hints, !ids.empty());
    if (status != OBJ_OK) failure = status;
    if (status == OBJ_ETIMEOUT || status == OBJ_EDISCONNECTED) break;
  }
  return failure;
}

Status push(Client& client, const ObjectId& id, uint32_t node) {
  Order order{Order::Kind::kPush};
  order.id = id;
  order.node = node;
  const auto finished = run(client, order);
  return finished ? OBJ_OK : finished.error();
}

Status forget_node(Client& client, uint32_t node) {
  Order order{Order::Kind::kForget};
  order.node = node;
  const auto finished = run(client, order);
  return finished ? OBJ_OK : finished.error();
}

Status drain(Client& client, session::DrainAction action, int32_t timeout_ms) {
  Order order{Order::Kind::kDrain};
  order.drain = action;
  order.deadline_ns = deadline_of_call(timeout_ms);
  const auto finished = run(client, order);
  return finished ? OBJ_OK : finished.error();
}

Status restart(Client& client, int32_t timeout_ms) {
  if (client.is_read_only()) {
    return fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY");
  }
  const uint64_t deadline_ns = deadline_of_call(timeout_ms);
  const auto socket = client.status_channel().subscribe(
      {session::kStatusMagic, session::StatusTopic::kRestart, {}});
  if (!socket) return socket.error();
  session::RestartReply reply{};
  const auto packet = receive_packet(socket->get(), &reply, sizeof reply, deadline_ns);
  if (!packet && packet.error().code == ErrorCode::kTimeout) {
    return fail(OBJ_ETIMEOUT, "the restart has not ended yet, and goes on: see objd's log");
  }
  if (!packet) {
    return fail(
        OBJ_EDISCONNECTED,
        "the handover has failed, and objd has lost what only its memory held: see its log");
  }
  if (reply.status == session::RestartStatus::kDone) return OBJ_OK;
  return fail(
      reply.status == session::RestartStatus::kNotAllowed ? OBJ_ENOTOWNER : OBJ_EUNAVAILABLE,
      "objd goes on as it was: %.*s", static_cast<int>(sizeof reply.text), reply.text);
}

}  // namespace obj::client
