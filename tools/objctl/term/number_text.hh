// SPDX-License-Identifier: Apache-2.0
// tools/objctl/term/number_text.hh -- numbers of bytes and of things as people read them.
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

}  // namespace objctl
