// SPDX-License-Identifier: Apache-2.0
// client/calls/put_calls.hh -- obj_put(), obj_create(), obj_seal(), obj_abort().
#pragma once

#include <cstdint>

#include <obj/obj.h>

#include "base/object_id.hh"
#include "client/api/client.hh"
#include "client/api/put_options.hh"
#include "client/calls/blocking_run.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// A user's object, as given: sizes are unchecked.
struct NewObject {
  ObjectId id;
  uint64_t data_bytes;
  uint64_t metadata_bytes;
  const void* data;                         // null for obj_create()
  const void* metadata;                     // null for obj_create()
  const EncodedOptions* options = nullptr;  // null: a plain put
  const Meanwhile* meanwhile = nullptr;     // for put() and create()
};

// Whether an object can have these sizes. OBJ_ETOOLARGE, OBJ_EINVAL.
[[nodiscard]] Status check_new_object(const Client& client, uint64_t data_bytes,
                                      uint64_t metadata_bytes);
// The order for it. OBJ_EREADONLY, OBJ_ETOOLARGE, OBJ_EINVAL.
OrStatus<Order> put_order(const Client& client, const NewObject& object, int32_t timeout_ms);
OrStatus<Order> create_order(const Client& client, const NewObject& object, int32_t timeout_ms);
// kSeal or kAbort of the buffer's object. OBJ_EINVAL: the client does not hold it.
OrStatus<Order> buffer_order(Client& client, Order::Kind kind, const obj_buffer& buffer);
// Empties the buffer, once its order has been admitted.
void use_up_buffer(Client& client, const Order& order, obj_buffer& buffer);

[[nodiscard]] Status put(Client& client, const NewObject& object, int32_t timeout_ms);
[[nodiscard]] Status create(Client& client, const NewObject& object, int32_t timeout_ms,
                            obj_buffer& buffer);
// `kind`: kSeal or kAbort. Empties the buffer, unless the daemon was not asked: OBJ_EINVAL,
// OBJ_ELIMIT, OBJ_ENOMEM, OBJ_EDISCONNECTED.
[[nodiscard]] Status end_buffer(Client& client, Order::Kind kind, obj_buffer& buffer,
                                const Meanwhile* meanwhile = nullptr, uint64_t* version = nullptr);

// The buffer of a create that is Done and succeeded.
Status fill_buffer(Client& client, const Operation& operation, obj_buffer& buffer);

}  // namespace obj::client
