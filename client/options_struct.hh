// SPDX-License-Identifier: Apache-2.0
// client/options_struct.hh -- reads an options struct of an older or a newer obj.h.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "client/last_error.hh"

namespace obj::client {

// Copies the fields that both the program and this library know over `known`, which holds the
// defaults. `first_bytes` is the size with which the struct was first published; fields are only
// added at its end. OBJ_EINVAL if the struct was not initialised, or sets a field of a newer
// libobj.
template <class Options>
OrStatus<Options> known_part(const Options& given, Options known, size_t first_bytes,
                             const char* call, const char* initialiser) {
  if (given.struct_bytes < first_bytes) {
    return std::unexpected(fail(OBJ_EINVAL, "%s: struct_bytes is %u: start from %s", call,
                                given.struct_bytes, initialiser));
  }
  const auto* const bytes = reinterpret_cast<const unsigned char*>(&given);
  for (size_t i = sizeof known; i < given.struct_bytes; i++) {
    if (bytes[i] == 0) continue;
    return std::unexpected(fail(OBJ_EINVAL,
                                "%s: options for a newer libobj than this one (%s): install the "
                                "libobj that the program was built with",
                                call, obj_version()));
  }
  std::memcpy(&known, &given, std::min<size_t>(given.struct_bytes, sizeof known));
  return known;
}

}  // namespace obj::client
