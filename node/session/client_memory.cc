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
#include <mutex>
#include <system_error>
#include <utility>

#include "base/os/kernel.hh"
#include "base/os/memory_file.hh"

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
  const uint64_t lead_bytes = extent.offset % *page;
  const uint64_t size_bytes = (lead_bytes + extent.size_bytes + *page - 1) / *page * *page;
  void* const start = ::mmap(nullptr, size_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(),
                             static_cast<off_t>(extent.offset - lead_bytes));
  if (start == MAP_FAILED) return failed_mapping(errno);
  const std::span pages(static_cast<std::byte*>(start), size_bytes);
  Guard* const guard = take_guard(pages);
  if (guard == nullptr) {
    ::munmap(start, size_bytes);
    return failed_mapping(ENOMEM);
  }
  std::unique_ptr<ClientMemory> memory(
      new ClientMemory(pages.subspan(lead_bytes, extent.size_bytes), pages, *guard));
  ::madvise(start, size_bytes, MADV_DONTDUMP);
  ::madvise(start, size_bytes, MADV_HUGEPAGE);
  // Not against writers: the daemon's successor must map it again.
  if (seals) ::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_SEAL);
  memory->is_sealed_ = seals && (::fcntl(file.get(), F_GET_SEALS) & F_SEAL_SHRINK) != 0;
  const int error = populates ? advise_in_slices(pages, MADV_POPULATE_WRITE) : 0;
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
  advise_in_slices(pages_, MADV_DONTNEED);
  ::munmap(pages_.data(), pages_.size());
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
