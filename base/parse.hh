// SPDX-License-Identifier: Apache-2.0
// base/parse.hh -- sizes, counts, booleans, choices and lists as people type and read them.
//
// Every program reads its flags and configuration values with these functions. They ignore letter
// case and the blanks around a value. An error is a predicate such as "must be true or false"; the
// caller puts the key and the value in front of it.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace obj {

template <class Value>
using Parsed = std::expected<Value, std::string>;

// Removes the blanks at both ends: ASCII white space, and the invisible characters that come with
// pasted text, such as the no-break space and the byte order mark.
std::string_view trimmed(std::string_view text);

// Changes ASCII letters only.
std::string lower_case(std::string_view text);

// "4096", "1_000_000" or "1,048,576". Empty if the text is something else or exceeds 64 bits.
std::optional<uint64_t> parse_count(std::string_view text);

// Bytes: "4096", "4g", "4Gi", "4 GiB" or "1.5GB". Every unit from K to E is a power of 1024.
// Rounds down to whole bytes.
Parsed<uint64_t> parse_size(std::string_view text);

// true, yes, y, on, enable, enabled or 1, and their opposites.
Parsed<bool> parse_bool(std::string_view text);

// The index of the choice that the text names. A choice that is a size matches every spelling of
// that size. False selects "off" or "none"; true selects "auto" if "off" is a choice too.
Parsed<size_t> parse_choice(std::string_view text, std::span<const std::string> choices);

// The items between commas, without blanks or quotes around them. The list may stand in brackets
// and may end in a comma. Any other empty item is returned, so that the caller can refuse it.
std::vector<std::string> split_list(std::string_view text);

// The items with a comma between each two.
std::string join_list(std::span<const std::string> items);

// The word that the text most likely is a misspelling or a part of. Empty if none is close.
std::optional<std::string> nearest_word(std::string_view text, std::span<const std::string> words);

// Prints a size in powers of 1024, with at most one decimal: "512 B", "1.5 KiB" or "64 MiB".
std::string size_text(uint64_t size_bytes);

}  // namespace obj
