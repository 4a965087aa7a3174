// SPDX-License-Identifier: Apache-2.0
// tools/daemon/config_file.hh -- the lines of a daemon's configuration file.
#pragma once

#include <cstddef>
#include <expected>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/small_file.hh"

namespace obj {

struct ConfigLine {
  size_t number = 0;  // in the file; the first is 1
  std::string key;    // canonical
  std::string value;
  bool may_hold_comment = false;  // a path such as "/a ;b", which its author may not have meant
  std::string cut_item{};  // what follows a ; as a comment, and reads as a further item of a list
};

// KEY = VALUE lines with any line ending, without those that are empty or begin with # or ;. The
// value is all that stands behind the first =, lists and brackets included, up to a comment: a # or
// ; behind a blank. One in quotes may hold these, and blanks at its ends. Reads at most one byte
// more than kSmallFileBytesMax. On failure: a sentence, with the number of the line if there is
// one.
std::expected<std::vector<ConfigLine>, std::string> read_config_lines(std::istream& file);

// "objects_max" for "OBJECTS_MAX", "objects-max" and "--objects-max".
std::string canonical_key(std::string_view typed);

}  // namespace obj
