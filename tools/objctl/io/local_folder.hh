// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/local_folder.hh -- the names under which a local folder's files are stored.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "tools/objctl/io/failure.hh"

namespace objctl {

struct LocalFolder {
  // Links to folders may add so many paths to those that exist.
  static constexpr uint64_t kLinkedPathsMax = 1'000'000;

  // Follows symbolic links, since a model in a Hugging Face cache consists of them. It skips the
  // marks that the get of an older release has written as folders.
  static Outcome<LocalFolder> scan(const std::string& path, const std::string& prefix);

  std::set<std::string> names;  // of files and of empty folders
  uint64_t size_bytes = 0;
  uint64_t file_count = 0;
};

}  // namespace objctl
