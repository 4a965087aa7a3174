// SPDX-License-Identifier: Apache-2.0
// client/api/put_options.hh -- checks a struct obj_put_options, and encodes it for the daemon.
#pragma once

#include <obj/obj.h>

#include <cstdint>

#include "base/byte_codec.hh"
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

// A put joins its scope, so this adds that to the client's open scopes.
// `options` and `given_id` may be null; without `given_id` the id is derived from the name.
// OBJ_EINVAL.
OrStatus<EncodedOptions> encode_options(const Client& client, const obj_put_options* options,
                                        const obj_id* given_id);

}  // namespace obj::client
