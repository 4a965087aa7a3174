// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/get_ranges.hh"

#include <algorithm>
#include <chrono>
#include <new>
#include <string>
#include <vector>

#include "tools/objctl/term/size_text.hh"

namespace objctl {
namespace {

// `sized`: an empty range of the object, with its size.
Outcome<std::vector<obj_range>> ranges_within(const obj_range& sized, const GetOptions& options) {
  std::vector<obj_range> ranges;
  for (const ByteRange& wanted : options.ranges) {
    const uint64_t rest_bytes = sized.object_bytes - std::min(wanted.offset, sized.object_bytes);
    obj_range& range = ranges.emplace_back(sized);
    range.offset = wanted.offset;
    range.size_bytes = wanted.size_bytes.value_or(rest_bytes);
    if (range.offset <= sized.object_bytes && range.size_bytes <= rest_bytes) continue;
    return std::unexpected(Failure{OBJ_ERANGE, "get " + options.object.spelling,
                                   "the range at " + std::to_string(wanted.offset) +
                                       " ends behind the object, which has " +
                                       std::to_string(sized.object_bytes) + " bytes"});
  }
  return ranges;
}

Outcome<RangeBytes> give_buffers(std::span<obj_range> ranges, const std::string& what) {
  RangeBytes all;
  for (const obj_range& range : ranges) all.size_bytes += range.size_bytes;
  all.memory.reset(new (std::nothrow) std::byte[all.size_bytes]);
  if (all.memory == nullptr) {
    return std::unexpected(
        Failure{OBJ_ENOMEM, what,
                "no memory for " + human_size(all.size_bytes) + ": ask for less at once"});
  }
  std::byte* next = all.memory.get();
  for (obj_range& range : ranges) {
    range.buffer = next;
    next += range.size_bytes;
  }
  return all;
}

}  // namespace

Outcome<RangeBytes> read_ranges(const Session& session, const GetOptions& options,
                                int32_t timeout_ms, uint32_t flags) {
  using std::chrono::steady_clock;
  const std::string what = "get " + options.object.spelling;
  const auto start = steady_clock::now();
  obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
  how.flags = flags;
  obj_range sized = {};
  sized.id = options.object.id;
  int status = obj_read_ranges(session.get(), &sized, 1, timeout_ms, &how);
  if (status != OBJ_OK) return library_failure(status, what);
  OBJCTL_TRY(std::vector<obj_range> ranges, ranges_within(sized, options));
  OBJCTL_TRY(RangeBytes all, give_buffers(ranges, what));
  if (timeout_ms > 0) {
    const auto spent = std::chrono::floor<std::chrono::milliseconds>(steady_clock::now() - start);
    timeout_ms = static_cast<int32_t>(std::max<int64_t>(1, timeout_ms - spent.count()));
  }
  status = obj_read_ranges(session.get(), ranges.data(), ranges.size(), timeout_ms, &how);
  if (status != OBJ_OK) return library_failure(status, what);
  for (const obj_range& range : ranges) {
    if (range.object_bytes == sized.object_bytes) continue;
    return std::unexpected(
        Failure{OBJ_EUNAVAILABLE, what, "the object was put again meanwhile: try again"});
  }
  return all;
}

}  // namespace objctl
