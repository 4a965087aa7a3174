// SPDX-License-Identifier: Apache-2.0
#include "node/session/client_memory.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <fstream>
#include <mutex>
#include <system_error>
#include <utility>

#include "base/os/kernel.hh"
#include "base/os/memory_file.hh"
#include "base/os/pages.hh"

namespace obj {

// What the signal handler knows of one mapping. All accesses are seq_cst. `start` is set last and
// cleared first, and `version` changes with it, so the handler never mixes two mappings.
struct ClientMemory::Guard {
  std::atomic<bool> is_taken = false;
  std::atomic<uint64_t> version = 0;
  std::atomic<std::byte*> start = nullptr;
  std::atomic<size_t> size_bytes = 0;
  std::atomic<bool> is_broken = false;
};

namespace {

using session::BufferStatus;

// The kernel holds the lock of the address space for each call, and the core's own mmap() waits.
constexpr size_t kAdviceSliceBytes = size_t{16} << 20;
constexpr uint64_t kStatBlockBytes = 512;

struct BusErrors {
  std::array<ClientMemory::Guard, ClientMemory::kCountMax> guards{};
  struct sigaction previous{};
  std::once_flag installed{};
};

BusErrors& bus_errors() {
  static constinit BusErrors state;
  return state;
}

bool replace_mapping_at(const void* address) {
  for (ClientMemory::Guard& guard : bus_errors().guards) {
    const uint64_t version = guard.version;
    std::byte* const start = guard.start;
    const size_t size_bytes = guard.size_bytes;
    const uintptr_t offset =
        reinterpret_cast<uintptr_t>(address) - reinterpret_cast<uintptr_t>(start);
    if (start == nullptr || offset >= size_bytes || guard.version != version) continue;
    guard.is_broken = true;
    return ::mmap(start, size_bytes, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED, -1, 0) != MAP_FAILED;
  }
  return false;
}

void on_bus_error(int number, siginfo_t* info, void* /*context*/) {
  const int saved_errno = errno;
  const bool is_fault = info->si_code > 0;
  if (!is_fault || !replace_mapping_at(info->si_addr)) {
    // A fault repeats by itself, with the earlier handler.
    ::sigaction(number, &bus_errors().previous, nullptr);
    if (!is_fault) static_cast<void>(::raise(number));
  }
  errno = saved_errno;
}

ClientMemory::Guard* take_guard(std::span<std::byte> pages) {
  std::call_once(bus_errors().installed, [] {
    struct sigaction action{};
    action.sa_sigaction = on_bus_error;
    action.sa_flags = SA_SIGINFO;
    ::sigaction(SIGBUS, &action, &bus_errors().previous);
  });
  for (ClientMemory::Guard& guard : bus_errors().guards) {
    if (guard.is_taken.exchange(true)) continue;
    guard.version++;
    guard.is_broken = false;
    guard.size_bytes = pages.size();
    guard.start = pages.data();
    return &guard;
  }
  return nullptr;
}

// 0 or an errno. A kernel that lacks the advice, or lacks it for such pages, says EINVAL.
int advise_in_slices(std::span<std::byte> pages, int advice) {
  for (size_t done = 0; done < pages.size(); done += kAdviceSliceBytes) {
    const size_t size_bytes = std::min(kAdviceSliceBytes, pages.size() - done);
    if (::madvise(pages.data() + done, size_bytes, advice) != 0) return errno == EINVAL ? 0 : errno;
  }
  return 0;
}

std::unexpected<BufferRefusal> unfit_file(std::string text) {
  return std::unexpected(BufferRefusal{BufferStatus::kInvalid, std::move(text)});
}

std::unexpected<BufferRefusal> failed_mapping(int error) {
  return std::unexpected(
      BufferRefusal{BufferStatus::kSystem,
                    "objd cannot map the file: " + std::generic_category().message(error)});
}

// The size of the file's pages.
std::expected<uint64_t, BufferRefusal> check_shared_file(int file,
                                                         const session::BufferExtent& extent) {
  // Only tmpfs and hugetlbfs have seals. This comes first because it asks no file system.
  const int seals = ::fcntl(file, F_GET_SEALS);
  if (seals < 0) {
    return unfit_file("the descriptor is no shared memory: use a memfd, /dev/shm or hugetlbfs");
  }
  if ((::fcntl(file, F_GETFL) & O_ACCMODE) != O_RDWR ||
      (seals & (F_SEAL_WRITE | F_SEAL_FUTURE_WRITE)) != 0) {
    return unfit_file("the descriptor is read-only: open it with O_RDWR, and do not seal writes");
  }
  struct stat status{};
  struct statfs file_system{};
  if (::fstat(file, &status) != 0 || ::fstatfs(file, &file_system) != 0) {
    return failed_mapping(errno);
  }
  if (std::cmp_less(status.st_size, extent.offset + extent.size_bytes)) {
    return unfit_file("the file has only " + std::to_string(status.st_size) +
                      " bytes: extend it with ftruncate()");
  }
  // The cgroup that touches a page first pays for it, and that must not be objd's.
  if (static_cast<uint64_t>(status.st_blocks) * kStatBlockBytes < extent.size_bytes) {
    return unfit_file("the file has holes: allocate its pages first");
  }
  return static_cast<uint64_t>(file_system.f_bsize);
}

}  // namespace

std::expected<std::unique_ptr<ClientMemory>, BufferRefusal> ClientMemory::map(
    UniqueFd file, const session::BufferExtent& extent, bool seals, bool populates) {
  const auto page = check_shared_file(file.get(), extent);
  if (!page) return std::unexpected(page.error());
  // The kernel maps a transparent huge page as one only if all of it lies in the mapping.
  const uint64_t huge_bytes = transparent_page_bytes();
  const uint64_t unit = extent.size_bytes >= huge_bytes ? std::max(*page, huge_bytes) : *page;
  const uint64_t lead_bytes = extent.offset % unit;
  auto mapping = Mapping::map(file.get(), (lead_bytes + extent.size_bytes + unit - 1) / unit * unit,
                              Mapping::Access::kReadWrite, unit, extent.offset - lead_bytes);
  if (!mapping) return failed_mapping(mapping.error().system_errno);
  const std::span<std::byte> pages = mapping->bytes();
  Guard* const guard = take_guard(pages);
  if (guard == nullptr) return failed_mapping(ENOMEM);
  std::unique_ptr<ClientMemory> memory(new ClientMemory(
      pages.subspan(lead_bytes, extent.size_bytes), std::move(*mapping), *page, *guard));
  ::madvise(pages.data(), pages.size(), MADV_HUGEPAGE);
  // Not against writers: the daemon's successor must map it again.
  if (seals) ::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_SEAL);
  memory->is_sealed_ = seals && (::fcntl(file.get(), F_GET_SEALS) & F_SEAL_SHRINK) != 0;
  const int error = populates ? memory->populate() : 0;
  if (error != 0) return failed_mapping(error);
  struct stat status{};
  if (::fstat(file.get(), &status) != 0) return failed_mapping(errno);
  memory->file_ = std::move(file);
  memory->end_offset_ = extent.offset + extent.size_bytes;
  memory->blocks_ = status.st_blocks;
  return memory;
}

ClientMemory::~ClientMemory() {
  guard_.start = nullptr;
  guard_.is_taken = false;
  advise_in_slices(mapping_.bytes(), MADV_DONTNEED);
}

// The rest of the mapping may be a hole, or lie beyond the file's end.
int ClientMemory::populate() {
  const size_t size_bytes = bytes().size();
  const size_t lead_bytes = reinterpret_cast<uintptr_t>(bytes().data()) % file_page_bytes_;
  const int error =
      advise_in_slices({bytes().data() - lead_bytes, lead_bytes + size_bytes}, MADV_POPULATE_WRITE);
  if (error != 0) return error;
  uint64_t huge_bytes = 0;
  if (file_page_bytes_ > page_bytes(PageSize::kSystem)) {
    huge_bytes = size_bytes;
  } else if (size_bytes >= transparent_page_bytes()) {
    std::ifstream smaps("/proc/self/smaps");
    huge_bytes = transparent_bytes_in(smaps, mapping_.bytes());
  }
  small_page_bytes_ = size_bytes - std::min<uint64_t>(size_bytes, huge_bytes);
  return 0;
}

// A card goes on writing to pages that the file has lost, and nothing faults.
bool ClientMemory::is_intact() const {
  struct stat status{};
  if (!is_sealed_ && (::fstat(file_.get(), &status) != 0 || status.st_blocks < blocks_ ||
                      std::cmp_less(status.st_size, end_offset_))) {
    guard_.is_broken = true;
  }
  return !guard_.is_broken;
}

}  // namespace obj
