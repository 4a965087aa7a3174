// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/input.hh"

#include <fcntl.h>
#include <obj/obj.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <new>
#include <utility>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/term/number_text.hh"

namespace objctl {
namespace {

constexpr size_t kFirstBytes = size_t{1} << 20;
constexpr size_t kSpoolChunkBytes = size_t{8} << 20;

// Large enough that system calls cost nothing, small enough that a bar moves.
constexpr size_t kInputChunkBytes = size_t{8} << 20;

// What is left of a regular file from where its descriptor stands; 0 if it is no regular file, and
// for those of /proc, which say 0 and have content.
uint64_t bytes_left(int fd) {
  struct stat about = {};
  if (::fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) return 0;
  const off_t position = ::lseek(fd, 0, SEEK_CUR);
  if (position < 0 || position >= about.st_size) return 0;
  return static_cast<uint64_t>(about.st_size - position);
}

}  // namespace

std::unexpected<Failure> changed_meanwhile(const std::string& path) {
  return std::unexpected(
      Failure{OBJ_EINVAL, "put " + path,
              "it has changed during the put: put it when its writer has finished, or put a copy"});
}

Spool::Spool(Spool&& other) noexcept
    : base_(std::exchange(other.base_, nullptr)),
      mapped_bytes_(std::exchange(other.mapped_bytes_, 0)),
      used_bytes_(std::exchange(other.used_bytes_, 0)) {}

Spool::~Spool() {
  if (base_ != nullptr) ::munmap(base_, mapped_bytes_);
}

Outcome<void> Spool::collect(int fd, uint64_t size_bytes_max, const std::string& label,
                             Progress& progress) {
  while (true) {
    if (used_bytes_ == mapped_bytes_) OBJ_DO(grow(label));
    const size_t room = std::min(mapped_bytes_ - used_bytes_, kSpoolChunkBytes);
    OBJ_TRY(const size_t got, read_whole(fd, {base_ + used_bytes_, room}, label));
    used_bytes_ += got;
    progress.advance(got);
    if (used_bytes_ > size_bytes_max) {
      return std::unexpected(Failure{
          OBJ_ETOOLARGE, label,
          "has more than the " + human_size(size_bytes_max) + " that an object can have here"});
    }
    if (got < room) return {};
  }
}

Outcome<void> Spool::grow(const std::string& label) {
  const size_t larger = mapped_bytes_ == 0 ? kFirstBytes : 2 * mapped_bytes_;
  void* const mapped = base_ == nullptr ? ::mmap(nullptr, larger, PROT_READ | PROT_WRITE,
                                                 MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                                        : ::mremap(base_, mapped_bytes_, larger, MREMAP_MAYMOVE);
  if (mapped == MAP_FAILED) return system_failure(errno, label);
  base_ = static_cast<std::byte*>(mapped);
  mapped_bytes_ = larger;
  return {};
}

Outcome<Input> Input::open(const std::string& path) {
  if (path == "-") return Input(Descriptor(STDIN_FILENO), "standard input");
  Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
  if (!file.is_open()) return system_failure(errno, path);
  return Input(std::move(file), path);
}

Input::Input(Descriptor file, std::string label)
    : file_(std::move(file)), label_(std::move(label)), size_bytes_(bytes_left(file_.get())) {
  has_size_ = size_bytes_ > 0;
  (void)::fstat(file_.get(), &opened_);
}

Outcome<void> Input::measure(uint64_t size_bytes_max, Progress::Shown shown) {
  if (has_size_) return {};
  Progress progress(label_, 0, shown);
  OBJ_DO(spool_.collect(file_.get(), size_bytes_max, label_, progress));
  is_spooled_ = true;
  has_size_ = true;
  size_bytes_ = spool_.bytes().size();
  return {};
}

// The files of /proc have no size, and times that mean nothing.
Outcome<void> Input::check_unchanged() const {
  struct stat now = {};
  if (mode() == 0 || (is_spooled_ && size_bytes_ > 0) || ::fstat(file_.get(), &now) != 0) return {};
  return FileStamp::of(now) == FileStamp::of(opened_) ? Outcome<void>() : changed_meanwhile(label_);
}

Outcome<void> Input::copy_to(std::span<std::byte> destination, Progress& progress) {
  std::span<const std::byte> spooled = spool_.bytes();
  while (!destination.empty()) {
    if (Interruption::noted()) return interrupted(label_);
    const std::span<std::byte> chunk =
        destination.first(std::min(destination.size(), kInputChunkBytes));
    if (is_spooled_) {
      const obj_copy_part part{chunk.data(), spooled.data(), chunk.size()};
      obj_copy(&part, 1, OBJ_COPY_THREADS);
      spooled = spooled.subspan(chunk.size());
    } else {
      OBJ_TRY(const size_t got, read_whole(file_.get(), chunk, label_));
      if (got < chunk.size()) {
        return std::unexpected(Failure{
            OBJ_EINVAL, label_, "became shorter than " + human_size(size_bytes_) + " meanwhile"});
      }
    }
    progress.advance(chunk.size());
    destination = destination.subspan(chunk.size());
  }
  return {};
}

Outcome<std::vector<std::byte>> Input::read_all(uint64_t size_bytes_max) {
  OBJ_DO(measure(size_bytes_max, Progress::Shown::kNever));
  if (size_bytes_ > size_bytes_max) {
    return std::unexpected(
        Failure{OBJ_ETOOLARGE, label_,
                "has more than the " + human_size(size_bytes_max) + " that fit here"});
  }
  std::vector<std::byte> bytes;
  try {
    bytes.resize(size_bytes_);
  } catch (const std::bad_alloc&) {
    return std::unexpected(
        Failure{OBJ_ENOMEM, label_,
                "no memory for its " + human_size(size_bytes_) + ": store it with `objctl put`"});
  }
  Progress silent(label_, 0, Progress::Shown::kNever);
  OBJ_DO(copy_to(bytes, silent));
  return bytes;
}

}  // namespace objctl
