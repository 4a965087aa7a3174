// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_tickets.cc -- the functions of obj.h for lookups, gets with flags, and tickets.
#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <optional>
#include <span>

#include "client/api/c_boundary.hh"
#include "client/api/ticket.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/lookup_calls.hh"

namespace obj::client {
namespace {

static_assert(sizeof(obj_ticket) == Ticket::kBytes &&
              sizeof(Ticket::Text) == OBJ_TICKET_TEXT_BYTES);

std::optional<Ticket> decode_ticket(const obj_ticket& ticket) {
  return Ticket::decode(std::bit_cast<Ticket::Bytes>(ticket));
}

int get_one(obj_client* client, const Ticket& ticket, int32_t timeout_ms, uint32_t flags,
            obj_view& view) {
  if (const Status status = check_get_flags(flags); status != OBJ_OK) return status;
  return with(client, [&](Client& session) -> int {
    const auto attempt = session.reader().try_view(ticket.id, view);
    if (attempt == LocalReader::Attempt::kViewed) return OBJ_OK;
    return get_slowly(session, ticket.id, timeout_ms, attempt, view,
                      hints_from(flags, ticket.node));
  });
}

int start_one(obj_client* client, const Ticket& ticket, int32_t timeout_ms, uint32_t flags,
              obj_view& view, obj_request** request) {
  if (const Status status = check_get_flags(flags); status != OBJ_OK) return status;
  return start(client, request, [&](Client& session) {
    return start_get(session, ticket.id, timeout_ms, view, hints_from(flags, ticket.node));
  });
}

struct LookupArguments {
  const char* name;  // of the function
  const obj_id* ids;
  size_t count;
  int32_t timeout_ms;
  uint32_t flags;
  obj_presence* found;
  uint64_t* versions;  // may be null
};

OrStatus<std::unique_ptr<Batch>> make_lookup(Client& session, const LookupArguments& call) {
  if ((call.flags & ~(OBJ_LOOKUP_MISS_FAST | OBJ_LOOKUP_NO_USE)) != 0) {
    return std::unexpected(fail(OBJ_EINVAL, "%s: unknown flags %#x", call.name, call.flags));
  }
  return std::make_unique<LookupBatch>(
      session, std::span(call.ids, call.count), call.timeout_ms, call.flags,
      std::span(call.found, call.count),
      std::span(call.versions, call.versions != nullptr ? call.count : 0));
}

int look_up(obj_client* client, const LookupArguments& call) {
  if (client == nullptr || (call.count != 0 && any_null(call.ids, call.found))) {
    return null_argument(call.name);
  }
  bool has_begun = false;
  const int status = with(client, [&](Client& session) -> int {
    auto batch = make_lookup(session, call);
    has_begun = batch.has_value();
    return batch ? run_batch(session, std::move(*batch)) : batch.error();
  });
  if (has_begun) return status;
  std::fill_n(call.found, call.count, obj_presence{status, OBJ_PLACE_UNKNOWN, 0, 0});
  if (call.versions != nullptr) std::fill_n(call.versions, call.count, uint64_t{0});
  return status;
}

int start_lookup(obj_client* client, const LookupArguments& call, obj_request** request) {
  if (any_null(client, request) || (call.count != 0 && any_null(call.ids, call.found))) {
    return null_argument(call.name);
  }
  return start(client, request, [&](Client& session) -> OrStatus<obj_request*> {
    auto batch = make_lookup(session, call);
    if (!batch) return std::unexpected(batch.error());
    return session.progress().start_batch(*batch);
  });
}

}  // namespace
}  // namespace obj::client

using namespace obj::client;

int obj_lookup(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
               obj_presence* found) {
  return look_up(client, {"obj_lookup", ids, count, timeout_ms, 0, found, nullptr});
}

int obj_lookup_async(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                     obj_presence* found, obj_request** request) {
  return start_lookup(client, {"obj_lookup_async", ids, count, timeout_ms, 0, found, nullptr},
                      request);
}

int obj_lookup_versions(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                        obj_presence* found, uint64_t* versions) {
  constexpr const char* kName = "obj_lookup_versions";
  if (count != 0 && versions == nullptr) return null_argument(kName);
  return look_up(client, {kName, ids, count, timeout_ms, 0, found, versions});
}

int obj_lookup_versions_async(obj_client* client, const obj_id* ids, size_t count,
                              int32_t timeout_ms, obj_presence* found, uint64_t* versions,
                              obj_request** request) {
  constexpr const char* kName = "obj_lookup_versions_async";
  if (count != 0 && versions == nullptr) return null_argument(kName);
  return start_lookup(client, {kName, ids, count, timeout_ms, 0, found, versions}, request);
}

int obj_lookup_with(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                    uint32_t flags, obj_presence* found, uint64_t* versions) {
  return look_up(client, {"obj_lookup_with", ids, count, timeout_ms, flags, found, versions});
}

int obj_lookup_with_async(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms,
                          uint32_t flags, obj_presence* found, uint64_t* versions,
                          obj_request** request) {
  return start_lookup(
      client, {"obj_lookup_with_async", ids, count, timeout_ms, flags, found, versions}, request);
}

int obj_get_with(obj_client* client, const obj_id* id, int32_t timeout_ms, uint32_t flags,
                 obj_view* view) {
  if (any_null(client, id, view)) return null_argument("obj_get_with");
  return get_one(client, {id_of(*id)}, timeout_ms, flags, *view);
}

int obj_get_with_async(obj_client* client, const obj_id* id, int32_t timeout_ms, uint32_t flags,
                       obj_view* view, obj_request** request) {
  if (any_null(client, id, view, request)) return null_argument("obj_get_with_async");
  return start_one(client, {id_of(*id)}, timeout_ms, flags, *view, request);
}

int obj_get_versioned(obj_client* client, const obj_id* id, int32_t timeout_ms, uint32_t flags,
                      obj_view* view, uint64_t* version) {
  if (any_null(client, id, view, version)) return null_argument("obj_get_versioned");
  obj_view got{};
  if (const int status = get_one(client, {id_of(*id)}, timeout_ms, flags, got)) return status;
  const int status = with_dead_or_alive(session_of(client, got), [&](Client& session) {
    return view_version(session, got, *version);
  });
  if (status == OBJ_OK) {
    *view = got;
  } else {
    (void)obj_release(client, &got);
  }
  return status;
}

int obj_view_version_async(obj_client* client, const obj_view* view, uint64_t* version,
                           obj_request** request) {
  if (any_null(client, view, version, request)) return null_argument("obj_view_version_async");
  return with_dead_or_alive(session_of(client, *view), [&](Client& session) -> int {
    const OrStatus<obj_request*> started = start_view_version(session, *view, *version);
    if (!started) return started.error();
    *request = *started;
    return OBJ_OK;
  });
}

int obj_get_newer(obj_client* client, const obj_id* id, uint64_t after, int32_t timeout_ms,
                  obj_view* view, uint64_t* version) {
  if (any_null(client, id, version)) return null_argument("obj_get_newer");
  return with(client, [&](Client& session) {
    const auto order = newer_order(session, id_of(*id), after, timeout_ms, view, *version);
    return order ? get_newer(session, *order) : order.error();
  });
}

int obj_get_newer_async(obj_client* client, const obj_id* id, uint64_t after, int32_t timeout_ms,
                        obj_view* view, uint64_t* version, obj_request** request) {
  if (any_null(client, id, version, request)) return null_argument("obj_get_newer_async");
  return start(client, request, [&](Client& session) {
    return start_get_newer(session,
                           newer_order(session, id_of(*id), after, timeout_ms, view, *version));
  });
}

int obj_ticket_make(obj_client* client, const obj_id* id, obj_ticket* ticket) {
  if (any_null(client, id, ticket)) return null_argument("obj_ticket_make");
  return with(client, [&](Client& session) -> int {
    int is_present = 0;
    const Status status = contains(session, id_of(*id), is_present);
    if (status != OBJ_OK) return status;
    if (is_present == 0) {
      return fail(
          OBJ_ENOTFOUND,
          "object %s is not sealed on this node: make its ticket where it was put, or get it first",
          obj::hex_text(id_of(*id)).data());
    }
    *ticket = std::bit_cast<obj_ticket>(Ticket{id_of(*id), session.node()}.encode());
    return OBJ_OK;
  });
}

int obj_ticket_ahead(obj_client* client, const obj_id* id, const obj_ticket* beside,
                     obj_ticket* ticket) {
  if (any_null(client, id, ticket)) return null_argument("obj_ticket_ahead");
  const auto other = beside != nullptr ? decode_ticket(*beside) : std::nullopt;
  if (beside != nullptr && !other) return report_bad_ticket();
  return with(client, [&](Client& session) -> int {
    const Ticket made{id_of(*id), other ? other->node : session.node()};
    *ticket = std::bit_cast<obj_ticket>(made.encode());
    return OBJ_OK;
  });
}

int obj_ticket_id(const obj_ticket* ticket, obj_id* id) {
  if (any_null(ticket, id)) return null_argument("obj_ticket_id");
  const auto decoded = decode_ticket(*ticket);
  if (!decoded) return report_bad_ticket();
  *id = std::bit_cast<obj_id>(decoded->id);
  return OBJ_OK;
}

void obj_ticket_to_text(const obj_ticket* ticket, char text[OBJ_TICKET_TEXT_BYTES]) {
  std::ranges::copy(Ticket::text_of(std::bit_cast<Ticket::Bytes>(*ticket)), text);
}

int obj_ticket_from_text(const char* text, obj_ticket* ticket) {
  if (any_null(text, ticket)) return null_argument("obj_ticket_from_text");
  const auto parsed = Ticket::parse({text, ::strnlen(text, OBJ_TICKET_TEXT_BYTES)});
  if (!parsed) {
    return fail(
        OBJ_EINVAL,
        "this text is no ticket, or a damaged one: a ticket is `ticket:` and 64 hex digits");
  }
  *ticket = std::bit_cast<obj_ticket>(parsed->encode());
  return OBJ_OK;
}

int obj_get_by_ticket(obj_client* client, const obj_ticket* ticket, int32_t timeout_ms,
                      uint32_t flags, obj_view* view) {
  if (any_null(client, ticket, view)) return null_argument("obj_get_by_ticket");
  const auto decoded = decode_ticket(*ticket);
  if (!decoded) return report_bad_ticket();
  return get_one(client, *decoded, timeout_ms, flags, *view);
}

int obj_get_by_ticket_async(obj_client* client, const obj_ticket* ticket, int32_t timeout_ms,
                            uint32_t flags, obj_view* view, obj_request** request) {
  if (any_null(client, ticket, view, request)) return null_argument("obj_get_by_ticket_async");
  const auto decoded = decode_ticket(*ticket);
  if (!decoded) return report_bad_ticket();
  return start_one(client, *decoded, timeout_ms, flags, *view, request);
}
