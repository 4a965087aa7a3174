// SPDX-License-Identifier: Apache-2.0
#include "client/connect/session_link.hh"

#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <bit>
#include <cerrno>
#include <cstring>
#include <span>
#include <tuple>
#include <utility>

#include "base/os/memory_file.hh"
#include "client/session/layout.hh"

namespace obj::client {
namespace {

using session::Layout;
using session::Welcome;

constexpr uint64_t kPageBytesMax = uint64_t{1} << 30;

std::unexpected<Status> does_not_fit(const char* what) {
  return std::unexpected(fail(OBJ_EREFUSED, "objd's welcome contradicts itself: %s", what));
}

std::unexpected<Status> cannot_map(const char* what, const Error& error) {
  const Status status = error.code == ErrorCode::kOutOfMemory ? OBJ_ENOMEM : OBJ_ESYSTEM;
  return std::unexpected(
      fail(status, "cannot map %s: %s: %s", what, error.where, std::strerror(error.system_errno)));
}

bool is_power_of_two_within(uint64_t value, uint64_t least, uint64_t most) {
  return value >= least && value <= most && std::has_single_bit(value);
}

OrStatus<Layout> layout_of(const Welcome& welcome) {
  if (!is_power_of_two_within(welcome.requests_max, session::kRequestsMin, session::kRequestsMax)) {
    return does_not_fit("requests_max");
  }
  if (welcome.pins_max == 0 || welcome.pins_max > session::kPinsMax)
    return does_not_fit("pins_max");
  return Layout::of(welcome.requests_max, welcome.pins_max);
}

// Beyond the end of its file a mapping ends the process with SIGBUS, so size comes before mapping.
OrStatus<void> check_size(const UniqueFd& file, uint64_t size_bytes, const char* what) {
  struct stat status{};
  if (::fstat(file.get(), &status) != 0) {
    return cannot_map(what, Error{ErrorCode::kSystem, errno, "fstat"});
  }
  if (size_bytes == 0 || status.st_size < 0 || static_cast<uint64_t>(status.st_size) < size_bytes) {
    return does_not_fit(what);
  }
  return {};
}

OrStatus<Mapping> map(const UniqueFd& file, uint64_t size_bytes, Mapping::Access access,
                      uint64_t align_bytes, const char* what) {
  const auto checked = check_size(file, size_bytes, what);
  if (!checked) return std::unexpected(checked.error());
  auto mapping = Mapping::map(file.get(), size_bytes, access, align_bytes);
  if (!mapping) return cannot_map(what, mapping.error());
  return std::move(*mapping);
}

OrStatus<Mapping> map_arena(const UniqueFd& file, const Welcome& welcome, Mapping::Access access) {
  auto arena = map(file, welcome.arena_bytes, access, welcome.page_bytes, "arena");
  if (!arena) return arena;
  // Where the kernel allows huge pages for shared memory, faults are few; else it says no,
  // harmlessly.
  ::madvise(arena->bytes().data(), arena->bytes().size(), MADV_HUGEPAGE);
  return arena;
}

}  // namespace

OrStatus<SessionLink> SessionLink::establish(Greeting greeting, bool read_only) {
  using enum session::WelcomeFd;
  const Welcome& welcome = greeting.welcome;
  auto& fds = greeting.fds;
  const auto layout = layout_of(welcome);
  if (!layout) return std::unexpected(layout.error());
  if (!is_power_of_two_within(welcome.page_bytes, session::kStagingBlockBytes, kPageBytesMax)) {
    return does_not_fit("page_bytes");
  }

  auto control =
      map(fds[kFdControl], welcome.control_bytes, Mapping::Access::kReadOnly, 1, "control segment");
  if (!control) return std::unexpected(control.error());
  auto arena = map_arena(fds[kFdArena], welcome, Mapping::Access::kReadOnly);
  if (!arena) return std::unexpected(arena.error());
  OrStatus<Mapping> writable_arena;
  if (!read_only) {
    writable_arena = map_arena(fds[kFdArena], welcome, Mapping::Access::kReadWrite);
    if (!writable_arena) return std::unexpected(writable_arena.error());
  }
  auto segment = map(fds[kFdSegment], layout->segment_bytes, Mapping::Access::kReadWrite, 1,
                     "session segment");
  if (!segment) return std::unexpected(segment.error());

  // A child must not be able to touch its parent's rings and pins.
  if (::madvise(segment->bytes().data(), segment->bytes().size(), MADV_DONTFORK) != 0) {
    return cannot_map("session segment",
                      Error{ErrorCode::kSystem, errno, "madvise(MADV_DONTFORK)"});
  }

  session::touch_first(segment->bytes().subspan(
      layout->completions_offset, layout->staging_offset - layout->completions_offset));
  session::touch_first(segment->bytes().subspan(layout->touches_offset,
                                                layout->pins_offset - layout->touches_offset));

  auto table = TableView::over(control->bytes());
  if (!table) return does_not_fit("control segment");
  struct statfs system{};
  const bool is_on_hugetlbfs =
      ::fstatfs(fds[kFdArena].get(), &system) != 0 || system.f_type == HUGETLBFS_MAGIC;
  return SessionLink{std::move(greeting.socket),
                     std::move(fds[kFdBellToDaemon]),
                     std::move(fds[kFdBellToClient]),
                     std::move(*control),
                     std::move(*arena),
                     std::move(*writable_arena),
                     std::move(*segment),
                     *table,
                     *layout,
                     welcome.page_bytes,
                     std::move(greeting.fallback),
                     welcome.fallback_bytes,
                     welcome.node,
                     std::move(fds[kFdArena]),
                     is_on_hugetlbfs,
                     {welcome.incarnation, welcome.session_id},
                     std::move(greeting.socket_path)};
}

void SessionLink::replace_table(const UniqueFd& file) const {
  const std::span<std::byte> place = control.bytes();
  const ControlHeader& known = table.header();
  const uint64_t used_bytes = known.slots_offset + uint64_t{known.slot_count} * sizeof(Slot);
  // A larger file has larger pages, and its mapping would reach beyond the place.
  struct stat status{};
  if (::fstat(file.get(), &status) != 0 || std::cmp_less(status.st_size, used_bytes) ||
      std::cmp_greater(status.st_size, whole_pages(place.size(), PageSize::kSystem))) {
    return;
  }
  const auto trial = Mapping::map(file.get(), place.size(), Mapping::Access::kReadOnly, 1);
  if (!trial) return;
  const auto next = TableView::over(trial->bytes());
  const auto shape_of = [](const ControlHeader& header) {
    return std::tie(header.slot_count, header.bucket_count, header.heads_offset,
                    header.slots_offset, header.hash_seed);
  };
  if (!next || shape_of(next->header()) != shape_of(known)) return;
  if (::mmap(place.data(), place.size(), PROT_READ, MAP_SHARED | MAP_FIXED, file.get(), 0) !=
      MAP_FAILED) {
    ::madvise(place.data(), place.size(), MADV_DONTDUMP);
  }
}

}  // namespace obj::client
