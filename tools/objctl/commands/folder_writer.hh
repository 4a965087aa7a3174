// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/folder_writer.hh -- stores the files of a folder: small ones in batches,
// larger ones in place, and the largest in parts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tools/objctl/commands/put.hh"
#include "tools/objctl/io/input.hh"

namespace objctl {

inline constexpr size_t kFolderRequests = Session::kDaemonDefault;

// What a put has changed, with the versions of its seals.
struct WrittenFiles {
  std::vector<StoredFile> added;
  std::vector<StoredFile> replaced;  // also those that were missing or lost
  std::vector<StoredFile> revived;   // the latter, as they were listed
  StoredFile in_parts{};             // the last such file, whose put may have failed
  bool is_unknown = false;           // a put has failed that may have taken effect
};

// Frees the parts of a file whose put has failed.
void free_unused_parts(const StoredFiles& files, const WrittenFiles& written);

// Each put fails unless its name is as it was listed, so of two puts of a folder that overlap, at
// most one succeeds.
//
// Lifetime: the arguments must outlive it.
class FolderWriter {
 public:
  // Runs before each seal and each batch, and while a batch waits. Its failure ends the put.
  using Guard = std::function<Outcome<void>(const StoredFiles&)>;

  FolderWriter(Session session, const PutOptions& options, const GlobalOptions& global,
               std::string metadata, WrittenFiles& written, Guard guard);

  [[nodiscard]] StoredFiles files() const { return writer_.files(); }
  // Stores the local file in place of `old`, now or with a later call. A path that ends in a slash
  // stands for an empty folder.
  Outcome<void> add(const std::string& path, const StoredFile& old, Progress& progress);
  Outcome<void> flush();

 private:
  struct SmallFile {
    StoredFile old;
    PutOptions options;
    const std::string* metadata;
    std::vector<std::byte> bytes;
  };

  [[nodiscard]] PutOptions options_for(const StoredFile& old) const;
  Outcome<void> put_in_parts(PutOptions options, const std::string& metadata, const StoredFile& old,
                             uint64_t size_bytes, const ObjectWriter::Fill& copy);
  Outcome<void> put_alone(const PutOptions& options, const std::string& metadata,
                          const StoredFile& old, StoredFile file, const ObjectWriter::Fill& fill);
  void note(const StoredFile& old, StoredFile file);

  const PutOptions& options_;
  const GlobalOptions& global_;
  const std::string metadata_;
  const std::string executable_metadata_;
  WrittenFiles& written_;
  const Guard guard_;
  // A request that objd does not answer borrows these until the session ends.
  std::vector<SmallFile> batch_;
  uint64_t batch_bytes_ = 0;
  std::vector<obj_put_options> batch_options_;
  std::vector<iovec> batch_data_;
  std::vector<obj_put_entry> entries_;
  std::vector<int> statuses_;
  std::vector<uint64_t> versions_;
  ObjectWriter writer_;
  const uint64_t arena_bytes_ = size_bytes_max(writer_.session());
};

}  // namespace objctl
