// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/target_folder.hh"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include <cerrno>
#include <ctime>

#include "tools/objctl/io/object_name.hh"
#include "tools/objctl/io/output_file.hh"

namespace objctl {
namespace {

namespace fs = std::filesystem;

// Makes and opens a folder below `root`. It follows no link, not even one that appears meanwhile.
Outcome<Descriptor> make_way(const fs::path& root, const fs::path& path, const std::string& label,
                             mode_t mode = ACCESSPERMS) {
  constexpr int kFolder = O_PATH | O_DIRECTORY | O_CLOEXEC;
  Descriptor folder(::open(root.c_str(), kFolder));
  for (auto step = path.begin(); folder.is_open() && step != path.end(); ++step) {
    if (::mkdirat(folder.get(), step->c_str(),
                  std::next(step) == path.end() ? mode : ACCESSPERMS) != 0 &&
        errno != EEXIST)
      return system_failure(errno, label);
    folder = Descriptor(::openat(folder.get(), step->c_str(), kFolder | O_NOFOLLOW));
  }
  if (!folder.is_open()) return system_failure(errno, label);
  return folder;
}

// Not open if another process has the lock.
Descriptor lock_folder(const fs::path& path) {
  Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  return folder.is_open() && ::flock(folder.get(), LOCK_EX | LOCK_NB) == 0 ? std::move(folder)
                                                                           : Descriptor();
}

// On a shared file system a lock may hold only on its own host, so `own` names the host. A folder
// that is new may not be locked yet.
void remove_left_overs(const fs::path& parent, const std::string& own) {
  constexpr time_t kNewSeconds = 2;
  std::error_code problem;
  for (fs::directory_iterator each(parent, problem); !problem && each != end(each);
       each.increment(problem)) {
    struct stat about = {};
    if (!each->path().filename().string().starts_with(own) ||
        ::lstat(each->path().c_str(), &about) != 0 ||
        about.st_mtime + kNewSeconds > std::time(nullptr)) {
      continue;
    }
    std::error_code ignored;
    if (const Descriptor lock = lock_folder(each->path()); lock.is_open())
      remove_all(each->path(), ignored);
  }
}

}  // namespace

TargetFolder::~TargetFolder() {
  std::error_code ignored;
  if (!hidden_.empty()) remove_all(hidden_, ignored);
}

Outcome<void> TargetFolder::begin(const std::set<std::string>& names, const std::string& prefix) {
  for (const std::string& name : names) paths_.insert(paths_.end(), name.substr(prefix.size()));
  paths_.erase("");
  std::error_code problem;
  is_new_ = !exists(path_, problem);
  if (!is_new_) OBJ_DO(find_others());
  utsname host = {};
  ::uname(&host);
  const std::string own =
      std::string(kHiddenPrefix) + id_text(object_named(host.nodename).id).substr(0, 8);
  const fs::path parent = is_new_ ? absolute(path_, problem).parent_path() : path_;
  remove_left_overs(parent, own);
  hidden_ = parent / (own + random_object().spelling);
  create_directories(hidden_, problem);
  if (problem) return system_failure(problem.value(), path_);
  lock_ = lock_folder(hidden_);
  return {};
}

bool TargetFolder::has_folder(const std::string& path) const {
  const auto next = paths_.lower_bound(path + "/");
  return next != paths_.end() && next->starts_with(path + "/");
}

// Returns what must be removed.
Outcome<std::vector<fs::path>> TargetFolder::find_others() const {
  std::vector<fs::path> others;
  std::error_code problem;
  for (fs::recursive_directory_iterator each(path_, problem); !problem && each != end(each);
       each.increment(problem)) {
    const std::string path = each->path().lexically_relative(path_);
    std::error_code gone;
    const bool is_folder = is_directory(each->symlink_status(gone));
    const bool is_stored = is_folder ? has_folder(path) : paths_.contains(path);
    if (is_stored) continue;
    const bool is_in_way = is_folder ? paths_.contains(path) : has_folder(path);
    const bool is_hidden = each->path().filename().string().starts_with(kHiddenPrefix);
    if (is_hidden || others_ != Others::kRefuse) each.disable_recursion_pending();
    if (is_hidden ||
        (!is_in_way && (others_ == Others::kKeep || (is_folder && others_ == Others::kRefuse))))
      continue;
    if (others_ != Others::kDelete) {
      const char* const kind = each->is_symlink(gone) ? "a symbolic link"
                               : is_folder            ? "a folder"
                                                      : "a file";
      return std::unexpected(
          Failure{OBJ_EEXISTS, each->path(),
                  is_in_way ? std::string("it is ") + kind +
                                  " that is in the way: pass --delete, or name another target"
                            : "the stored folder lacks this file: --delete removes such files, and "
                              "--merge keeps them"});
    }
    others.push_back(each->path());
  }
  if (problem) return system_failure(problem.value(), path_);
  return others;
}

// A rename needs leave to write the folder, and not the file. A file that its user has
// write-protected stays protected all the same.
Outcome<Descriptor> TargetFolder::create_file(const std::string& path, mode_t mode) {
  const fs::path target = path_ / path;
  struct stat old = {};
  const bool replaces = !is_new_ && ::lstat(target.c_str(), &old) == 0 && S_ISREG(old.st_mode);
  if (replaces && (mode & S_IWUSR) != 0 && ::access(target.c_str(), W_OK) != 0 && errno != ENOENT)
    return system_failure(errno, target);
  OBJ_TRY(const Descriptor folder, make_way(hidden_, fs::path(path).parent_path(), target));
  Descriptor file(::openat(folder.get(), target.filename().c_str(),
                           O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, mode & ACCESSPERMS));
  if (!file.is_open()) return system_failure(errno, target);
  if (replaces) take_after(old, file.get(), mode);
  return file;
}

Outcome<void> TargetFolder::create_folder(const std::string& path, mode_t mode) {
  OBJ_DO(make_way(hidden_, fs::path(path).parent_path(), path_ / path,
                  mode != 0 ? (mode & ACCESSPERMS) | S_IRWXU : ACCESSPERMS));
  return {};
}

Outcome<void> TargetFolder::leave_out(const std::string& path) {
  if (::unlink((hidden_ / path).c_str()) != 0 && errno != ENOENT)
    return system_failure(errno, path_ / path);
  return {};
}

Outcome<void> TargetFolder::move(const std::string& path) const {
  const fs::path target = path_ / path;
  OBJ_TRY(const Descriptor folder, make_way(path_, fs::path(path).parent_path(), target));
  if (path.ends_with('/') ||
      ::renameat(AT_FDCWD, (hidden_ / path).c_str(), folder.get(), target.filename().c_str()) == 0)
    return {};
  const int problem = errno;
  const bool is_left_out = problem == ENOENT && ::access((hidden_ / path).c_str(), F_OK) != 0;
  return is_left_out ? Outcome<void>() : system_failure(problem, target);
}

Outcome<void> TargetFolder::move_files() const {
  OBJ_TRY(const std::vector<fs::path> others, find_others());
  for (const fs::path& other : others) {
    std::error_code problem;
    remove_all(other, problem);
    if (problem && problem != std::errc::no_such_file_or_directory)
      return system_failure(problem.value(), other);
  }
  for (const bool takes_links : {false, true}) {
    for (const std::string& path : paths_) {
      if (links_.contains(path) == takes_links) OBJ_DO(move(path));
    }
  }
  return {};
}

// Another process may have made the target meanwhile, as the ranks of one host do.
Outcome<void> TargetFolder::commit(bool sync) {
  for (const auto& [path, text] : links_) {
    const fs::path target = path_ / path;
    OBJ_TRY(const Descriptor folder, make_way(hidden_, fs::path(path).parent_path(), target));
    if (::symlinkat(text.c_str(), folder.get(), target.filename().c_str()) != 0)
      return system_failure(errno, target);
  }
  const Descriptor disk(::open(hidden_.c_str(), O_RDONLY | O_CLOEXEC));
  if (sync && ::syncfs(disk.get()) != 0) return system_failure(errno, path_);
  if (!is_new_ || ::rename(hidden_.c_str(), path_.c_str()) != 0) {
    if (is_new_ && errno != ENOTEMPTY && errno != EEXIST) return system_failure(errno, path_);
    OBJ_DO(move_files());
  }
  if (sync && ::syncfs(disk.get()) != 0) return system_failure(errno, path_);
  return {};
}

}  // namespace objctl
