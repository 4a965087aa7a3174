// SPDX-License-Identifier: Apache-2.0
#include "store/file/fallback_file.hh"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/check.hh"
#include "base/os/memory_file.hh"

namespace obj {
namespace {

std::unexpected<std::string> refusal(const std::string& directory, const std::string& what) {
  return std::unexpected("fallback_directory " + directory + ": " + what);
}

std::string sentence_for(int error, uint64_t size_bytes) {
  const std::string wanted = std::to_string(size_bytes >> 20) + " MiB";
  switch (error) {
    case ENOENT: return "there is no such directory: create it, or name another one";
    case ENOTDIR: return "it is a file: name a directory";
    case EACCES:
    case EPERM: return "objd may not write there: give its user the permission";
    case EROFS: return "the file system is read-only: name a directory on another one";
    case ENOSPC:
    case EDQUOT:
      return "the disk has no room for " + wanted +
             ": free some, or set a smaller fallback_capacity";
    case EFBIG: return "files there cannot have " + wanted + ": set a smaller fallback_capacity";
    case EOPNOTSUPP:
      return "this file system cannot set room aside for a file: name a directory on ext4, XFS, "
             "Btrfs or tmpfs";
  }
  return std::strerror(error);
}

UniqueFd open_nameless(const std::string& directory) {
  UniqueFd file(::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  if (file.get() >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) return file;
  std::string path = directory + "/objd-fallback-XXXXXX";
  UniqueFd named(::mkostemp(path.data(), O_CLOEXEC));
  if (named.get() >= 0) ::unlink(path.c_str());
  return named;
}

// Asked first: a file system may fill its last block before it says that they were too few.
bool has_room(const UniqueFd& file, uint64_t size_bytes) {
  struct statvfs room{};
  if (::fstatvfs(file.get(), &room) != 0) return true;  // fallocate(2) will tell
  return size_bytes / room.f_frsize < room.f_bavail;
}

int allocate(const UniqueFd& file, uint64_t size_bytes) {
  int result;
  do {
    result = ::fallocate(file.get(), 0, 0, static_cast<off_t>(size_bytes));
  } while (result != 0 && errno == EINTR);
  return result;
}

}  // namespace

std::expected<void, std::string> FallbackFile::look_for(const std::string& directory) {
  const UniqueFd file = open_nameless(directory);
  if (file.get() >= 0) return {};
  return refusal(directory, sentence_for(errno, 0));
}

std::expected<FallbackFile, std::string> FallbackFile::create(const std::string& directory,
                                                              uint64_t size_bytes) {
  UniqueFd file = open_nameless(directory);
  if (file.get() < 0) return refusal(directory, sentence_for(errno, size_bytes));
  if (!has_room(file, size_bytes)) return refusal(directory, sentence_for(ENOSPC, size_bytes));
  if (allocate(file, size_bytes) != 0) return refusal(directory, sentence_for(errno, size_bytes));
  auto read_only = reopen_read_only(file);
  if (!read_only) {
    return refusal(directory, std::string(read_only.error().where) + ": " +
                                  std::strerror(read_only.error().system_errno));
  }
  return FallbackFile(std::move(file), std::move(*read_only), size_bytes);
}

// A file in memory would make no room, and NFS gives an unlinked file a name.
std::optional<FallbackFile> FallbackFile::create_sparse(std::span<const std::string> directories,
                                                        uint64_t size_bytes) {
  for (const std::string& directory : directories) {
    struct statfs system{};
    if (::statfs(directory.c_str(), &system) != 0 || system.f_type == TMPFS_MAGIC ||
        system.f_type == RAMFS_MAGIC || system.f_type == NFS_SUPER_MAGIC) {
      continue;
    }
    UniqueFd file = open_nameless(directory);
    if (file.get() < 0) continue;
    auto read_only = reopen_read_only(file);
    if (read_only) return FallbackFile(std::move(file), std::move(*read_only), size_bytes, true);
  }
  return std::nullopt;
}

bool FallbackFile::can_grow(uint64_t bytes) const {
  constexpr uint64_t kSpareShare = 20;
  constexpr uint64_t kSpareBytesMax = uint64_t{4} << 30;
  struct statvfs disk{};
  if (!is_sparse_ || ::fstatvfs(read_write_file_.get(), &disk) != 0 || disk.f_blocks == 0)
    return true;
  const uint64_t spare_bytes =
      std::min(disk.f_blocks * disk.f_frsize / kSpareShare, kSpareBytesMax);
  return bytes + spare_bytes <= disk.f_bavail * disk.f_frsize;
}

std::string FallbackFile::directory() const {
  std::error_code ignored;
  const std::string link = "/proc/self/fd/" + std::to_string(read_write_file_.get());
  return std::filesystem::read_symlink(link, ignored).parent_path();
}

Result<void> FallbackFile::zero(const FileRange& range) const {
  const int mode = (is_sparse_ ? FALLOC_FL_PUNCH_HOLE : FALLOC_FL_ZERO_RANGE) | FALLOC_FL_KEEP_SIZE;
  if (::fallocate(read_write_file_.get(), mode, static_cast<off_t>(range.offset),
                  static_cast<off_t>(range.size_bytes)) == 0) {
    return {};
  }
  if (is_sparse_) return {};  // it takes no creates, which alone need the zeros
  // tmpfs and others cannot, or the call was interrupted: plain zeros do as well.
  static constexpr std::array<std::byte, 256 << 10> kZeros{};
  for (uint64_t at = range.offset;;) {
    // A write behind a client's cut would hide the cut, and make_whole() zeroes that part.
    const uint64_t end = std::min(range.offset + range.size_bytes, whole_bytes());
    if (at >= end) return {};
    const size_t piece_bytes = std::min<uint64_t>(kZeros.size(), end - at);
    const ssize_t written =
        ::pwrite(read_write_file_.get(), kZeros.data(), piece_bytes, static_cast<off_t>(at));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "pwrite"});
    at += static_cast<uint64_t>(written);
  }
}

uint64_t FallbackFile::whole_bytes() const {
  if (is_sparse_) return size_bytes_;
  struct stat status{};
  OBJ_CHECK(::fstat(read_write_file_.get(), &status) == 0);
  return std::min(static_cast<uint64_t>(status.st_size), size_bytes_);
}

Result<void> FallbackFile::make_whole() {
  if (allocate(read_write_file_, size_bytes_) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "fallocate"});
  }
  mends_++;
  return {};
}

Result<void> FallbackFile::write(uint64_t offset, std::span<const std::byte> bytes) const {
  while (!bytes.empty()) {
    const ssize_t size =
        ::pwrite(read_write_file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "pwrite"});
    offset += static_cast<uint64_t>(size);
    bytes = bytes.subspan(static_cast<size_t>(size));
  }
  return {};
}

Result<void> FallbackFile::read(uint64_t offset, std::span<std::byte> target) const {
  while (!target.empty()) {
    const ssize_t size =
        ::pread(read_write_file_.get(), target.data(), target.size(), static_cast<off_t>(offset));
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "pread"});
    if (size == 0) return std::unexpected(Error{ErrorCode::kNotFound, 0, "pread"});
    offset += static_cast<uint64_t>(size);
    target = target.subspan(static_cast<size_t>(size));
  }
  return {};
}

}  // namespace obj
