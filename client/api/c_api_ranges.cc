// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_ranges.cc -- the functions of obj.h for byte ranges.
#include <obj/obj.h>

#include <bit>
#include <cstddef>
#include <optional>
#include <span>

#include "client/api/c_boundary.hh"
#include "client/api/ticket.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/range_call.hh"
#include "client/options_struct.hh"

namespace obj::client {
namespace {

OrStatus<obj_range_options> checked_range_options(const char* name,
                                                  const obj_range_options* given) {
  constexpr obj_range_options kDefaults = OBJ_RANGE_OPTIONS_INIT;
  constexpr uint32_t kFlags = OBJ_RANGE_NO_WAIT | OBJ_RANGE_FROM_END | OBJ_RANGE_CLIP |
                              OBJ_RANGE_TELL_LOSS | OBJ_RANGE_MISS_FAST | OBJ_RANGE_METADATA;
  if (given == nullptr) return kDefaults;
  constexpr size_t kFirstBytes = offsetof(obj_range_options, if_versions);
  auto options = known_part(*given, kDefaults, kFirstBytes, name, "OBJ_RANGE_OPTIONS_INIT");
  if (options && (options->flags & OBJ_RANGE_MISS_FAST) != 0) options->flags |= OBJ_RANGE_NO_WAIT;
  if (!options || (options->flags & ~kFlags) == 0) return options;
  return std::unexpected(fail(OBJ_EINVAL, "%s: unknown flags %#x", name, options->flags));
}

Status check_tickets(const char* name, std::span<const obj_range> ranges,
                     const obj_ticket* tickets) {
  for (size_t i = 0; tickets != nullptr && i < ranges.size(); i++) {
    const auto bytes = std::bit_cast<Ticket::Bytes>(tickets[i]);
    const std::optional<Ticket> ticket = Ticket::decode(bytes);
    if (bytes == Ticket::Bytes{} || (ticket && ticket->id == id_of(ranges[i].id))) continue;
    return fail(OBJ_EINVAL, "%s: ticket %zu is not one of its range's object, nor all zeros", name,
                i);
  }
  return OBJ_OK;
}

// Gives each range a status, and calls `read` with the options if they and the client are valid.
template <class Read>
int checked_read(const char* name, obj_client* client, std::span<obj_range> ranges,
                 const obj_range_options* given, Read&& read) {
  const auto mark_all = [&](int status) {
    for (obj_range& range : ranges) {
      range.status = status;
      range.object_bytes = 0;
    }
    return status;
  };
  if (client == nullptr) return mark_all(null_argument(name));
  const auto options = checked_range_options(name, given);
  if (!options) return mark_all(options.error());
  if (const Status bad = check_tickets(name, ranges, options->tickets); bad != OBJ_OK) {
    return mark_all(bad);
  }
  if (const auto current = current_session(client); !current) return mark_all(current.error());
  mark_all(OBJ_ENOMEM);  // stays so if this process runs out of memory
  return read(*options);
}

}  // namespace
}  // namespace obj::client

using namespace obj::client;

int obj_read_ranges(obj_client* client, obj_range* ranges, size_t count, int32_t timeout_ms,
                    const obj_range_options* options) {
  constexpr const char* kName = "obj_read_ranges";
  if (ranges == nullptr && count > 0) return null_argument(kName);
  return checked_read(kName, client, {ranges, count}, options, [&](const obj_range_options& known) {
    return with(client, [&](Client& session) {
      return int{read_ranges(session, {ranges, count}, timeout_ms, known)};
    });
  });
}

int obj_read_ranges_async(obj_client* client, obj_range* ranges, size_t count, int32_t timeout_ms,
                          const obj_range_options* options, obj_request** request) {
  constexpr const char* kName = "obj_read_ranges_async";
  if (request == nullptr || (ranges == nullptr && count > 0)) return null_argument(kName);
  return checked_read(kName, client, {ranges, count}, options, [&](const obj_range_options& known) {
    if (known.is_cancelled != nullptr) {
      for (obj_range& range : std::span(ranges, count)) range.status = OBJ_EINVAL;
      return int{
          fail(OBJ_EINVAL, "%s: is_cancelled is for blocking calls; use obj_cancel()", kName)};
    }
    return start(client, request, [&](Client& session) {
      return start_read_ranges(session, {ranges, count}, timeout_ms, known);
    });
  });
}

uint64_t obj_range_bytes(const obj_range* range) {
  if (range == nullptr || range->status != OBJ_OK) return 0;
  // A negative offset succeeds only with OBJ_RANGE_FROM_END.
  return window_of(*range, range->object_bytes, OBJ_RANGE_FROM_END | OBJ_RANGE_CLIP)->size_bytes;
}
