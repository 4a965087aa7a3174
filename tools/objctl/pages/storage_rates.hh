// SPDX-License-Identifier: Apache-2.0
// tools/objctl/pages/storage_rates.hh -- how fast storage is written and read, from two reports.
// Pure.
#pragma once

#include "tools/objctl/io/json_fields.hh"

namespace objctl {

// Gives each directory of `now` its write_bytes_per_s and read_bytes_per_s. `before`: the same part
// of the report `elapsed_s` earlier. A directory that was not there then, or began anew, gets none.
void add_rates(Json& now, const Json& before, double elapsed_s);

}  // namespace objctl
