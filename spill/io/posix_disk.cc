// SPDX-License-Identifier: Apache-2.0
#include "spill/io/posix_disk.hh"

#include <dirent.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "base/log.hh"
#include "base/os/own_file.hh"
#include "spill/segment_format.hh"
#include "spill/segment_name.hh"

namespace obj {
namespace {

// Closes that wait for one server must leave threads for those of other directories.
constexpr uint32_t kClosesAtOnce = 64;

std::unexpected<Error> failed(const char* where) {
  return std::unexpected(disk_error(errno, where));
}

int check_name(int fd, const char* path) {
  struct stat status{};
  struct stat there{};
  if (path != nullptr && ::stat(path, &there) != 0) return -1;
  if (::fstat(fd, &status) != 0) {
    if (path != nullptr) errno = ENOENT;  // a dead disk, and another one is there
    return -1;
  }
  const bool is_there =
      path == nullptr || (status.st_ino == there.st_ino && status.st_dev == there.st_dev);
  if (status.st_nlink > 0 && is_there) return 0;
  errno = ENOENT;
  return -1;
}

Result<DiskRoom> room_of(int fd) {
  struct statvfs status{};
  if (::fstatvfs(fd, &status) != 0) return failed("fstatvfs");
  return DiskRoom{status.f_blocks * status.f_frsize, status.f_bavail * status.f_frsize};
}

ssize_t run(int fd, const DiskOrder& order) {
  const auto offset = static_cast<off_t>(order.offset);
  const auto bytes = static_cast<off_t>(order.size_bytes);
  switch (order.kind) {
    case DiskOrder::Kind::kRead: return ::pread(fd, order.memory, order.size_bytes, offset);
    case DiskOrder::Kind::kWrite: return ::pwrite(fd, order.memory, order.size_bytes, offset);
    case DiskOrder::Kind::kSync: return ::fdatasync(fd);
    case DiskOrder::Kind::kAllocate: return ::fallocate(fd, 0, offset, bytes);
    case DiskOrder::Kind::kPunch:
      return ::fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, bytes);
    case DiskOrder::Kind::kCreate: return open_segment(fd, order.name, DiskIo::Open::kCreate);
    case DiskOrder::Kind::kOpen: return open_segment(fd, order.name, DiskIo::Open::kReadOnly);
    case DiskOrder::Kind::kRemove: return ::unlinkat(fd, order.name, 0);
    case DiskOrder::Kind::kCheckName: return check_name(fd, order.name);
  }
  return 0;
}

void warn_of_page_cache(const char* name, const std::string& cause, const char* fix) {
  static std::atomic<bool> was_said = false;  // relaxed: it guards nothing but the line
  if (was_said.exchange(true, std::memory_order_relaxed)) return;
  log::warn(
      "spill_buffered",
      {{"file", name},
       {"cause", cause + ": what is spilled goes through the page cache and takes memory there"},
       {"mend", fix}});
}

}  // namespace

Result<uint64_t> run_disk_call(int fd, const DiskOrder& order) {
  for (;;) {
    const ssize_t done = run(fd, order);
    if (done >= 0) return static_cast<uint64_t>(done);
    if (errno != EINTR) return failed(call_of(order.kind));
  }
}

Error disk_error(int system_errno, const char* where) {
  const bool is_full = system_errno == ENOSPC || system_errno == EDQUOT;
  return {is_full ? ErrorCode::kLimit : ErrorCode::kSystem, system_errno, where};
}

const char* call_of(DiskOrder::Kind kind) {
  switch (kind) {
    case DiskOrder::Kind::kRead: return "read of a segment";
    case DiskOrder::Kind::kWrite: return "write to a segment";
    case DiskOrder::Kind::kSync: return "fdatasync of a segment";
    case DiskOrder::Kind::kAllocate: return "fallocate of a segment";
    case DiskOrder::Kind::kPunch: return "fallocate (punch) of a segment";
    case DiskOrder::Kind::kCreate: return "making of a segment";
    case DiskOrder::Kind::kOpen: return "open of a segment";
    case DiskOrder::Kind::kRemove: return "unlink of a segment";
    case DiskOrder::Kind::kCheckName: return "spill directory or segment";
  }
  return "";
}

bool is_open(DiskOrder::Kind kind) {
  return kind == DiskOrder::Kind::kCreate || kind == DiskOrder::Kind::kOpen;
}

int segment_flags(DiskIo::Open how) {
  constexpr int kAlways = O_DIRECT | O_CLOEXEC;
  switch (how) {
    case DiskIo::Open::kCreate: return O_RDWR | O_CREAT | O_EXCL | kAlways;
    case DiskIo::Open::kReadWrite: return O_RDWR | kAlways;
    case DiskIo::Open::kReadOnly: return O_RDONLY | kAlways;
  }
  return O_RDONLY | kAlways;
}

uint32_t direct_io_alignment([[maybe_unused]] int fd) {
#ifdef STATX_DIOALIGN
  // AT_STATX_DONT_SYNC: the reactor must not wait for a file server.
  struct statx status{};
  if (::statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_DIOALIGN, &status) == 0 &&
      (status.stx_mask & STATX_DIOALIGN) != 0) {
    return std::max(status.stx_dio_mem_align, status.stx_dio_offset_align);
  }
#endif
  return 0;
}

void fit_direct_io(int fd, const char* name, uint32_t alignment_bytes) {
  if (alignment_bytes <= kSpillBlock) return;
  // If this fails, so do the file's reads and writes, and they are reported.
  (void)::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) & ~O_DIRECT);
  warn_of_page_cache(
      name,
      "its file system needs direct I/O aligned to " + std::to_string(alignment_bytes) + " bytes",
      "spill to a disk with sectors of at most 4096 bytes");
}

int open_segment(int directory, const char* name, DiskIo::Open how) {
  const int flags = segment_flags(how);
  const int file = ::openat(directory, name, flags, 0600);
  if (file >= 0) fit_direct_io(file, name, direct_io_alignment(file));
  if (file >= 0 || errno != EINVAL) return file;
  warn_of_page_cache(name, "its file system refuses O_DIRECT", "spill to ext4 or xfs");
  // With O_EXCL the first try may have made the name.
  return ::openat(directory, name, flags & ~(O_EXCL | O_DIRECT), 0600);
}

PosixDisk::PosixDisk(std::unique_ptr<WorkerPool> pool)
    : pool_(std::move(pool)), closes_(pool_->open(JobKind::kMayHang, kClosesAtOnce)) {}

Result<DiskFile> PosixDisk::open_directory(const std::string& path) {
  UniqueFd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  struct stat status{};
  if (fd.get() < 0 || ::fstat(fd.get(), &status) != 0) return failed("open of a spill directory");
  const DiskFile directory = keep(std::move(fd));
  directories_[directory] = status;
  return directory;
}

bool PosixDisk::is_directory(DiskFile directory, const struct statx& status) const {
  const struct stat& known = directories_.at(directory);
  return known.st_ino == status.stx_ino &&
         known.st_dev == ::makedev(status.stx_dev_major, status.stx_dev_minor);
}

Result<DiskFile> PosixDisk::lock(DiskFile directory, const std::string& name) {
  UniqueFd fd(::openat(fd_of(directory), name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (fd.get() < 0) return failed("open of the lock file");
  if (::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return failed("flock");
    return std::unexpected(Error{ErrorCode::kExists, errno, "flock of a spill directory"});
  }
  return keep(std::move(fd));
}

// As a symbolic link to nowhere: the one thing that comes into being together with its content,
// also on NFS, and that exactly one of many who try makes.
Result<std::string> PosixDisk::settle_text(DiskFile directory, const std::string& name,
                                           const std::string& text) {
  if (::symlinkat(text.c_str(), fd_of(directory), name.c_str()) != 0 && errno != EEXIST) {
    return failed("symlink in a spill directory");
  }
  std::array<char, 256> first;
  const ssize_t length = ::readlinkat(fd_of(directory), name.c_str(), first.data(), first.size());
  if (length < 0) return failed("readlink in a spill directory");
  return std::string(first.data(), static_cast<size_t>(length));
}

Result<std::vector<std::string>> PosixDisk::list(DiskFile directory) {
  // A descriptor of its own, since reading moves its position.
  const int own = ::openat(fd_of(directory), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (own < 0) return failed("open of a spill directory");
  const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(own), ::closedir);
  if (stream == nullptr) return failed("fdopendir");
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = ::readdir(stream.get())) names.emplace_back(entry->d_name);
  if (errno != 0) return failed("readdir");
  // Python unpickles what it gets, so a segment of a stranger could run code as this user.
  const struct stat& folder = directories_.at(directory);
  if (!others_can_write(folder)) return names;
  for (const std::string& name : names) {
    struct stat about{};
    if (segment_number(name) && ::fstatat(own, name.c_str(), &about, AT_SYMLINK_NOFOLLOW) == 0 &&
        is_planted(about, folder)) {
      return std::unexpected(Error{ErrorCode::kInvalid, 0,
                                   "a segment in it belongs to another user; spill to a folder "
                                   "in which only this user can write"});
    }
  }
  return names;
}

Result<DiskFile> PosixDisk::open_file(DiskFile directory, const std::string& name, Open how) {
  UniqueFd file(open_segment(fd_of(directory), name.c_str(), how));
  if (file.get() < 0) return failed("open of a segment");
  return keep(std::move(file));
}

Result<uint64_t> PosixDisk::file_bytes(DiskFile file) {
  struct stat status{};
  if (::fstat(fd_of(file), &status) != 0) return failed("fstat");
  return static_cast<uint64_t>(status.st_size);
}

Result<void> PosixDisk::remove_file(DiskFile directory, const std::string& name) {
  if (::unlinkat(fd_of(directory), name.c_str(), 0) != 0) return failed("unlink of a segment");
  return {};
}

Result<DiskRoom> PosixDisk::room(DiskFile directory) {
  const int fd = fd_of(directory);
  auto known = rooms_.find(directory);
  if (known == rooms_.end()) known = rooms_.emplace(directory, Room{room_of(fd)}).first;
  Room& room = known->second;
  if (std::exchange(room.is_asking, true)) return room.last;
  if (room.queries == nullptr) room.queries = pool_->open(JobKind::kMayHang, 1);
  // If the directory is closed meanwhile, nobody hears what the descriptor has answered.
  const auto answer = std::make_shared<Result<DiskRoom>>();
  room.queries->post([fd, answer] { *answer = room_of(fd); },
                     [&room, answer] {
                       room.last = *answer;
                       room.is_asking = false;
                     });
  return room.last;
}

void PosixDisk::close_file(DiskFile file) {
  rooms_.erase(file);
  directories_.erase(file);
  files_[file] = UniqueFd(-1);
  unused_.push_back(file);
}

void PosixDisk::close_in_background(DiskFile file) {
  UniqueFd fd = std::move(files_[file]);
  close_file(file);  // first, so that the job drops the last reference
  closes_->post([fd = std::move(fd)]() mutable { fd = UniqueFd(-1); }, nullptr);
}

std::unique_ptr<DiskIo> PosixDisk::open_companion() {
  auto disk = ThreadDisk::create();
  return disk ? std::move(*disk) : nullptr;
}

DiskFile PosixDisk::adopt(DiskIo& companion, DiskFile file) {
  auto& from = static_cast<PosixDisk&>(companion);
  const DiskFile own = keep(std::move(from.files_[file]));
  if (from.directories_.contains(file)) directories_[own] = from.directories_.at(file);
  if (from.rooms_.contains(file)) rooms_.emplace(own, Room{from.rooms_.at(file).last});
  return own;
}

Result<uint64_t> PosixDisk::run_now(const DiskOrder& order) {
  return run_disk_call(fd_of(order.file), order);
}

DiskFile PosixDisk::keep(UniqueFd fd) {
  if (unused_.empty()) {
    files_.push_back(std::move(fd));
    return static_cast<DiskFile>(files_.size() - 1);
  }
  const DiskFile file = unused_.back();
  unused_.pop_back();
  files_[file] = std::move(fd);
  return file;
}

Result<std::unique_ptr<ThreadDisk>> ThreadDisk::create() {
  OBJ_TRY(auto pool, WorkerPool::create(0));
  return std::unique_ptr<ThreadDisk>(new ThreadDisk(std::move(pool)));
}

bool ThreadDisk::arm() {
  pool().on_readable();
  return pool().arm();
}

void ThreadDisk::post(const DiskOrder& order) {
  std::unique_ptr<JobQueue>& queue = queues_[order.poster];
  if (queue == nullptr) queue = pool().open(JobKind::kBlocking, kThreads);
  // Or a descriptor, if the order opens a file.
  const auto bytes = std::make_shared<Result<uint64_t>>();
  queue->post([order, bytes, fd = fd_of(order.file)] { *bytes = run_disk_call(fd, order); },
              [this, order, bytes] {
                if (order.opened != nullptr && *bytes) {
                  *order.opened = keep(UniqueFd(static_cast<int>(**bytes)));
                }
                order.poster->on_disk_done(order.cookie, *bytes);
              });
}

}  // namespace obj
