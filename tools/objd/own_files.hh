// SPDX-License-Identifier: Apache-2.0
// tools/objd/own_files.hh -- what a start makes because nobody has named it.
#pragma once

#include <expected>
#include <string>

#include "base/os/unique_fd.hh"
#include "node/base/config.hh"

namespace obj {

// Makes the default secret and the default state directory, as far as `node` needs them, and
// completes `node`. The descriptor must stay open while the node runs. On failure: a sentence with
// cause and mend.
std::expected<UniqueFd, std::string> make_own_files(NodeConfig& node);

}  // namespace obj
