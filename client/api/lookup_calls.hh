// SPDX-License-Identifier: Apache-2.0
// client/api/lookup_calls.hh -- obj_lookup().
#pragma once

#include <cstdint>
#include <span>

#include <obj/obj.h>

#include "client/api/client.hh"
#include "client/last_error.hh"

namespace obj::client {

// `found`: one for each id.
[[nodiscard]] Status look_up(Client& client, std::span<const obj_id> ids, int32_t timeout_ms,
                             std::span<obj_presence> found);

}  // namespace obj::client
