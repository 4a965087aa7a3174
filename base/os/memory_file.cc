// SPDX-License-Identifier: Apache-2.0
#include "base/os/memory_file.hh"

#include <fcntl.h>
#include <linux/memfd.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <atomic>
#include <bit>
#include <cerrno>
#include <cstdio>
#include <fstream>

#include "base/check.hh"
#include "base/os/kernel.hh"

namespace obj {
namespace {

unsigned huge_flags(PageSize page_size) {
  switch (page_size) {
    case PageSize::kSystem: return 0;
    case PageSize::kHuge2M: return MFD_HUGETLB | MFD_HUGE_2MB;
    case PageSize::kHuge1G: return MFD_HUGETLB | MFD_HUGE_1GB;
  }
  check_failed(__FILE__, __LINE__, "page size");
}

std::unexpected<Error> system_error(const char* where) {
  const ErrorCode code = errno == ENOMEM ? ErrorCode::kOutOfMemory : ErrorCode::kSystem;
  return std::unexpected(Error{code, errno, where});
}

}  // namespace

uint64_t page_bytes(PageSize page_size) {
  switch (page_size) {
    case PageSize::kSystem: return static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
    case PageSize::kHuge2M: return uint64_t{2} << 20;
    case PageSize::kHuge1G: return uint64_t{1} << 30;
  }
  check_failed(__FILE__, __LINE__, "page size");
}

uint64_t whole_pages(uint64_t size_bytes, PageSize page_size) {
  const uint64_t page = page_bytes(page_size);
  return (size_bytes + page - 1) / page * page;
}

uint64_t transparent_page_bytes() {
  constexpr uint64_t kUsual = uint64_t{2} << 20;
  if (page_bytes(PageSize::kSystem) == 4096) return kUsual;
  // No guarded static: a fork while another thread holds the guard would hang the child.
  static std::atomic<uint64_t> known_bytes{0};
  uint64_t size_bytes = known_bytes.load(std::memory_order_relaxed);
  if (size_bytes != 0) return size_bytes;
  std::ifstream("/sys/kernel/mm/transparent_hugepage/hpage_pmd_size") >> size_bytes;
  if (!std::has_single_bit(size_bytes)) size_bytes = kUsual;
  known_bytes.store(size_bytes, std::memory_order_relaxed);
  return size_bytes;
}

Result<UniqueFd> create_memory_file(const char* name, uint64_t size_bytes, PageSize page_size) {
  OBJ_CHECK(size_bytes > 0);
  size_bytes = whole_pages(size_bytes, page_size);
  UniqueFd file(::memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING | huge_flags(page_size)));
  if (file.get() < 0) return system_error("memfd_create");
  if (::ftruncate(file.get(), static_cast<off_t>(size_bytes)) != 0) {
    // Nobody expects a limit of files to hold for memory.
    return system_error(errno == EFBIG ? "ftruncate (see ulimit -f, LimitFSIZE=)" : "ftruncate");
  }
  if (::fcntl(file.get(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW) != 0) {
    return system_error("fcntl(F_ADD_SEALS)");
  }
  return file;
}

Result<void> forbid_new_writers(const UniqueFd& file) {
  if (::fcntl(file.get(), F_ADD_SEALS, F_SEAL_FUTURE_WRITE | F_SEAL_SEAL) != 0) {
    return system_error("fcntl(F_SEAL_FUTURE_WRITE)");
  }
  return {};
}

Result<UniqueFd> reopen_read_only(const UniqueFd& file) {
  char path[64];
  std::snprintf(path, sizeof path, "/proc/self/fd/%d", file.get());
  UniqueFd read_only(::open(path, O_RDONLY | O_CLOEXEC));
  if (read_only.get() < 0) return system_error("open(/proc/self/fd)");
  if (::fchmod(file.get(), 0) != 0) return system_error("fchmod");
  return read_only;
}

Result<UniqueFd> for_readers(UniqueFd file) {
  const auto sealed = forbid_new_writers(file);
  if (sealed) return file;
  if (sealed.error().system_errno == EINVAL) return reopen_read_only(file);
  return std::unexpected(sealed.error());
}

}  // namespace obj
