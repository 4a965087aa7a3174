// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/stored_files.hh -- named objects as the files that objd:// shows.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <span>
#include <string>

#include "tools/objctl/io/session.hh"

namespace objctl {

// What objctl needs of an obj_item, which is large.
struct StoredFile {
  static StoredFile of(const ObjectName& object, const obj_item& item);
  [[nodiscard]] obj_item item() const;
  [[nodiscard]] bool is_gone() const {
    return state == OBJ_STATE_MISSING || state == OBJ_STATE_LOST;
  }

  ObjectName object{};
  uint64_t version = 0;  // 0: there is no such object
  uint64_t size_bytes = 0;
  uint64_t metadata_bytes = 0;
  uint64_t part_bytes = 0;  // 0: it is one object
  std::string scope{};      // of the parts
  uint32_t state = OBJ_STATE_SEALED;
  uint32_t mode = 0;
};

// The keys are names. One that ends in a slash stands for a folder.
using StoredFolder = std::map<std::string, StoredFile>;

struct FolderListing {
  StoredFolder files;
  uint32_t gaps = 0;  // OBJ_GAP_ bits
};

// `name` as objd:// reads it, with one slash at its end.
std::string folder_prefix(std::string_view name);
// The same with one slash for each run of them. Earlier releases stored the runs.
std::string collapsed_prefix(std::string_view name);
// Fails unless the names are paths within the folder `prefix` that can exist together.
Outcome<void> check_paths(const std::set<std::string>& names, const std::string& prefix);

// The time for which a command waits for a folder: --timeout, or else a minute, which is well above
// the default node_loss_timeout_s.
class Patience {
 public:
  explicit Patience(const GlobalOptions& global)
      : limit_ms_(global.timeout_ms.value_or(kDefaultMs)) {}

  [[nodiscard]] int64_t left_ms() const {
    return limit_ms_ < 0 ? INT32_MAX : limit_ms_ - waited_ms();
  }
  // Many ranks may wait, so the pauses grow.
  [[nodiscard]] int64_t next_pause_ms() const;
  // False: the time is over, or a signal has come.
  [[nodiscard]] bool pause() const;

 private:
  static constexpr int32_t kDefaultMs = 60'000;

  [[nodiscard]] int64_t waited_ms() const;

  const int64_t limit_ms_;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
};

// Lifetime: the session must outlive it.
class StoredFiles {
 public:
  // A listing that neither waits nor fails, and has the marks and gaps too.
  static constexpr uint32_t kAll = OBJ_CLUSTER | OBJ_LIST_WITH_MISSING | OBJ_LIST_PARTIAL;

  StoredFiles(const Session& session, const GlobalOptions& global)
      : client_(session.get()), timeout_ms_(global.timeout_ms) {}

  // A lookup that delays a command only briefly if the directory is away.
  [[nodiscard]] obj_presence probe(const ObjectName& object) const;
  // The arguments are those of obj_list_items().
  [[nodiscard]] Outcome<FolderListing> list(const std::string& prefix, uint32_t flags,
                                            const char* delimiter = nullptr) const;
  // False also if the cluster does not answer.
  [[nodiscard]] bool has_any(const std::string& prefix) const;
  // Fails if the file has been replaced.
  [[nodiscard]] Outcome<void> read(const StoredFile& file, uint64_t offset,
                                   std::span<std::byte> buffer) const;
  [[nodiscard]] Outcome<std::string> read_metadata(const StoredFile& file) const;
  // Deletes these versions under that mark. A file that has changed stays, unless it was gone.
  [[nodiscard]] Outcome<void> unlink(std::span<const StoredFile> files,
                                     uint64_t mark_version) const;

  [[nodiscard]] obj_client* client() const { return client_; }
  [[nodiscard]] std::optional<int32_t> timeout_ms() const { return timeout_ms_; }

 private:
  obj_client* client_;
  std::optional<int32_t> timeout_ms_;
};

}  // namespace objctl
