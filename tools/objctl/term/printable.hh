// SPDX-License-Identifier: Apache-2.0
// tools/objctl/term/printable.hh -- text of others, made safe to show.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace objctl {

// `text` on one line, with '?' for each byte that could steer a terminal: control characters, also
// those of C1 (U+0080..U+009F), and bytes that are not UTF-8. Names of sessions and owners come
// from clients, who may choose them to deceive an operator.
std::string printable(std::string_view text);

// A name as one word, from which all its bytes can be told: as it is, in quotes if it has blanks,
// or as bash's $'...' if it has quotes, backslashes, or bytes that printable() replaces.
std::string quoted_name(std::string_view name);

// JSON of the same meaning, with \u escapes for the code points that printable() replaces.
// REQUIRES: `json` is UTF-8, on one line.
std::string printable_json(std::string_view json);

bool is_utf8(std::string_view text);

// Columns that printable text takes, one a code point.
size_t display_columns(std::string_view text);

}  // namespace objctl
