// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/stored_files.hh -- named objects as the files that objd:// shows.
//
// "Files" in docs/reference/python.md has the format. python/objd/_files.py and _orphans.py explain
// the order of the steps, which both programs must follow.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "tools/objctl/io/session.hh"

namespace objctl {

inline constexpr std::string_view kPartsScopePrefix = "objd-file-";
inline constexpr std::string_view kMarkPrefix = ".objd-put-";
// The metadata of a file that is executable.
inline constexpr std::string_view kExecutableTag = "objd:executable";

struct FileManifest {
  enum class State : uint64_t { kWhole, kLeaving, kRemoved };
  std::array<char, 8> magic{"\x93objdfs"};
  uint64_t size_bytes = 0;
  uint64_t part_bytes = 0;
  State state = State::kWhole;
};

struct StoredFile {
  bool has_parts() const { return !scope.empty(); }
  bool exists() const { return version != 0 && manifest.state != FileManifest::State::kRemoved; }
  // No node serves it, so its manifest is unknown.
  bool is_gone() const { return state == OBJ_STATE_MISSING || state == OBJ_STATE_LOST; }
  ObjectName part(uint64_t index) const {
    return object_named(scope + "/" + std::to_string(index));
  }

  ObjectName object{};
  uint64_t version = 0;     // 0: there is no such object
  FileManifest manifest{};  // a file without parts has only its size here
  std::string scope{};      // of the parts
  uint32_t state = OBJ_STATE_SEALED;
  uint64_t metadata_bytes = 0;
};

// The keys are names. One that ends in a slash stands for a folder.
using StoredFolder = std::map<std::string, StoredFile>;

struct FolderListing {
  StoredFolder files;
  StoredFolder marks;  // see folder_marks.hh
  uint32_t gaps = 0;   // OBJ_GAP_ bits
};

// `name` as objd:// reads it, with one slash at its end.
std::string folder_prefix(std::string_view name);
// The same with one slash for each run of them. Earlier releases stored the runs.
std::string collapsed_prefix(std::string_view name);
// Whether the name is that of the mark of a put.
bool is_mark(std::string_view name);
// Fails unless the names are paths within the folder `prefix` that can exist together.
Outcome<void> check_paths(const std::set<std::string>& names, const std::string& prefix);

// Lifetime: the session must outlive it.
class StoredFiles {
 public:
  StoredFiles(const Session& session, const GlobalOptions& global)
      : StoredFiles(session.get(), global.timeout_ms) {}
  StoredFiles(obj_client* client, std::optional<int32_t> timeout_ms)
      : client_(client), timeout_ms_(timeout_ms) {}

  // A lookup that delays a command only briefly if the directory is away.
  obj_presence probe(const ObjectName& object) const;
  Outcome<StoredFile> find(const ObjectName& object) const;
  // Calls `take` for each name of the cluster that begins with `prefix`, also for the missing and
  // lost ones, until it returns false. Returns the gaps of the listing.
  using TakeItem = std::function<Outcome<bool>(const obj_item&)>;
  Outcome<uint32_t> for_each(const std::string& prefix, const TakeItem& take) const;
  Outcome<FolderListing> list(const std::string& prefix) const;
  // False also if the cluster does not answer.
  bool has_any(const std::string& prefix) const;
  // Reads the manifest, if the item has one.
  Outcome<StoredFile> file_of(const ObjectName& object, const obj_item& item) const;
  // Fails if the file has been replaced. REQUIRES: the range ends within the file.
  Outcome<void> read(const StoredFile& file, uint64_t offset, std::span<std::byte> buffer) const;

  // Runs `publish`, which replaces exactly the version `old`, and then frees that version's parts.
  Outcome<void> replace(const StoredFile& old, const std::function<Outcome<void>()>& publish) const;
  // Makes the parts of `file` last, and runs `publish`, which puts its manifest.
  Outcome<void> commit(const StoredFile& file, const std::function<Outcome<void>()>& publish) const;
  // Removes this version with its parts. REQUIRES: it has parts, and no rename has taken them.
  Outcome<void> remove(StoredFile file) const;
  // Removes these versions with their parts. A file that has changed stays, unless it was gone.
  Outcome<void> unlink(std::span<const StoredFile> files) const;
  // Frees the parts of gone files whose names were removed or replaced, unless a rename took them.
  Outcome<void> free_parts(std::span<const StoredFile> gone) const;

  // The versions that these objects have now; 0 stands for none, and for a lost one.
  Outcome<std::vector<uint64_t>> versions_of(std::span<const StoredFile> files) const;
  // Puts a small object.
  Outcome<void> put_record(const ObjectName& object, iovec data, const obj_put_options& how) const;
  Outcome<void> erase(std::span<const obj_id> ids, const std::string& what) const;

  obj_client* client() const { return client_; }
  std::optional<int32_t> timeout_ms() const { return timeout_ms_; }

 private:
  Outcome<void> unlink_plain(std::span<const StoredFile> files) const;
  Outcome<void> with_intent(const StoredFile& file,
                            const std::function<Outcome<void>()>& change) const;
  Outcome<void> end_scope(const std::string& scope) const;

  obj_client* client_;
  std::optional<int32_t> timeout_ms_;
};

}  // namespace objctl
