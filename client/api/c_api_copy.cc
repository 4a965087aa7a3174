// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_copy.cc -- obj_copy().
#include <obj/obj.h>

#include <span>

#include "client/api/c_boundary.hh"
#include "client/local/copy_threads.hh"

int obj_copy(const obj_copy_part* parts, size_t count, uint32_t flags) {
  using namespace obj::client;
  constexpr const char* kName = "obj_copy";
  if (lacks_bytes(parts, count)) return null_argument(kName);
  if ((flags & ~OBJ_COPY_THREADS) != 0) {
    return fail(OBJ_EINVAL, "%s: unknown flags %#x", kName, flags);
  }
  for (const obj_copy_part& part : std::span(parts, count)) {
    if (part.size_bytes != 0 && any_null(part.destination, part.source)) {
      return null_argument(kName);
    }
  }
  copy_parts({parts, count}, flags != 0);
  return OBJ_OK;
}
