// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/folder_reader.hh -- reads the files of a folder: small ones in batches, and large
// ones through copies in this node's free memory, which other nodes can read in turn.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <vector>

#include "tools/objctl/io/stored_files.hh"

namespace objctl {

// Lifetime: the session must outlive it, and must not be used after a read has been interrupted.
class FolderReader {
 public:
  using Sink = std::function<Outcome<void>(std::span<const std::byte>)>;

  FolderReader(const Session& session, const GlobalOptions& global);

  // Passes the bytes of `file` to `sink`, in order. It may read the files up to `end` with it.
  Outcome<void> read(StoredFolder::const_iterator file, StoredFolder::const_iterator end,
                     const Sink& sink);
  // Before the umask.
  [[nodiscard]] Outcome<mode_t> mode_of(const StoredFile& file) const;

 private:
  void read_ahead(StoredFolder::const_iterator file, StoredFolder::const_iterator end);
  Outcome<bool> read_copy(const obj_id& id, uint64_t size_bytes, uint64_t version,
                          const Sink& sink);

  const StoredFiles files_;
  uint64_t room_bytes_ = 0;  // for further copies
  std::vector<std::byte> buffer_;
  std::map<const StoredFile*, std::span<const std::byte>> ahead_;  // in buffer_
};

}  // namespace objctl
