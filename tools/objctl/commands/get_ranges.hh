// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/get_ranges.hh -- the bytes of `objctl get --range`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "tools/objctl/cli/invocation.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

struct RangeBytes {
  std::span<const std::byte> bytes() const { return {memory.get(), size_bytes}; }

  std::unique_ptr<std::byte[]> memory;
  uint64_t size_bytes = 0;
};

// The object's ranges, one behind the other. `flags` are those of obj_range_options.
Outcome<RangeBytes> read_ranges(const Session& session, const GetOptions& options,
                                int32_t timeout_ms, uint32_t flags);

}  // namespace objctl
