// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/input.hh -- the bytes that become an object: a file, or standard input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/failure.hh"
#include "tools/objctl/term/progress.hh"

namespace objctl {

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
  bool is_executable() const;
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
  bool has_size_ = false;
  uint64_t size_bytes_ = 0;
  Spool spool_;  // holds size_bytes_ bytes if is_spooled_
  bool is_spooled_ = false;
};

}  // namespace objctl
