// SPDX-License-Identifier: Apache-2.0
// tools/objrun/scratch_folder.hh -- a private folder that lasts as long as a job on one host.
#pragma once

#include <string>
#include <utility>

#include "base/os/unique_fd.hh"
#include "tools/outcome.hh"

namespace objrun {

// The owner holds a lock on the folder. A folder without a lock is left from a killed job, and the
// next job on that host removes it. The host is part of the name, since locks may be local to it.
class ScratchFolder {
 public:
  // Creates `parent` if it is missing.
  static Outcome<ScratchFolder> create(const std::string& parent, const std::string& host);

  // In $TMPDIR, /tmp or /dev/shm: the first that works and leaves room for a socket's name.
  static Outcome<ScratchFolder> create_for_socket(const std::string& host);

  static void remove_abandoned(const std::string& parent, const std::string& host);

  ScratchFolder(ScratchFolder&&) = default;
  ~ScratchFolder() { remove(); }

  // Removes the folder with all that is in it.
  void remove();

  const std::string& path() const { return path_; }  // absolute

 private:
  ScratchFolder(std::string path, obj::UniqueFd lock)
      : path_(std::move(path)), lock_(std::move(lock)) {}

  std::string path_;
  obj::UniqueFd lock_;
};

}  // namespace objrun
