// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/local_folder.hh"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "base/files.hh"
#include "tools/objctl/io/target_folder.hh"

namespace objctl {
namespace {

// Adds what is at `path`, which is no link if `is_top`. `allowed` has the bits that its mode may
// keep. NOLINTNEXTLINE(misc-no-recursion): a name has at most 1024 bytes
Outcome<void> add_local(const std::string& path, const std::string& name, mode_t allowed,
                        bool is_top, LocalFolder& local) {
  const auto refuse = [&path](const char* cause) {
    return std::unexpected(Failure{OBJ_EINVAL, "put " + path, cause});
  };
  if (name.size() > OBJ_NAME_BYTES_MAX)
    return refuse("a name has at most 1024 bytes: shorten the path or --name");
  struct stat about = {};
  std::error_code problem;
  if ((is_top ? ::stat(path.c_str(), &about) : ::lstat(path.c_str(), &about)) != 0)
    return system_failure(errno, path);
  if (S_ISLNK(about.st_mode) && (::stat(path.c_str(), &about) != 0 || !S_ISREG(about.st_mode))) {
    local.entries[name] = {.mode = S_IFLNK | ACCESSPERMS,
                           .link = std::filesystem::read_symlink(path, problem)};
    local.file_count++;
  } else if (S_ISREG(about.st_mode)) {
    local.entries[name] = {about.st_mode & allowed, FileStamp::of(about)};
    local.size_bytes += static_cast<uint64_t>(about.st_size);
    local.file_count++;
  } else if (S_ISDIR(about.st_mode)) {
    if ((about.st_mode & S_IXGRP) == 0) allowed &= ~mode_t{S_IRWXG};
    if ((about.st_mode & S_IXOTH) == 0) allowed &= ~mode_t{S_IRWXO};
    const size_t before = local.entries.size();
    for (std::filesystem::directory_iterator each(path, problem); !problem && each != end(each);
         each.increment(problem)) {
      const std::string own = each->path().filename();
      if (!own.starts_with(TargetFolder::kHiddenPrefix))
        OBJ_DO(add_local(each->path(), (name + "/").append(own), allowed, false, local));
    }
    if (local.entries.size() == before && !obj::is_mark(name + "/"))
      local.entries[name + "/"] = {about.st_mode & allowed};
  } else {
    return refuse("it is a pipe, a socket or a device: move it out of the folder");
  }
  if (problem) return system_failure(problem.value(), path);
  return {};
}

}  // namespace

Outcome<LocalFolder> LocalFolder::scan(const std::string& path, const std::string& prefix) {
  LocalFolder local;
  OBJ_DO(add_local(path + "/", prefix.substr(0, prefix.size() - 1), S_IFMT | ACCESSPERMS, true,
                   local));
  return local;
}

}  // namespace objctl
