// SPDX-License-Identifier: Apache-2.0
// client/files/prefix_removal.hh -- obj_delete_prefix(). See "Marks" in docs/internals/folders.md.
#pragma once

#include <obj/obj.h>

#include <cstdint>

#include "client/api/client.hh"

namespace obj::client {

// Deletes one page, and adds to `deleted`. After a failure, the call can be repeated with the same
// cursor. Objects of other users and gaps are passed over, and fail the last page.
Status delete_page(Client& client, const char* prefix, uint32_t flags, obj_cursor& cursor,
                   uint64_t& deleted);

}  // namespace obj::client
