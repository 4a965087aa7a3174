// SPDX-License-Identifier: Apache-2.0
// node/status/stored_page.hh -- a part of what is in storage only, for obj_list_stored().
#pragma once

#include <string>

#include "client/session/stored_page.hh"
#include "node/storage/spilled_objects.hh"

namespace obj {

// The bytes of a document of StatusTopic::kStored. `objects`: null if the node has no storage.
// Whatever the query says, it takes a bounded time.
std::string stored_page(const SpilledObjects* objects, const session::StatusQuery& query);

}  // namespace obj
