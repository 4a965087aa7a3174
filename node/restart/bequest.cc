// SPDX-License-Identifier: Apache-2.0
#include "node/restart/bequest.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utility>

namespace obj {

Bequest::Bequest()
    : file_(::memfd_create("objd-manifest", MFD_CLOEXEC)),
      writer_([this](std::span<const std::byte> bytes) { write(bytes); }) {}

void Bequest::reserve(uint64_t size_bytes) const {
  ::fallocate(file_.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(size_bytes));
}

void Bequest::write(std::span<const std::byte> bytes) {
  while (!bytes.empty() && !has_failed_) {
    const ssize_t written = ::write(file_.get(), bytes.data(), bytes.size());
    has_failed_ = written <= 0;
    if (!has_failed_) bytes = bytes.subspan(static_cast<size_t>(written));
  }
}

manifest::File Bequest::leave(int fd) {
  struct stat status{};
  if (fd < 0 || ::fstat(fd, &status) != 0) return {};
  ::fcntl(fd, F_SETFD, 0);
  return {fd, status.st_ino};
}

manifest::File Bequest::leave(UniqueFd fd) {
  return leave(held_.emplace_back(std::move(fd)).get());
}

}  // namespace obj
