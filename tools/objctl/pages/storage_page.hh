// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/storage_page.hh -- the "storage" part of the status report, for people. Pure.
#pragma once

#include <string>

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// For the status page. Empty if this node has no storage.
std::string storage_lines(const Json& status);

// The whole of it, with a line for each directory. `storage`: field(status, "storage").
std::string storage_page(const Json& storage);

// Gives each directory of `now` its write_bytes_per_s and read_bytes_per_s. `before`: the same part
// of the report `elapsed_s` earlier. A directory that was not there then, or began anew, gets none.
void add_rates(Json& now, const Json& before, double elapsed_s);

}  // namespace objctl
