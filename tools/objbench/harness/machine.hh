// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/machine.hh -- the machine and the build that numbers were measured on.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace objbench {

// CPU, cores, memory, kernel, page settings, load, build: what decides how fast this machine is. A
// line each, and `objd`, the daemon that is measured.
std::string machine_text(const std::string& objd);

// Memory that can be had without swapping (MemAvailable); 0 if the kernel does not tell.
uint64_t available_memory_bytes();

// The hardware, the kernel and the build in one line, for documents.
std::string machine_sentence();

// "release, -O3, GCC 12.2.0".
std::string build_text();

// Why this build must not report numbers; nothing if it may.
std::optional<std::string> build_refusal();

}  // namespace objbench
