// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/spill_output.hh -- how objects of one size to storage and back are told.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "tools/objbench/load/spill_load.hh"

namespace objbench {

// The load, and its passes: rates, the daemon's CPU time, and of reads the percentiles in ns.
nlohmann::ordered_json json_of(const SpillSpec& spec, const SpillTally& tally);

// The same for people: a line a pass, beside the "comparison" of each pass that has one.
std::string spill_table_head(bool has_comparison);
std::string spill_text_of(const nlohmann::ordered_json& report);

}  // namespace objbench
