// SPDX-License-Identifier: Apache-2.0
// client/calls/cluster_calls.hh -- obj_prefetch() and obj_push(): what one node asks of others.
#pragma once

#include <cstdint>
#include <span>

#include <obj/obj.h>

#include "base/object_id.hh"
#include "client/api/client.hh"
#include "client/last_error.hh"

namespace obj::client {

// Only streams name a holder, whose names are never used twice. The prefetch then waits at that
// node as a get with OBJ_GET_EXPECTED does.
[[nodiscard]] Status prefetch(Client& client, std::span<const obj_id> ids, int32_t timeout_ms,
                              GetHints hints = {});

[[nodiscard]] Status push(Client& client, const ObjectId& id, uint32_t node);
[[nodiscard]] Status forget_node(Client& client, uint32_t node);

[[nodiscard]] Status restart(Client& client, int32_t timeout_ms);
Status drain(Client& client, session::DrainAction action, int32_t timeout_ms);

}  // namespace obj::client
