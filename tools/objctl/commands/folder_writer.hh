// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/folder_writer.hh -- stores the files of a folder: small ones in batches,
// and larger ones in place.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "tools/objctl/commands/put.hh"
#include "tools/objctl/io/local_folder.hh"
#include "tools/objctl/io/stored_files.hh"

namespace objctl {

// What a put has changed.
struct WrittenFiles {
  std::vector<StoredFile> added;  // with the versions of their seals
  // It has replaced or removed something, or may have. A file that it cannot name counts too.
  bool has_changed_others = false;
};

// Each put fails unless its name is as it was listed, and the folder still has the put's mark.
//
// Lifetime: the arguments must outlive it.
class FolderWriter {
 public:
  FolderWriter(Session session, const PutOptions& options, const GlobalOptions& global,
               std::string metadata, WrittenFiles& written)
      : options_(options),
        global_(global),
        metadata_(std::move(metadata)),
        written_(written),
        session_(std::move(session)) {}

  [[nodiscard]] const Session& session() const { return session_; }
  // Stores the local entry in place of `old`, now or with a later call. `old` must outlive this
  // object.
  Outcome<void> add(const std::string& path, const LocalFolder::Entry& entry, const StoredFile& old,
                    uint64_t mark_version, Progress& progress);
  Outcome<void> flush();
  // Puts an empty object, and returns its version.
  Outcome<uint64_t> put_mark(const obj_put_options& how);

 private:
  struct SmallFile {
    const StoredFile* old;  // null: a mark
    obj_put_options options;
    std::vector<std::byte> bytes{};
    iovec data{};
  };

  void note(const StoredFile& old, uint64_t version);

  const PutOptions& options_;
  const GlobalOptions& global_;
  const std::string metadata_;
  WrittenFiles& written_;
  // A request that objd does not answer borrows these until the session ends.
  std::deque<SmallFile> batch_;
  uint64_t batch_bytes_ = 0;
  std::vector<obj_put_entry> entries_;
  std::vector<int> statuses_;
  std::vector<uint64_t> versions_;
  const Session session_;
};

}  // namespace objctl
