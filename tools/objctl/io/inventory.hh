// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/inventory.hh -- the objects on this node, asked for and sifted.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tools/objctl/pages/listing.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

// obj_list() or obj_list_stored().
using List = int(obj_client*, uint64_t* cursor, obj_info*, size_t capacity, size_t* count);

// Appends what `list` lists and the filter admits to `found`, until that has `enough`. `what`
// begins the failure's line.
Outcome<void> collect(List& list, const Session& session, const ListingFilter& filter,
                      uint64_t enough, const std::string& what, std::vector<obj_info>& found);

}  // namespace objctl
