// SPDX-License-Identifier: Apache-2.0
// client/calls/fallback_calls.hh -- views and buffers of objects in the fallback file.
#pragma once

#include <obj/obj.h>

#include "client/api/client.hh"
#include "client/last_error.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// The view of what the daemon pinned there for a get that succeeded. OBJ_ENOMEM, OBJ_ESYSTEM: it
// cannot be read; the pin is given up.
Status fill_view_in_file(Client& client, uint32_t cell, const session::Completion& answer,
                         obj_view& view);
// Whether it was such a view, held by this client. It is emptied then.
bool release_in_file(Client& client, obj_view& view);

// The same for the memory of a buffer; on failure the object is aborted.
OrStatus<std::byte*> open_buffer_in_file(Client& client, const Operation& operation);
// Before any buffer is sealed: its bytes are where others find them. OBJ_ESYSTEM.
Status save_buffer(Client& client, const obj_buffer& buffer);
// Empties any buffer that is used up, and frees its memory here. REQUIRES: the daemon has not heard
// of that yet: soon afterwards the slot may be another buffer's.
void close_buffer(Client& client, obj_buffer& buffer);

}  // namespace obj::client
