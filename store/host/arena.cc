// SPDX-License-Identifier: Apache-2.0
#include "store/host/arena.hh"

#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "store/extent_allocator.hh"
#include "store/host/huge_page_pool.hh"
#include "store/host/shared_memory.hh"
#include "store/host/system_memory.hh"

namespace obj {
namespace {

constexpr uint64_t kSizeUnit = uint64_t{2} << 20;
// Beyond any machine; below it, rounding up to pages cannot wrap.
constexpr uint64_t kSizeMax = ExtentAllocator::kCapacityMax / 2;

// The reserve is this part of the objects' memory, and no more than restores read into at once.
constexpr uint64_t kReservePart = 16;
constexpr uint64_t kReserveMax = 256 << 20;

uint64_t rounded_up(uint64_t size_bytes, uint64_t unit) {
  return (size_bytes + unit - 1) / unit * unit;
}

std::string mebibytes(uint64_t size_bytes) { return std::to_string(size_bytes >> 20) + " MiB"; }

const char* text_of(PageKind kind) {
  switch (kind) {
    case PageKind::kSystem: return "4K";
    case PageKind::kTransparent: return "transparent";
    case PageKind::kHuge2M: return "hugetlb-2M";
    case PageKind::kHuge1G: return "hugetlb-1G";
  }
  check_failed(__FILE__, __LINE__, "page kind");
}

PageKind first_choice(const ArenaOptions& options) {
  switch (options.huge_pages) {
    case HugePages::kOff: return PageKind::kSystem;
    case HugePages::kTransparent: return PageKind::kTransparent;
    case HugePages::kAuto:
      return options.is_open_to_all ? PageKind::kTransparent : PageKind::kHuge2M;
    case HugePages::k2M: return PageKind::kHuge2M;
    case HugePages::k1G: return PageKind::kHuge1G;
  }
  check_failed(__FILE__, __LINE__, "huge page policy");
}

// What is tried when `kind` cannot be had. REQUIRES: kind is not kSystem.
PageKind next_choice(PageKind kind) {
  return static_cast<PageKind>(static_cast<uint8_t>(kind) - 1);
}
static_assert(static_cast<uint8_t>(PageKind::kHuge1G) == 3);

// Why memory of `kind` cannot be had, as a note with the line that mends it; nothing if it may be.
// Raises the kernel's limit if that is wanted and needed.
std::optional<std::string> obstacle(PageKind kind, uint64_t size_bytes, const SystemMemory& memory,
                                    const SystemFiles& files, bool reserve) {
  // Only a trial shows whether the kernel gives transparent pages.
  if (page_size_of(kind) == PageSize::kSystem) return std::nullopt;
  const std::string wanted = std::string("pages=") + text_of(kind) + " ";
  HugePagePool pool(files, page_size_of(kind));
  const uint64_t page = page_bytes(page_size_of(kind));
  const uint64_t pages = rounded_up(size_bytes, page) / page;
  const uint64_t from_system = (pages - std::min(pages, pool.set_aside())) * page;
  if (from_system > memory.available_bytes) {
    return wanted + "reason=memory_available_bytes=" + std::to_string(memory.available_bytes);
  }
  const std::string mend = pool.mend(pages);
  if (pool.suffices(pages) || (reserve && pool.allow(pages))) return std::nullopt;
  return wanted + "reason=too_few_allowed needed=" + std::to_string(pages) + " mend=" + mend;
}

std::string failure_note(PageKind kind, const Error& error) {
  return std::string("pages=") + text_of(kind) + " reason=" + error.where +
         " errno=" + std::to_string(error.system_errno);
}

uint64_t reserve_for(uint64_t size_bytes) {
  constexpr uint64_t kPage = ExtentAllocator::kPageAlign;
  return std::min(rounded_up(size_bytes / kReservePart, kPage), kReserveMax);
}

// `size_bytes`: with the reserve, which is not the user's to set.
ArenaRefusal too_large(uint64_t size_bytes, const SystemMemory& memory, bool has_reserve) {
  const uint64_t most_with_reserve =
      std::max(memory.available_bytes / (kReservePart + 1) * kReservePart,
               memory.available_bytes - std::min(memory.available_bytes, kReserveMax));
  const uint64_t most =
      (has_reserve ? most_with_reserve : memory.available_bytes) / kSizeUnit * kSizeUnit;
  return {Error{ErrorCode::kOutOfMemory, 0, "arena"},
          "the object store wants " + mebibytes(size_bytes) + " of memory but only " +
              mebibytes(memory.available_bytes) + " are available now (" + memory.bottleneck +
              "); free some, or set object_store_memory=" + std::to_string(most) + " or less"};
}

ArenaRefusal failed(uint64_t size_bytes, const Error& error) {
  return {error, "the object store cannot get " + mebibytes(size_bytes) + " of memory: " +
                     error.where + " failed with errno " + std::to_string(error.system_errno) +
                     "; a smaller object_store_memory= may do"};
}

uint64_t share_of(const SystemMemory& memory) {
  return memory.usable_bytes / 10 * 3 / kSizeUnit * kSizeUnit;
}

}  // namespace

std::expected<Arena, ArenaRefusal> Arena::create(const ArenaOptions& options) {
  const SystemFiles files(options.system_root);
  const auto memory = SystemMemory::read(files);
  if (!memory) return std::unexpected(failed(options.size_bytes, memory.error()));
  const uint64_t for_objects = options.size_bytes > 0 ? options.size_bytes : share_of(*memory);
  const auto refused = [&](uint64_t size_bytes) {
    return std::unexpected(too_large(size_bytes, *memory, options.has_reserve));
  };
  if (for_objects == 0 || for_objects > kSizeMax) return refused(for_objects);
  const uint64_t reserve = options.has_reserve ? reserve_for(for_objects) : 0;
  const uint64_t wanted = for_objects + reserve;

  std::vector<std::string> notes;
  for (PageKind kind = first_choice(options);; kind = next_choice(kind)) {
    const bool is_last = kind == PageKind::kSystem;
    auto why_not = obstacle(kind, wanted, *memory, files, options.reserve_huge_pages);
    const bool is_hugetlb = page_size_of(kind) != PageSize::kSystem;
    const bool is_over_limit = memory->counts_hugetlb && wanted > memory->group_available_bytes;
    if (is_over_limit || (!is_hugetlb && wanted > memory->available_bytes)) return refused(wanted);
    if (!why_not) {
      auto arena = create_of(kind, wanted, options);
      if (arena) {
        arena->reserve_bytes_ = reserve;
        // With `auto`, only small pages under an RDMA card are worth a warning.
        const bool is_content = options.huge_pages == HugePages::kAuto &&
                                (!options.is_for_rdma || arena->small_page_bytes_ == 0);
        if (!is_content) arena->notes_.insert(arena->notes_.begin(), notes.begin(), notes.end());
        return std::move(*arena);
      }
      if (is_last) return std::unexpected(failed(wanted, arena.error()));
      why_not = failure_note(kind, arena.error());
    }
    notes.push_back(std::move(*why_not));
  }
}

Result<Arena> Arena::create_of(PageKind kind, uint64_t size_bytes, const ArenaOptions& options) {
  const uint64_t started_ns = monotonic_ns();
  Arena arena;
  arena.page_size_ = page_size_of(kind);
  arena.pages_text_ = text_of(kind);
  const bool is_hugetlb = arena.page_size_ != PageSize::kSystem;
  const bool collapse = kind == PageKind::kTransparent;
  const uint64_t file_bytes = rounded_up(
      size_bytes, collapse && options.is_for_rdma ? kSizeUnit : page_bytes(arena.page_size_));
  const PageRequest request{options.numa_nodes, collapse};
  OBJ_TRY(SharedMemory memory, SharedMemory::create("objd-arena", file_bytes, kind, request));
  arena.mbind_errno_ = memory.mbind_errno;
  OBJ_TRY(arena.read_only_file_, reopen_read_only(memory.file));
  arena.read_write_file_ = std::move(memory.file);
  arena.mapping_ = std::move(memory.mapping);
  arena.populate_seconds_ = static_cast<double>(monotonic_ns() - started_ns) / 1e9;
  if (!is_hugetlb) arena.note_small_pages(kind, options);
  return arena;
}

Result<Arena> Arena::adopt(UniqueFd read_write, UniqueFd read_only, const Shape& shape) {
  Arena arena;
  OBJ_TRY(arena.mapping_, Mapping::map(read_write.get(), shape.size_bytes,
                                       Mapping::Access::kReadWrite, page_bytes(shape.page_size)));
  ::madvise(arena.bytes().data(), shape.size_bytes, MADV_HUGEPAGE);
  arena.read_write_file_ = std::move(read_write);
  arena.read_only_file_ = std::move(read_only);
  arena.reserve_bytes_ = shape.reserve_bytes;
  arena.page_size_ = shape.page_size;
  arena.pages_text_ = shape.pages_text;
  arena.small_page_bytes_ = shape.small_page_bytes;
  return arena;
}

// The kernel takes transparent pages where memory is not fragmented, and says nothing where it is.
void Arena::note_small_pages(PageKind kind, const ArenaOptions& options) {
  const uint64_t huge_bytes = transparent_bytes(SystemFiles(options.system_root), bytes());
  small_page_bytes_ = bytes().size() - huge_bytes;
  pages_text_ =
      text_of(huge_bytes > small_page_bytes_ ? PageKind::kTransparent : PageKind::kSystem);
  if (options.is_for_rdma) {
    if (small_page_bytes_ == 0) return;
    const std::string pool =
        HugePagePool::command(PageSize::kHuge2M, "nr_hugepages", bytes().size() / kSizeUnit + 1);
    notes_.push_back("pages=4K reason=small_pages_slow_down_rdma small_bytes=" +
                     std::to_string(small_page_bytes_) + " of=" + std::to_string(bytes().size()) +
                     " mend=huge_pages = auto, and " + pool);
    return;
  }
  if (kind != PageKind::kTransparent || options.huge_pages == HugePages::kAuto) return;
  const uint64_t whole = bytes().size() / kSizeUnit * kSizeUnit;
  if (huge_bytes >= whole / 10 * 9) return;
  if (huge_bytes == 0 && !transparent_huge_pages_offered(SystemFiles(options.system_root))) {
    notes_.push_back(std::string("pages=transparent reason=not_enabled_for_shared_memory mend=") +
                     kTransparentMend);
    return;
  }
  notes_.push_back(
      "pages=transparent reason=memory_is_fragmented huge_bytes=" + std::to_string(huge_bytes) +
      " of=" + std::to_string(whole) + " mend=echo 1 > /proc/sys/vm/compact_memory");
}

void Arena::give_back(uint64_t offset, uint64_t size_bytes) const {
  const uint64_t page = page_bytes(page_size_);
  const uint64_t begin = (offset + page - 1) / page * page;
  const uint64_t end = (offset + size_bytes) / page * page;
  if (begin >= end) return;
  constexpr int kHole = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  // Without it the memory comes back when the last process that has it mapped ends.
  static_cast<void>(::fallocate(read_write_file_.get(), kHole, static_cast<off_t>(begin),
                                static_cast<off_t>(end - begin)));
}

uint64_t usable_memory_bytes() {
  const auto memory = SystemMemory::read(SystemFiles());
  return memory ? memory->usable_bytes : 0;
}

}  // namespace obj
