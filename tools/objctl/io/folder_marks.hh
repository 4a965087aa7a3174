// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/folder_marks.hh -- the mark of a folder that is being put or removed.
//
// "Marks" in docs/internals/folders.md has the format and the rules. python/objd/_marks.py reads
// marks too.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/objctl/io/stored_files.hh"

namespace objctl {

// The hashes of the paths that a put writes: of its files, and of its folders with their slash.
class MarkedPaths {
 public:
  // All paths, as for a removal.
  MarkedPaths() = default;
  // REQUIRES: there is a name, and each begins with `prefix`.
  MarkedPaths(const std::set<std::string>& names, const std::string& prefix);
  // Returns nothing if the mark has been removed.
  static Outcome<std::optional<MarkedPaths>> read(const StoredFiles& files, const StoredFile& mark);

  [[nodiscard]] bool has(std::string_view name) const;
  [[nodiscard]] bool has_all_of(const MarkedPaths& other) const;
  // Stores them as that mark, which is never a cache object.
  Outcome<void> put(const StoredFiles& files, const ObjectName& mark, obj_put_options how) const;

 private:
  std::vector<uint64_t> hashes_;  // ascending; none: all paths
};

// A new name for a mark in that folder.
ObjectName new_mark(const std::string& prefix);
// The folder that a mark lies in, with its slash.
std::string folder_of_mark(const StoredFile& mark);

// A mark in the folder itself or above it that names the folder, or cannot be read.
Outcome<std::optional<StoredFile>> find_mark_over(const StoredFiles& files,
                                                  const std::string& prefix);

}  // namespace objctl
