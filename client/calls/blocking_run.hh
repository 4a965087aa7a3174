// SPDX-License-Identifier: Apache-2.0
// client/calls/blocking_run.hh -- one operation, from order to result, for a caller that waits.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "client/api/client.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// Runs every few milliseconds while a call waits. It may call the library, and must not throw. It
// returns true to cancel the call.
using Meanwhile = std::function<bool()>;

struct Recycler {
  Progress* progress;
  void operator()(Operation* operation) const { progress->recycle(*operation); }
};
// An operation that is Done; recycled when its result was read.
using Finished = std::unique_ptr<Operation, Recycler>;

// Runs it to its end, whatever its result: fails only if the daemon did not answer. OBJ_ELIMIT,
// OBJ_ENOMEM, and OBJ_ETIMEOUT when it gave up waiting; a get's pin cell is then taken care of.
OrStatus<Finished> run_to_end(Client& client, const Order& order,
                              const Meanwhile* meanwhile = nullptr);

// The same, and a result that is not a success is a failure, with its sentence. A get's pin cell is
// given back on every failure; on success it is the caller's.
OrStatus<Finished> run(Client& client, const Order& order, const Meanwhile* meanwhile = nullptr);

// The same for a caller who asked for the tag himself, since he keeps something if there is none.
// `gives_up_ns`: give_up_ns() of before that.
OrStatus<Finished> run_admitted(Client& client, const Order& order,
                                const Progress::Admitted& admitted, uint64_t gives_up_ns,
                                const Meanwhile* meanwhile = nullptr);

// Until when the caller waits for the daemon to answer an order of that deadline.
uint64_t give_up_ns(Client& client, uint64_t deadline_ns);

// Until when it waits for tags, which others may hold for ever. Who has for ever may well wait in
// line: many threads can, with few requests. Threads that take turns have one back soon, so a
// little time is given also to a caller who has none.
uint64_t tags_by_ns(Client& client, uint64_t deadline_ns);

// Lays a put's bytes and options where Progress::admit() said.
void stage(const Order& order, const Progress::Admitted& admitted);

}  // namespace obj::client
