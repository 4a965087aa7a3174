// SPDX-License-Identifier: Apache-2.0
// client/calls/object_calls.hh -- delete, pin, unpin, stat, spill and restore of one object, and
// the walk of the object table for obj_list().
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <span>
#include <string_view>

#include "base/object_id.hh"
#include "client/api/client.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"
#include "store/shared/table_view.hh"

namespace obj::client {

OrStatus<Order> remove_order(const Client& client, const ObjectId& id);
OrStatus<Order> spill_order(const Client& client, const ObjectId& id);
Order restore_order(const ObjectId& id, int32_t timeout_ms);

[[nodiscard]] Status remove(Client& client, const ObjectId& id);
// `kind`: kPin or kUnpin. REQUIRES: owner is 1..OBJ_OWNER_BYTES_MAX bytes.
[[nodiscard]] Status pin(Client& client, Order::Kind kind, const ObjectId& id,
                         std::string_view owner);
[[nodiscard]] Status spill(Client& client, const ObjectId& id);
[[nodiscard]] Status restore(Client& client, const ObjectId& id, int32_t timeout_ms);
[[nodiscard]] Status stat(Client& client, const ObjectId& id, obj_info& info);

// Fills `infos` from slot `cursor` on; returns how many. Moves the cursor on, to 0 at the end.
// REQUIRES: cursor <= table.slot_count().
size_t list_objects(const TableView& table, uint64_t& cursor, std::span<obj_info> infos);

}  // namespace obj::client
