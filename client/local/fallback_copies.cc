// SPDX-License-Identifier: Apache-2.0
#include "client/local/fallback_copies.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace obj::client {
namespace {

size_t mapped_bytes(uint64_t size_bytes) { return std::max<uint64_t>(size_bytes, 1); }

}  // namespace

FallbackCopies::~FallbackCopies() { drop_all(); }

Result<std::byte*> FallbackCopies::create(Key key, uint64_t offset, uint64_t size_bytes) {
  void* const start = ::mmap(nullptr, mapped_bytes(size_bytes), PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (start == MAP_FAILED) {
    const ErrorCode code = errno == ENOMEM ? ErrorCode::kOutOfMemory : ErrorCode::kSystem;
    return std::unexpected(Error{code, errno, "mmap"});
  }
  const std::lock_guard lock(mutex_);
  copies_.insert_or_assign(key, Copy{static_cast<std::byte*>(start), size_bytes, offset});
  return static_cast<std::byte*>(start);
}

Result<std::byte*> FallbackCopies::load(Key key, uint64_t offset, uint64_t size_bytes) {
  OBJ_TRY(std::byte* const start, create(key, offset, size_bytes));
  auto filled = read({start, size_bytes, offset});
  // Nobody else sees these bytes, but a program's mistake shows as it does in the arena.
  if (filled && ::mprotect(start, mapped_bytes(size_bytes), PROT_READ) != 0) {
    filled = std::unexpected(Error{ErrorCode::kOutOfMemory, errno, "mprotect"});
  }
  if (filled) return start;
  drop(key, start);
  return std::unexpected(filled.error());
}

Result<void> FallbackCopies::read(const Copy& copy) const {
  for (uint64_t done = 0; done < copy.size_bytes;) {
    const ssize_t size = ::pread(file_.get(), copy.start + done, copy.size_bytes - done,
                                 static_cast<off_t>(copy.offset - arena_bytes_ + done));
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "pread"});
    if (size == 0) return std::unexpected(Error{ErrorCode::kInvalid, 0, "end of file"});
    done += static_cast<uint64_t>(size);
  }
  return {};
}

// REQUIRES: mutex_ is held.
const FallbackCopies::Copy* FallbackCopies::find(Key key, const void* start) const {
  const auto found = copies_.find(key);
  return found != copies_.end() && found->second.start == start ? &found->second : nullptr;
}

Result<void> FallbackCopies::save(Key key, const void* start) {
  std::unique_lock lock(mutex_);
  const Copy* const found = find(key, start);
  if (found == nullptr) return {};
  const Copy copy = *found;
  lock.unlock();
  return write(copy.offset, copy.start, copy.size_bytes);
}

bool FallbackCopies::drop(Key key, const void* start) {
  const std::lock_guard lock(mutex_);
  const Copy* const found = find(key, start);
  if (found == nullptr) return false;
  ::munmap(found->start, mapped_bytes(found->size_bytes));
  copies_.erase(key);
  return true;
}

Result<void> FallbackCopies::write(uint64_t offset, const void* data, uint64_t size_bytes) const {
  const auto* next = static_cast<const std::byte*>(data);
  while (size_bytes > 0) {
    const ssize_t written =
        ::pwrite(file_.get(), next, size_bytes, static_cast<off_t>(offset - arena_bytes_));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "pwrite"});
    next += written;
    offset += static_cast<uint64_t>(written);
    size_bytes -= static_cast<uint64_t>(written);
  }
  return {};
}

void FallbackCopies::replace_file(int other) const {
  if (file_.get() >= 0) ::dup3(other, file_.get(), O_CLOEXEC);
}

void FallbackCopies::leave_in_child() {
  file_ = UniqueFd(-1);
  if (!mutex_.try_lock()) return;
  drop_all();
  mutex_.unlock();
}

void FallbackCopies::drop_all() {
  for (const auto& [key, copy] : copies_) ::munmap(copy.start, mapped_bytes(copy.size_bytes));
  copies_.clear();
}

}  // namespace obj::client
