// SPDX-License-Identifier: Apache-2.0
// client/stream/launch.hh -- the launch of objrun that has started this process.
#pragma once

#include <cstdint>
#include <cstdlib>

#include "base/attributes.hh"
#include "base/parse.hh"

namespace obj::client::stream {

// See "Runs" in docs/internals/streams.md.
struct Launch {
  static Launch from_environment() {
    const char* const name = std::getenv("OBJRUN_LAUNCH");
    const char* const ranks = std::getenv("OBJRUN_RANKS");
    if (name == nullptr || *name == '\0') return {};
    return {.digest = static_cast<uint32_t>(scope_id_of(name)) | 1U,
            .ranks = ranks == nullptr ? 0 : parse_count(ranks).value_or(0)};
  }

  uint32_t digest = 0;  // 0: there is none
  uint64_t ranks = 0;   // 0: it is not known
};

}  // namespace obj::client::stream
