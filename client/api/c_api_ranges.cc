// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_ranges.cc -- the function of obj.h for byte ranges.
#include <obj/obj.h>

#include <span>

#include "client/api/c_boundary.hh"
#include "client/api/range_call.hh"
#include "client/options_struct.hh"

namespace obj::client {
namespace {

OrStatus<obj_range_options> checked_range_options(const obj_range_options* given) {
  constexpr obj_range_options kDefaults = OBJ_RANGE_OPTIONS_INIT;
  if (given == nullptr) return kDefaults;
  auto options =
      known_part(*given, kDefaults, sizeof kDefaults, "obj_read_ranges", "OBJ_RANGE_OPTIONS_INIT");
  if (!options || (options->flags & ~OBJ_RANGE_NO_WAIT) == 0) return options;
  return std::unexpected(fail(OBJ_EINVAL, "obj_read_ranges: unknown flags %#x", options->flags));
}

int checked_read_ranges(obj_client* client, std::span<obj_range> ranges, int32_t timeout_ms,
                        const obj_range_options* given) {
  const auto mark_all = [&](int status) {
    for (obj_range& range : ranges) {
      range.status = status;
      range.object_bytes = 0;
    }
    return status;
  };
  if (client == nullptr) return mark_all(null_argument("obj_read_ranges"));
  const auto options = checked_range_options(given);
  if (!options) return mark_all(options.error());
  if (!client->liveness().usable()) return mark_all(client->why_unusable());
  mark_all(OBJ_ENOMEM);  // stays so if this process runs out of memory
  return with(client, [&](Client& session) {
    return int{read_ranges(session, ranges, timeout_ms, *options)};
  });
}

}  // namespace
}  // namespace obj::client

int obj_read_ranges(obj_client* client, obj_range* ranges, size_t count, int32_t timeout_ms,
                    const obj_range_options* options) {
  if (ranges == nullptr && count > 0) return obj::client::null_argument("obj_read_ranges");
  return obj::client::checked_read_ranges(client, {ranges, count}, timeout_ms, options);
}
