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

#include "tools/objctl/io/session.hh"

namespace objctl {

inline constexpr std::string_view kPartsScopePrefix = "objd-file-";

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
  ObjectName part(uint64_t index) const {
    return object_named(scope + "/" + std::to_string(index));
  }

  ObjectName object{};
  uint64_t version = 0;     // 0: there is no such object
  FileManifest manifest{};  // a file without parts has only its size here
  std::string scope{};      // of the parts
};

// The keys are names. One that ends in a slash stands for a folder.
using StoredFolder = std::map<std::string, StoredFile>;

// `name` as objd:// reads it, with one slash at its end.
std::string folder_prefix(std::string_view name);
// Fails unless the names are paths within the folder `prefix` that can exist together.
Outcome<void> check_paths(const std::set<std::string>& names, const std::string& prefix);

// Lifetime: the session must outlive it.
class StoredFiles {
 public:
  StoredFiles(const Session& session, const GlobalOptions& global)
      : client_(session.get()), timeout_ms_(global.timeout_ms) {}

  // A lookup that delays a command only briefly if the directory is away.
  obj_presence probe(const ObjectName& object) const;
  Outcome<StoredFile> find(const ObjectName& object) const;
  // `flags`: OBJ_LIST_LOST or 0.
  Outcome<StoredFolder> list(const std::string& prefix, uint32_t flags = 0,
                             bool only_with_parts = false) const;
  // Fails if the file has been replaced. REQUIRES: the range ends within the file.
  Outcome<void> read(const StoredFile& file, uint64_t offset, std::span<std::byte> buffer) const;

  // Runs `publish`, which replaces exactly the version `old`, and then frees that version's parts.
  Outcome<void> replace(const StoredFile& old, const std::function<Outcome<void>()>& publish) const;
  // Makes the parts of `file` last, and runs `publish`, which puts its manifest.
  Outcome<void> commit(const StoredFile& file, const std::function<Outcome<void>()>& publish) const;
  // Removes this version with its parts. REQUIRES: it has parts, and no rename has taken them.
  Outcome<void> remove(StoredFile file) const;

 private:
  Outcome<StoredFile> file_of(const ObjectName& object, const obj_item& item) const;
  Outcome<void> with_intent(const StoredFile& file,
                            const std::function<Outcome<void>()>& change) const;
  Outcome<void> put_record(const ObjectName& object, iovec data, obj_put_options how) const;
  Outcome<void> end_scope(const std::string& scope) const;

  obj_client* client_;
  std::optional<int32_t> timeout_ms_;
};

}  // namespace objctl
