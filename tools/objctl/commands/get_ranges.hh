// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/get_ranges.hh -- the bytes of `objctl get --range`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/objctl/cli/invocation.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

struct RangeBytes {
  static Outcome<RangeBytes> allocate(uint64_t size_bytes, const std::string& what);
  std::span<const std::byte> bytes() const { return {memory.get(), size_bytes}; }

  std::unique_ptr<std::byte[]> memory;
  uint64_t size_bytes = 0;
};

// OFFSET:LENGTH, or OFFSET: for the rest.
std::optional<ByteRange> byte_range_from(std::string_view text);

// OBJ_ERANGE for the range at `offset`. `what` begins the failure's line, here and below.
Failure outside_object(uint64_t offset, uint64_t object_bytes, const std::string& what);

// The length of a range of an object that has `object_bytes`.
Outcome<uint64_t> size_within(const ByteRange& wanted, uint64_t object_bytes,
                              const std::string& what);

// The object's ranges, one behind the other. `flags` are those of obj_range_options.
Outcome<RangeBytes> read_ranges(const Session& session, const GetOptions& options,
                                int32_t timeout_ms, uint32_t flags);

}  // namespace objctl
