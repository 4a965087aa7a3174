// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/temporary_directory.hh -- a directory that goes when its owner does.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "tools/outcome.hh"

namespace objbench {

// Removed with everything in it by the destructor.
class TemporaryDirectory {
 public:
  // Below `parent`; if that is empty, below $TMPDIR, else /tmp. For this user only.
  static Outcome<TemporaryDirectory> create(const std::string& parent = "");

  // The folder "storage" in `parent`, for the bytes that a measurement spills. `parent` must be
  // removed by another process, so that they also go if this one is killed. Fails if the file
  // system has less than `size_bytes` free, and then names the `remedy`.
  static Outcome<TemporaryDirectory> create_storage(
      const std::string& parent, uint64_t size_bytes,
      const char* remedy = "set TMPDIR to a folder with more");

  TemporaryDirectory(TemporaryDirectory&& other) noexcept : path_(std::move(other.path_)) {
    other.path_.clear();
  }
  TemporaryDirectory& operator=(TemporaryDirectory&&) = delete;
  ~TemporaryDirectory();

  const std::string& path() const { return path_; }

 private:
  explicit TemporaryDirectory(std::string path) : path_(std::move(path)) {}

  std::string path_;  // empty: moved away
};

}  // namespace objbench
