// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/local_folder.hh"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <utility>
#include <vector>

#include "tools/objctl/io/stored_files.hh"

namespace objctl {
namespace {

// Reads each folder once, however many links lead to it, and so counts its paths before it makes
// them.
class FolderTree {
 public:
  struct Folder {
    struct Entry {
      std::string name;
      const Folder* folder;  // null for a file
      uint64_t size_bytes;
    };
    std::vector<Entry> entries;
    uint64_t paths = 0;  // below it; 0 while it is being read
  };

  // Returns null for a file, whose size it sets. `name_bytes` is the length of its stored name.
  // NOLINTNEXTLINE(misc-no-recursion): a name has at most 1024 bytes
  Outcome<const Folder*> read(const std::string& path, size_t name_bytes, uint64_t& size_bytes) {
    if (name_bytes > OBJ_NAME_BYTES_MAX)
      return refuse(path, "a name has at most 1024 bytes: shorten the path or --name");
    struct stat about = {};
    if (::stat(path.c_str(), &about) != 0) return system_failure(errno, path);
    size_bytes = static_cast<uint64_t>(about.st_size);
    if (S_ISREG(about.st_mode)) return nullptr;
    if (!S_ISDIR(about.st_mode))
      return refuse(path, "it is a pipe, a socket or a device: move it out of the folder");
    const auto [place, is_new] = folders_.try_emplace({about.st_dev, about.st_ino});
    Folder& folder = place->second;
    if (!is_new) {
      if (folder.paths == 0)
        return refuse(path, "symbolic links form a loop here: remove the link");
      linked_paths_ += folder.paths;
      if (linked_paths_ <= LocalFolder::kLinkedPathsMax) return &folder;
      return refuse(path, "links to folders repeat more than 1,000,000 paths: remove some links");
    }
    uint64_t paths = 1;
    std::error_code problem;
    for (std::filesystem::directory_iterator each(path, problem); !problem && each != end(each);
         each.increment(problem)) {
      Folder::Entry entry{each->path().filename(), nullptr, 0};
      OBJ_TRY(entry.folder,
              read(each->path(), name_bytes + 1 + entry.name.size(), entry.size_bytes));
      const bool is_empty_folder = entry.folder != nullptr && entry.folder->entries.empty();
      if (is_empty_folder && entry.name.starts_with(kMarkPrefix)) continue;
      paths += entry.folder != nullptr ? entry.folder->paths : 1;
      folder.entries.push_back(std::move(entry));
    }
    if (problem) return system_failure(problem.value(), path);
    folder.paths = paths;
    return &folder;
  }

 private:
  static std::unexpected<Failure> refuse(const std::string& path, const char* cause) {
    return std::unexpected(Failure{OBJ_EINVAL, "put " + path, cause});
  }

  std::map<std::pair<dev_t, ino_t>, Folder> folders_;
  uint64_t linked_paths_ = 0;
};

}  // namespace

Outcome<LocalFolder> LocalFolder::scan(const std::string& path, const std::string& prefix) {
  FolderTree tree;
  uint64_t ignored = 0;
  OBJ_TRY(const FolderTree::Folder* const top, tree.read(path, prefix.size() - 1, ignored));
  if (top == nullptr) return system_failure(ENOTDIR, path);
  LocalFolder local;
  std::vector<std::pair<const FolderTree::Folder*, std::string>> open{{top, prefix}};
  while (!open.empty()) {
    const auto [folder, start] = std::move(open.back());
    open.pop_back();
    // Links can chain folders to a name that is too long, which check_paths() refuses.
    if (folder->entries.empty() || start.size() > OBJ_NAME_BYTES_MAX) {
      local.names.insert(start);
      continue;
    }
    for (const auto& entry : folder->entries) {
      if (entry.folder != nullptr) {
        open.emplace_back(entry.folder, start + entry.name + "/");
        continue;
      }
      local.names.insert(start + entry.name);
      local.size_bytes += entry.size_bytes;
      local.file_count++;
    }
  }
  return local;
}

}  // namespace objctl
