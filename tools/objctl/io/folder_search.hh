// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/folder_search.hh -- lists a folder once it is whole. See
// docs/internals/folders.md.
#pragma once

#include <optional>
#include <string>

#include "tools/objctl/io/stored_files.hh"

namespace objctl {

struct FolderSearch {
  ObjectName object;
  bool awaits_absent = false;  // a folder that is not there yet, until the last second of --timeout
  bool takes_part = false;     // --partial
};

struct FoundFolder {
  std::string prefix;
  StoredFolder files;
};

// Returns nothing if the name is that of an object, or has no files below it. Without
// `takes_part`, it waits while the folder is unfinished or a silent node may have files of it, and
// fails if some are lost.
Outcome<std::optional<FoundFolder>> find_folder(const Session& session, const FolderSearch& search,
                                                const GlobalOptions& global);

}  // namespace objctl
