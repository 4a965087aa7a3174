// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/host_facts.hh -- what the report of `objbench accept` says about a host.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tools/outcome.hh"

namespace objbench {

// The findings of `objctl doctor` with these arguments.
Outcome<nlohmann::json> doctor_findings(const std::vector<std::string>& arguments);

// The machine, its cards, and the libraries and log of the daemon whose `status` this is.
[[nodiscard]] nlohmann::json host_facts(const nlohmann::json& status);

}  // namespace objbench
