// SPDX-License-Identifier: Apache-2.0
#include "client/calls/put_calls.hh"

#include <cinttypes>

#include "client/calls/blocking_run.hh"
#include "client/calls/fallback_calls.hh"

namespace obj::client {
namespace {

OrStatus<Order> order_of(Order::Kind kind, const Client& client, const NewObject& object,
                         int32_t timeout_ms) {
  if (client.is_read_only()) {
    return std::unexpected(
        fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY"));
  }
  const Status fits = check_new_object(client, object.data_bytes, object.metadata_bytes);
  if (fits != OBJ_OK) return std::unexpected(fits);
  Order order{kind};
  order.id = object.id;
  order.deadline_ns = deadline_of_call(timeout_ms);
  order.data_bytes = object.data_bytes;
  order.metadata_bytes = static_cast<uint32_t>(object.metadata_bytes);
  order.data = object.data;
  order.metadata = object.metadata;
  if (object.options == nullptr) return order;
  order.terms = object.options->terms;
  if (object.options->block.size() == 0 && order.terms.flags == 0) return order;
  order.options = object.options->block.bytes().data();
  order.attributes_bytes = object.options->attributes_bytes;
  order.scope_bytes = static_cast<uint16_t>(object.options->block.size() - order.attributes_bytes);
  order.has_options = true;
  order.timeout_ms = timeout_ms;
  return order;
}

}  // namespace

Status check_new_object(const Client& client, uint64_t data_bytes, uint64_t metadata_bytes) {
  if (metadata_bytes > OBJ_METADATA_BYTES_MAX) {
    return fail(OBJ_EINVAL, "%" PRIu64 " bytes of metadata are more than %u", metadata_bytes,
                OBJ_METADATA_BYTES_MAX);
  }
  const auto size_bytes = extent_bytes(data_bytes, metadata_bytes);
  if (size_bytes && *size_bytes <= client.arena_bytes()) return OBJ_OK;
  return fail(OBJ_ETOOLARGE,
              "%" PRIu64 " bytes and %" PRIu64
              " of metadata can never fit: the arena is smaller; give objd a larger one "
              "(object_store_memory)",
              data_bytes, metadata_bytes);
}

OrStatus<Order> put_order(const Client& client, const NewObject& object, int32_t timeout_ms) {
  return order_of(Order::Kind::kPut, client, object, timeout_ms);
}

OrStatus<Order> create_order(const Client& client, const NewObject& object, int32_t timeout_ms) {
  return order_of(Order::Kind::kCreate, client, object, timeout_ms);
}

// A buffer's private words: the generation, and {serial of the client, slot + 1}.
OrStatus<Order> buffer_order(Client& client, Order::Kind kind, const obj_buffer& buffer) {
  const auto slot_plus_1 = static_cast<uint32_t>(buffer.private_[1]);
  if (buffer.private_[1] >> 32 != client.serial() || slot_plus_1 == 0) {
    return std::unexpected(
        fail(OBJ_EINVAL, "the buffer is not one of this client, or it is used up already"));
  }
  Order order{kind};
  order.slot = slot_plus_1 - 1;
  order.generation = buffer.private_[0];
  constexpr int32_t kSealMs = 30'000;  // it outlasts the loss of a node
  int32_t timeout_ms = kSealMs;
  if (const auto terms = client.seal_terms().find(order.slot)) {
    order.id = terms->id;
    order.terms = terms->put;
    order.has_options = true;
    timeout_ms = terms->timeout_ms;
  }
  if (kind == Order::Kind::kSeal) order.deadline_ns = deadline_of_call(timeout_ms);
  return order;
}

void use_up_buffer(Client& client, const Order& order, obj_buffer& buffer) {
  if (order.has_options) client.seal_terms().erase(order.slot);
  close_buffer(client, buffer);
}

Status fill_buffer(Client& client, const Operation& operation, obj_buffer& buffer) {
  const Order& order = operation.order();
  std::byte* start = client.writable_arena().data();
  if (client.fallback().is_beyond_arena(operation.place_offset())) {
    const auto opened = open_buffer_in_file(client, operation);
    if (!opened) return opened.error();
    start = *opened;
  } else {
    start += operation.place_offset();
  }
  client.count_buffers(1);
  buffer.data = start;
  buffer.metadata = start + metadata_offset(order.data_bytes);
  buffer.data_bytes = order.data_bytes;
  buffer.metadata_bytes = order.metadata_bytes;
  buffer.private_[0] = operation.answer().generation;
  buffer.private_[1] = uint64_t{client.serial()} << 32 | (uint64_t{operation.answer().slot} + 1);
  if (!order.has_options) return OBJ_OK;
  const bool is_noted =
      client.seal_terms().add(operation.answer().slot, {order.id, order.timeout_ms, order.terms});
  if (is_noted || order.terms.flags == 0) return OBJ_OK;
  close_buffer(client, buffer);
  return fail(OBJ_ENOMEM, "this process has no memory left for the options of the seal");
}

Status put(Client& client, const NewObject& object, int32_t timeout_ms) {
  const auto order = put_order(client, object, timeout_ms);
  if (!order) return order.error();
  const auto finished = run(client, *order, object.meanwhile);
  return finished ? OBJ_OK : finished.error();
}

Status create(Client& client, const NewObject& object, int32_t timeout_ms, obj_buffer& buffer) {
  const auto order = create_order(client, object, timeout_ms);
  if (!order) return order.error();
  const auto finished = run(client, *order, object.meanwhile);
  if (!finished) return finished.error();
  return fill_buffer(client, **finished, buffer);
}

Status end_buffer(Client& client, Order::Kind kind, obj_buffer& buffer, const Meanwhile* meanwhile,
                  uint64_t* version) {
  const auto order = buffer_order(client, kind, buffer);
  if (!order) return order.error();
  if (kind == Order::Kind::kSeal) {
    const Status saved = save_buffer(client, buffer);
    if (saved != OBJ_OK) {
      const Status aborted = end_buffer(client, Order::Kind::kAbort, buffer);
      return buffer.data == nullptr ? saved : aborted;
    }
  }
  const uint64_t gives_up_ns = give_up_ns(client, order->deadline_ns);
  const auto admitted = client.progress().admit(*order, gives_up_ns);
  if (!admitted) return admitted.error();
  use_up_buffer(client, *order, buffer);
  const auto finished = run_admitted(client, *order, *admitted, gives_up_ns, meanwhile);
  if (finished && version != nullptr) *version = (*finished)->answer().version();
  return finished ? OBJ_OK : finished.error();
}

}  // namespace obj::client
