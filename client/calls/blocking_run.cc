// SPDX-License-Identifier: Apache-2.0
#include "client/calls/blocking_run.hh"

#include <algorithm>

#include "base/clock.hh"
#include "client/calls/answers.hh"

namespace obj::client {
namespace {

// The daemon never got to know the operation, or ended it without a pin.
void give_back_cell(Client& client, const Order& order) {
  if (order.kind == Order::Kind::kGet) client.reader().put_back(order.pin_cell);
}

OrStatus<Finished> await_end(Client& client, const Order& order, const Progress::Admitted& admitted,
                             uint64_t gives_up_ns, const Meanwhile* meanwhile = nullptr) {
  Progress& progress = client.progress();
  Operation& operation = *admitted.operation;
  stage(order, admitted);
  Waiter waiter;
  progress.post(operation, &waiter, Progress::Send::kNow);
  client.direct().connections.keep_house();
  constexpr uint64_t kSliceNs = 2'000'000;
  while (meanwhile != nullptr && monotonic_ns() < gives_up_ns &&
         !progress.wait(waiter, monotonic_ns() + kSliceNs)) {
    constexpr uint64_t kCancelNs = 1'000'000'000;
    if (!(*meanwhile)()) continue;
    (void)progress.cancel(*admitted.operation);
    gives_up_ns = std::min(gives_up_ns, monotonic_ns() + kCancelNs);
    break;
  }
  if (!progress.wait(waiter, gives_up_ns) && progress.abandon(operation)) {
    return std::unexpected(report_silence(order));
  }
  return Finished(&operation, Recycler{&progress});
}

OrStatus<Finished> check_success(Client& client, const Order& order, OrStatus<Finished> finished) {
  if (!finished) return finished;
  if (const Status status = report(**finished); status != OBJ_OK) {
    give_back_cell(client, order);
    return std::unexpected(status);
  }
  return finished;
}

uint64_t give_up_ns(uint64_t deadline_ns, uint64_t grace_ns) {
  return deadline_ns == kForeverNs ? kForeverNs : std::max(deadline_ns, monotonic_ns()) + grace_ns;
}

}  // namespace

uint64_t give_up_ns(Client& client, uint64_t deadline_ns) {
  return give_up_ns(deadline_ns, client.progress().grace_ns());
}

void stage(const Order& order, const Progress::Admitted& admitted) {
  order.stage(admitted.staging.data(), admitted.options);
}

uint64_t tags_by_ns(Client& client, uint64_t deadline_ns) {
  if (deadline_ns == kForeverNs) return kForeverNs;
  constexpr uint64_t kLeastNs = 100'000'000;
  const uint64_t now_ns = monotonic_ns();
  const uint64_t most_ns = now_ns + client.progress().grace_ns();
  if (deadline_ns == 0) return most_ns;
  return std::min(most_ns, std::max(deadline_ns, now_ns + kLeastNs));
}

OrStatus<Finished> run_to_end(Client& client, const Order& order, const Meanwhile* meanwhile) {
  const uint64_t gives_up_ns =
      give_up_ns(order.deadline_ns, order.patience_ns(client.progress().grace_ns()));
  const auto admitted = client.progress().admit(order, tags_by_ns(client, order.deadline_ns));
  if (!admitted) {
    give_back_cell(client, order);
    return std::unexpected(admitted.error());
  }
  return await_end(client, order, *admitted, gives_up_ns, meanwhile);
}

OrStatus<Finished> run(Client& client, const Order& order, const Meanwhile* meanwhile) {
  return check_success(client, order, run_to_end(client, order, meanwhile));
}

OrStatus<Finished> run_admitted(Client& client, const Order& order,
                                const Progress::Admitted& admitted, uint64_t gives_up_ns,
                                const Meanwhile* meanwhile) {
  return check_success(client, order, await_end(client, order, admitted, gives_up_ns, meanwhile));
}

}  // namespace obj::client
