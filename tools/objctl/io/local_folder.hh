// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/local_folder.hh -- the files of a local folder, by the names that they are stored
// under.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/objctl/io/input.hh"

namespace objctl {

struct LocalFolder {
  // A file, an empty folder or a symbolic link.
  struct Entry {
    friend bool operator==(const Entry&, const Entry&) = default;

    uint32_t mode = 0;  // without the rights of those whom a folder above it keeps out
    FileStamp stamp{};  // of a file
    std::string link{};
  };

  // Follows the links to files, since a model in a Hugging Face cache consists of them. It skips
  // what an unfinished get has left.
  static Outcome<LocalFolder> scan(const std::string& path, const std::string& prefix);

  std::map<std::string, Entry> entries;  // the name of a folder ends in a slash
  uint64_t size_bytes = 0;
  uint64_t file_count = 0;
};

}  // namespace objctl
