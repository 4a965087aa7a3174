// SPDX-License-Identifier: Apache-2.0
// tools/objctl/term/number_text.hh -- sizes, counts and spans of time as people read them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace objctl {

// "512 B", "1.5 KiB", "64 MiB": powers of 1024, at most one decimal. `gap` stands before the unit.
std::string human_size(uint64_t size_bytes, std::string_view gap = " ");

// "512 MiB/s".
std::string human_rate(double bytes_per_s);

// "1,048,576".
std::string grouped(uint64_t count);
// "1 node", "1,024 nodes".
std::string counted(uint64_t count, const char* one, const char* many);

// The two largest units: "0.4 s", "12 s", "3 min 5 s", "2 h 4 min", "9 d 3 h".
std::string age_text(double seconds);

// For a bar that counts down: "0:07", "12:34", "1:02:03".
std::string clock_text(double seconds);

}  // namespace objctl
