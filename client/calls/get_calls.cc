// SPDX-License-Identifier: Apache-2.0
#include "client/calls/get_calls.hh"

#include <cstdlib>

#include "client/calls/answers.hh"
#include "client/calls/blocking_run.hh"
#include "client/calls/fallback_calls.hh"
#include "client/session/hello.hh"

namespace obj::client {

Status check_get_flags(uint32_t flags) {
  if (flags == 0 || flags == OBJ_GET_IF_EXISTS || flags == OBJ_GET_EXPECTED) return OBJ_OK;
  return fail(OBJ_EINVAL,
              "the flags of a get are OBJ_GET_IF_EXISTS, OBJ_GET_EXPECTED or 0, not %#x", flags);
}

Status report_bad_ticket() {
  return fail(
      OBJ_EINVAL,
      "these bytes are no ticket, or a damaged one: pass all %d bytes that obj_ticket_make() wrote",
      OBJ_TICKET_BYTES);
}

Status report_no_cell(const Client& client) {
  return fail(OBJ_ELIMIT, "%u views are held: release some, or raise pins_max in obj_open_options",
              client.layout().pins_max);
}

OrStatus<uint32_t> reserve_cell(Client& client) {
  if (const auto cell = client.pins().take()) return *cell;
  return std::unexpected(report_no_cell(client));
}

Status fill_view(Client& client, const Operation& operation, obj_view& view) {
  return fill_view(client, operation.order().pin_cell, operation.answer(), view);
}

Status fill_view(Client& client, uint32_t cell, const session::Completion& answer, obj_view& view) {
  if (client.fallback().is_beyond_arena(answer.offset)) {
    return fill_view_in_file(client, cell, answer, view);
  }
  client.reader().fill_pinned(view, cell, answer.slot, answer.generation, answer.offset,
                              answer.data_bytes, answer.metadata_bytes);
  return OBJ_OK;
}

ScopeId scope_of_job() {
  const char* const name = std::getenv("OBJD_SCOPE");
  return name != nullptr && *name != '\0' ? scope_id_of(name) : kNoScope;
}

Status get_slowly(Client& client, const ObjectId& id, int32_t timeout_ms,
                  LocalReader::Attempt attempt, obj_view& view, GetHints hints) {
  if (attempt == LocalReader::Attempt::kNoCell) return report_no_cell(client);
  const auto cell = reserve_cell(client);
  if (!cell) return cell.error();
  Order order{Order::Kind::kGet};
  order.id = id;
  order.deadline_ns = deadline_of_call(timeout_ms);
  order.timeout_ms = timeout_ms;
  order.pin_cell = *cell;
  order.hints = hints;
  const auto finished = run(client, order);
  if (!finished) return finished.error();
  return fill_view(client, **finished, view);
}

Status contains(Client& client, const ObjectId& id, int& present) {
  if (client.reader().sees(id)) {
    present = 1;
    return OBJ_OK;
  }
  // Not in the index may only mean that the chain moved while we looked.
  Order order{Order::Kind::kWait};
  order.id = id;
  const auto finished = run_to_end(client, order);
  if (!finished) return finished.error();
  const Status status = status_of(**finished);
  const bool is_absent = status == OBJ_ENOTFOUND || status == OBJ_ETIMEOUT;
  if (status != OBJ_OK && !is_absent) return report(**finished);
  present = is_absent ? 0 : 1;
  return OBJ_OK;
}

OrStatus<Order> view_version_order(const Client& client, const obj_view& view) {
  if (view.data == nullptr || view.private_[1] >> 32 != client.serial()) {
    return std::unexpected(
        fail(OBJ_EINVAL, "the view is not held by this client, or not any more"));
  }
  Order order{Order::Kind::kViewVersion};
  order.pin = view.private_[0];
  return order;
}

Status view_version(Client& client, const obj_view& view, uint64_t& version) {
  const auto order = view_version_order(client, view);
  if (!order) return order.error();
  const auto finished = run(client, *order);
  if (!finished) return finished.error();
  version = (*finished)->answer().generation;
  return OBJ_OK;
}

OrStatus<Order> newer_order(Client& client, const ObjectId& id, uint64_t after, int32_t timeout_ms,
                            obj_view* view, uint64_t& version) {
  Order order{view != nullptr ? Order::Kind::kGet : Order::Kind::kWait};
  order.id = id;
  order.deadline_ns = deadline_of_call(timeout_ms);
  order.timeout_ms = timeout_ms;
  order.after = after;
  order.version = &version;
  order.out = view;
  if (view != nullptr) {
    OBJ_TRY(order.pin_cell, reserve_cell(client));
  }
  return order;
}

Status get_newer(Client& client, const Order& order) {
  const auto finished = run(client, order);
  if (!finished) return finished.error();
  auto* const view = static_cast<obj_view*>(order.out);
  const Status status = view != nullptr ? fill_view(client, **finished, *view) : OBJ_OK;
  if (status == OBJ_OK) *order.version = (*finished)->answer().version();
  return status;
}

Status release_many(Client& client, std::span<obj_view> views) {
  size_t refused = 0;
  for (obj_view& view : views) {
    if (view.data == nullptr) continue;
    if (!client.reader().release(view) && !release_in_file(client, view)) refused++;
  }
  if (refused == 0) return OBJ_OK;
  return fail(OBJ_EINVAL,
              "obj_release_many: %zu views are not held by this client, or not any more", refused);
}

}  // namespace obj::client
