// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/get_ranges.hh -- the options of `objctl get`, and the bytes of --range.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/objctl/io/object_name.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

struct ByteRange {
  uint64_t offset = 0;
  std::optional<uint64_t> size_bytes{};  // nothing: up to the end
};

struct GetOptions {
  ObjectName object;
  std::string file;  // "-": standard output; empty: that too, but no binary data to a terminal
  bool metadata_only = false;
  bool sync = false;
  bool no_progress = false;
  bool if_exists = false;
  bool partial = false;
  bool removes_others = false;      // --delete
  bool keeps_others = false;        // --merge
  std::vector<ByteRange> ranges{};  // empty: the whole object

  // As typed. They are converted into `object`, `file` and `ranges` after parsing.
  std::optional<std::string> first_word{};  // ID, or FILE if there is a name
  std::string name{};
  std::vector<std::string> range_texts{};
};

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
