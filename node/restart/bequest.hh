// SPDX-License-Identifier: Apache-2.0
// node/restart/bequest.hh -- the manifest and the descriptors that a daemon leaves to its
// successor.
#pragma once

#include <cstdint>
#include <vector>

#include "base/os/unique_fd.hh"
#include "node/restart/manifest.hh"

namespace obj {

// A write that fails leaves the manifest without its end, so the successor refuses it.
class Bequest {
 public:
  Bequest();
  Bequest(const Bequest&) = delete;
  Bequest& operator=(const Bequest&) = delete;
  ~Bequest() = default;

  // A memfd.
  [[nodiscard]] const UniqueFd& file() const { return file_; }
  [[nodiscard]] bool has_failed() const { return has_failed_; }

  // Allocates the file's memory ahead of the writes. Any thread may call it.
  void reserve(uint64_t size_bytes) const;

  template <class Part>
  void add(const Part& part) {
    writer_.add(part);
  }
  void finish() { writer_.finish(); }

  // The descriptor stays open in an exec. REQUIRES: its owner does not close it before.
  static manifest::File leave(int fd);
  manifest::File leave(UniqueFd fd);

 private:
  void write(std::span<const std::byte> bytes);

  UniqueFd file_;
  bool has_failed_ = false;
  std::vector<UniqueFd> held_;
  manifest::Writer writer_;
};

}  // namespace obj
