// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/input.hh -- the bytes that become an object: a file, or standard input.
#pragma once

#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/failure.hh"
#include "tools/objctl/term/progress.hh"

namespace objctl {

// What tells one content of a file from the next.
struct FileStamp {
  static FileStamp of(const struct stat& about) {
    return {about.st_ino, about.st_size, about.st_mtim.tv_sec, about.st_mtim.tv_nsec};
  }
  friend bool operator==(const FileStamp&, const FileStamp&) = default;

  ino_t inode = 0;
  off_t size_bytes = 0;
  time_t seconds = 0;
  int64_t nanoseconds = 0;
};

// The failure of a put whose source has changed.
std::unexpected<Failure> changed_meanwhile(const std::string& path);

// An anonymous mapping that grows by moving its pages, not its bytes.
class Spool {
 public:
  Spool() = default;
  Spool(Spool&& other) noexcept;
  Spool& operator=(Spool&&) = delete;
  ~Spool();

  // Reads `fd` to its end. More than `size_bytes_max` is OBJ_ETOOLARGE, so that an endless input
  // ends. `label` names the input.  REQUIRES: nothing was collected before.
  Outcome<void> collect(int fd, uint64_t size_bytes_max, const std::string& label,
                        Progress& progress);

  std::span<const std::byte> bytes() const { return {base_, used_bytes_}; }

 private:
  Outcome<void> grow(const std::string& label);

  std::byte* base_ = nullptr;  // mapped_bytes_ bytes; null if 0
  size_t mapped_bytes_ = 0;
  size_t used_bytes_ = 0;
};

// An object's size is fixed before its first byte is stored. A regular file says how large it is;
// of everything else (pipes, devices, files of /proc) the whole content is collected in memory
// first.
class Input {
 public:
  // `path`: "-" is standard input, from where it stands.
  static Outcome<Input> open(const std::string& path);

  // Collects what has no size of its own, at most `size_bytes_max`.
  Outcome<void> measure(uint64_t size_bytes_max, Progress::Shown shown);
  // False before measure() where that has to collect.
  bool has_size() const { return has_size_; }
  uint64_t size_bytes() const { return size_bytes_; }
  // That of a regular file; else 0.
  uint32_t mode() const { return S_ISREG(opened_.st_mode) ? opened_.st_mode : 0; }
  // Fails if a regular file has been written to since open().
  Outcome<void> check_unchanged() const;
  const std::string& label() const { return label_; }

  // Fills `destination` with the next bytes. A file that has become shorter is a failure.
  // REQUIRES: has_size(). What measure() has collected is copied in one call.
  Outcome<void> copy_to(std::span<std::byte> destination, Progress& progress);

  // The whole content. More than `size_bytes_max` is OBJ_ETOOLARGE.
  Outcome<std::vector<std::byte>> read_all(uint64_t size_bytes_max);

 private:
  Input(Descriptor file, std::string label);

  Descriptor file_;
  std::string label_;  // for people
  struct stat opened_ = {};
  bool has_size_ = false;
  uint64_t size_bytes_ = 0;
  Spool spool_;  // holds size_bytes_ bytes if is_spooled_
  bool is_spooled_ = false;
};

}  // namespace objctl
