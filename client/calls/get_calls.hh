// SPDX-License-Identifier: Apache-2.0
// client/calls/get_calls.hh -- obj_get() and its kin.
#pragma once

#include <cstddef>
#include <cstdint>

#include <obj/obj.h>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "client/api/client.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

inline ObjectId id_of(const obj_id& id) { return std::bit_cast<ObjectId>(id); }

// What obj_get() does when the hit path did not succeed: `attempt` says how.
// REQUIRES: attempt != kViewed.
[[nodiscard]] Status get_slowly(Client& client, const ObjectId& id, int32_t timeout_ms,
                                LocalReader::Attempt attempt, obj_view& view, GetHints hints = {});

// A copy of the id for each way: that of the hit path stays in registers.
inline Status get(Client& client, const obj_id& id, int32_t timeout_ms, obj_view& view) {
  const auto attempt = client.reader().try_view(id_of(id), view);
  if (attempt == LocalReader::Attempt::kViewed) [[likely]]
    return OBJ_OK;
  return get_slowly(client, id_of(id), timeout_ms, attempt, view);
}

[[nodiscard]] Status contains(Client& client, const ObjectId& id, int& present);

[[nodiscard]] Status release_many(Client& client, std::span<obj_view> views);

// OBJ_EINVAL unless the client holds the view.
OrStatus<Order> view_version_order(const Client& client, const obj_view& view);
[[nodiscard]] Status view_version(Client& client, const obj_view& view, uint64_t& version);

// obj_get_newer(). Unless `view` is null, the order holds a pin cell.
OrStatus<Order> newer_order(Client& client, const ObjectId& id, uint64_t after, int32_t timeout_ms,
                            obj_view* view, uint64_t& version);
[[nodiscard]] Status get_newer(Client& client, const Order& order);

// Reserves a pin cell for a get that the daemon answers. OBJ_ELIMIT.
OrStatus<uint32_t> reserve_cell(Client& client);
[[nodiscard]] Status report_no_cell(const Client& client);
[[nodiscard]] Status report_bad_ticket();
[[nodiscard]] Status check_get_flags(uint32_t flags);
// The one that $OBJD_SCOPE names.
ScopeId scope_of_job();
inline GetHints hints_from(uint32_t flags, uint32_t holder) {
  const bool is_expected = (flags & OBJ_GET_EXPECTED) != 0;
  return {holder, (flags & OBJ_GET_IF_EXISTS) != 0, is_expected,
          is_expected ? scope_of_job() : kNoScope};
}

// The view of a get that is Done and succeeded.
Status fill_view(Client& client, const Operation& operation, obj_view& view);
Status fill_view(Client& client, uint32_t cell, const session::Completion& answer, obj_view& view);

}  // namespace obj::client
