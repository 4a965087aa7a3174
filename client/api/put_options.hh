// SPDX-License-Identifier: Apache-2.0
// client/api/put_options.hh -- checks a struct obj_put_options, and encodes it for the daemon.
#pragma once

#include <obj/obj.h>

#include <cstdint>

#include "base/byte_codec.hh"
#include "base/files.hh"
#include "base/object_id.hh"
#include "client/last_error.hh"
#include "client/session/layout.hh"

namespace obj::client {

class Client;

struct EncodedOptions {
  ObjectId id;
  ByteWriter block{};  // what goes into the options block; empty for a plain put
  uint16_t attributes_bytes = 0;
  session::PutTerms terms{};
  bool always_replaces = false;
};

// The PutTerms::flags of a write of a file. `mark_version` may be 0.
constexpr uint64_t file_flags(uint64_t mark_version) {
  static_assert(kGuardBits + session::PutTerms::kGuardShift == 64);
  const uint64_t guard = mark_version != 0 ? guard_of(mark_version) : 0;
  return session::PutTerms::kFile | (guard << session::PutTerms::kGuardShift);
}

// The options with all fields of this library. `options` may be null. OBJ_EINVAL.
OrStatus<obj_put_options> checked_put_options(const obj_put_options* options);
// Either may be null. OBJ_EINVAL.
OrStatus<ObjectId> id_of_put(const char* name, const obj_id* given);

// A put joins its scope, so this adds that to the client's open scopes.
// `options` and `given_id` may be null; without `given_id` the id is derived from the name.
// OBJ_EINVAL.
OrStatus<EncodedOptions> encode_options(const Client& client, const obj_put_options* options,
                                        const obj_id* given_id);

}  // namespace obj::client
