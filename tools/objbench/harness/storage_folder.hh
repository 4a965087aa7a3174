// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/storage_folder.hh -- where one measurement's bytes are on disk.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "tools/outcome.hh"

namespace objbench {

// A folder for one measurement's bytes, removed with them by the destructor. Inside `parent`, which
// outlives this process, so that they also go where it is killed.
class StorageFolder {
 public:
  // Fails where the file system has less than size_bytes free, and says what to do about it.
  static Outcome<StorageFolder> create(const std::string& parent, uint64_t size_bytes,
                                       const char* remedy = "set TMPDIR to a folder with more");

  StorageFolder(StorageFolder&& other) noexcept : path_(std::exchange(other.path_, {})) {}
  StorageFolder& operator=(StorageFolder&&) = delete;
  ~StorageFolder();

  const std::string& path() const { return path_; }

 private:
  explicit StorageFolder(std::string path) : path_(std::move(path)) {}

  std::string path_;  // empty: moved away
};

}  // namespace objbench
