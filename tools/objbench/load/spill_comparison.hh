// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/spill_comparison.hh -- fio, made to do what objd did for `objbench spill`.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "tools/outcome.hh"
#include "tools/objbench/load/spill_load.hh"

namespace objbench {

// A test for each pass, in their order: write, read, randread; with blocks as large and as many in
// flight as objd had, in the files that it left in `storage`, which are overwritten.
//
// When the daemon is gone, and leaves fio the cores. Fails where there is no fio.
Outcome<nlohmann::ordered_json> compare_with_fio(const SpillSpec& spec, const std::string& storage);

}  // namespace objbench
