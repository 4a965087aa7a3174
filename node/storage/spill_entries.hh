// SPDX-License-Identifier: Apache-2.0
// node/storage/spill_entries.hh -- the setting spill_directory:
// PLACE[?OPTION=VALUE[&OPTION=VALUE]...], ...
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/config.hh"

namespace obj {

// Entries are separated by commas. A place is an absolute path, in which `,` and `?` cannot be. Its
// one option is `shared`, true or false; or the URL of a bucket, which is always shared. An error
// is a sentence without a subject.
std::expected<std::vector<SpillPath>, std::string> parse_spill_entries(std::string_view text);

}  // namespace obj
