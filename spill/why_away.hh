// SPDX-License-Identifier: Apache-2.0
// spill/why_away.hh -- seam: whether a folder's file system is mounted.
#pragma once

#include <functional>
#include <string>

namespace obj {

// Returns cause and fix if the file system of that folder is not mounted, and else an empty string.
// Blocks, and may be called from any thread.
using WhyAway = std::function<std::string(const std::string& folder)>;

inline std::string never_away(const std::string& /*folder*/) { return ""; }

}  // namespace obj
