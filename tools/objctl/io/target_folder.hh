// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/target_folder.hh -- the local folder that a get writes, which changes only when
// all files have arrived.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/failure.hh"

namespace objctl {

// The files go into a hidden folder first. That lies in the target, which may be a mount point, or
// beside a target that does not exist yet. Several processes may write one target at once. No call
// writes through a symbolic link within the target.
class TargetFolder {
 public:
  static constexpr std::string_view kHiddenPrefix = ".objctl-partial-";
  // What becomes of the target's files that the stored folder lacks.
  enum class Others : uint8_t { kRefuse, kKeep, kDelete };

  TargetFolder(const std::string& path, Others others)
      : path_(std::filesystem::path(path + "/").parent_path()), others_(others) {}
  TargetFolder(const TargetFolder&) = delete;
  TargetFolder& operator=(const TargetFolder&) = delete;
  ~TargetFolder();

  // `names` are those of the stored folder, and check_paths() has accepted them.
  Outcome<void> begin(const std::set<std::string>& names, const std::string& prefix);

  // These take a path within the folder, and a stored mode.
  Outcome<Descriptor> create_file(const std::string& path, mode_t mode);
  Outcome<void> create_folder(const std::string& path, mode_t mode);
  void add_link(const std::string& path, std::string text) { links_[path] = std::move(text); }
  Outcome<void> leave_out(const std::string& path);

  Outcome<void> commit(bool sync);

 private:
  [[nodiscard]] Outcome<std::vector<std::filesystem::path>> find_others() const;
  [[nodiscard]] bool has_folder(const std::string& path) const;
  [[nodiscard]] Outcome<void> move(const std::string& path) const;
  [[nodiscard]] Outcome<void> move_files() const;

  const std::filesystem::path path_;
  const Others others_;
  std::set<std::string> paths_;  // that of an empty folder ends in a slash
  std::map<std::string, std::string> links_;
  std::filesystem::path hidden_;
  Descriptor lock_;  // on the hidden folder
  bool is_new_ = false;
};

}  // namespace objctl
