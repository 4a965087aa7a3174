// SPDX-License-Identifier: Apache-2.0
// client/calls/async_calls.hh -- the non-blocking calls: start, test, wait for all.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>

#include <obj/obj.h>

#include "client/api/client.hh"
#include "client/calls/put_calls.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// Each starts an operation and does not wait. OBJ_ELIMIT if requests_max are in flight; then, as
// after every failure, nothing was started and the arguments are as they were.
OrStatus<obj_request*> start_put(Client& client, const NewObject& object, int32_t timeout_ms);
OrStatus<obj_request*> start_create(Client& client, const NewObject& object, int32_t timeout_ms,
                                    obj_buffer& buffer);
OrStatus<obj_request*> start_seal(Client& client, obj_buffer& buffer, uint64_t* version);
OrStatus<obj_request*> start_get(Client& client, const ObjectId& id, int32_t timeout_ms,
                                 obj_view& view, GetHints hints = {});
OrStatus<obj_request*> start_get_newer(Client& client, const OrStatus<Order>& order);
OrStatus<obj_request*> start_remove(Client& client, const ObjectId& id);
OrStatus<obj_request*> start_spill(Client& client, const ObjectId& id);
OrStatus<obj_request*> start_restore(Client& client, const ObjectId& id, int32_t timeout_ms);
OrStatus<obj_request*> start_view_version(Client& client, const obj_view& view, uint64_t& version);
OrStatus<obj_request*> start_wait(Client& client, const ObjectId& id, int32_t timeout_ms);

// Runs a batch to its end. `is_cancelled`, if there is one, is asked every 50 ms.
[[nodiscard]] Status run_batch(Client& client, std::unique_ptr<Batch> batch,
                               const std::function<bool()>& is_cancelled = nullptr);

// obj_watch() and obj_collect().
[[nodiscard]] Status watch(Client& client, obj_request& request, void* context);
[[nodiscard]] Status collect_watched(Client& client, std::span<obj_completion> completions,
                                     size_t& count);

// As the functions of obj.h that are named so.
[[nodiscard]] Status test(Client& client, obj_request*& request, int& done, int* status);
[[nodiscard]] Status wait_all(Client& client, std::span<obj_request*> requests, int32_t timeout_ms,
                              int* statuses);
[[nodiscard]] Status wait_any(Client& client, std::span<obj_request*> requests, int32_t timeout_ms,
                              size_t& index, int* status);
[[nodiscard]] Status cancel(Client& client, obj_request& request);

}  // namespace obj::client
