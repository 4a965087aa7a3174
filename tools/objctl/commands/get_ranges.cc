// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/get_ranges.hh"

#include <algorithm>
#include <chrono>
#include <new>
#include <string>
#include <vector>

#include "base/parse.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

// `sized`: an empty range of the object, with its size.
Outcome<std::vector<obj_range>> ranges_within(const obj_range& sized, const GetOptions& options) {
  std::vector<obj_range> ranges;
  for (const ByteRange& wanted : options.ranges) {
    obj_range& range = ranges.emplace_back(sized);
    range.offset = wanted.offset;
    OBJ_TRY(range.size_bytes,
            size_within(wanted, sized.object_bytes, "get " + options.object.spelling));
  }
  return ranges;
}

Outcome<RangeBytes> give_buffers(std::span<obj_range> ranges, const std::string& what) {
  uint64_t size_bytes = 0;
  for (const obj_range& range : ranges) size_bytes += range.size_bytes;
  OBJ_TRY(RangeBytes all, RangeBytes::allocate(size_bytes, what));
  std::byte* next = all.memory.get();
  for (obj_range& range : ranges) {
    range.buffer = next;
    next += range.size_bytes;
  }
  return all;
}

}  // namespace

Outcome<RangeBytes> RangeBytes::allocate(uint64_t size_bytes, const std::string& what) {
  RangeBytes all;
  all.size_bytes = size_bytes;
  all.memory.reset(new (std::nothrow) std::byte[all.size_bytes]);
  if (all.memory == nullptr) {
    return std::unexpected(
        Failure{OBJ_ENOMEM, what,
                "no memory for " + human_size(all.size_bytes) + ": ask for less at once"});
  }
  return all;
}

std::optional<ByteRange> byte_range_from(std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto offset = obj::parse_size(text.substr(0, colon));
  if (!offset) return std::nullopt;
  if (colon + 1 == text.size()) return ByteRange{*offset};
  const auto size_bytes = obj::parse_size(text.substr(colon + 1));
  return size_bytes ? std::optional(ByteRange{*offset, *size_bytes}) : std::nullopt;
}

Failure outside_object(uint64_t offset, uint64_t object_bytes, const std::string& what) {
  return {OBJ_ERANGE, what,
          "the range at " + std::to_string(offset) +
              " goes beyond the end of the object, which has " + std::to_string(object_bytes) +
              " bytes"};
}

Outcome<uint64_t> size_within(const ByteRange& wanted, uint64_t object_bytes,
                              const std::string& what) {
  const uint64_t rest_bytes = object_bytes - std::min(wanted.offset, object_bytes);
  const uint64_t size_bytes = wanted.size_bytes.value_or(rest_bytes);
  if (wanted.offset <= object_bytes && size_bytes <= rest_bytes) return size_bytes;
  return std::unexpected(outside_object(wanted.offset, object_bytes, what));
}

Outcome<RangeBytes> read_ranges(const Session& session, const GetOptions& options,
                                int32_t timeout_ms, uint32_t flags) {
  using std::chrono::steady_clock;
  const std::string what = "get " + options.object.spelling;
  const auto start = steady_clock::now();
  obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
  how.flags = flags;
  const std::vector tickets(options.ranges.size(), options.object.ticket.value_or(obj_ticket{}));
  how.tickets = tickets.data();
  obj_range sized = {};
  sized.id = options.object.id;
  int status = obj_read_ranges(session.get(), &sized, 1, timeout_ms, &how);
  if (status != OBJ_OK) return library_failure(status, what);
  OBJ_TRY(std::vector<obj_range> ranges, ranges_within(sized, options));
  OBJ_TRY(RangeBytes all, give_buffers(ranges, what));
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
