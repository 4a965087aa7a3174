// SPDX-License-Identifier: Apache-2.0
// node/late_parts.hh -- what a daemon needs for its start, and a machine that boots may get late.
#pragma once

#include <string>

#include "node/base/config.hh"
#include "node/directory_host.hh"

namespace obj {

// A sentence with cause and fix about the first host name, address or mount that is missing. Empty:
// the daemon can start, or would fail for a reason that does not pass. Both block.
[[nodiscard]] std::string why_too_early(const NodeConfig& config);
[[nodiscard]] std::string why_too_early(const DirectoryHostOptions& options);

}  // namespace obj
