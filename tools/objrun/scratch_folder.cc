// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/scratch_folder.hh"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>

#include "tools/objrun/launch.hh"

namespace objrun {
namespace {

// A socket's path has 107 bytes, of which the folder and "/objd.sock" take up to 45.
constexpr size_t kSocketParentBytesMax = 60;

std::string scratch_prefix(const std::string& host) {
  return "objrun-" + std::to_string(::geteuid()) + "-" + digest(host).substr(0, 8) + "-";
}

obj::UniqueFd open_folder(const std::string& path) {
  return obj::UniqueFd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

}  // namespace

Outcome<ScratchFolder> ScratchFolder::create(const std::string& parent, const std::string& host) {
  std::error_code error;
  std::filesystem::create_directories(parent, error);
  const std::filesystem::path base = error ? "" : std::filesystem::absolute(parent, error);
  if (error) return system_failure("cannot create " + parent, error.value());
  remove_abandoned(base, host);
  while (true) {
    std::string path = base / (scratch_prefix(host) + "XXXXXX");
    if (::mkdtemp(path.data()) == nullptr) return system_failure("cannot write in " + parent);
    // Another job may take the folder for abandoned until it is locked. Where the file system has
    // no locks, that job's flock() fails too.
    obj::UniqueFd lock = open_folder(path);
    if (lock.get() < 0 && errno == ENOENT) continue;
    if (lock.get() < 0) return system_failure("cannot open " + path);
    ::flock(lock.get(), LOCK_EX);
    if (::access(path.c_str(), F_OK) == 0) return ScratchFolder(path, std::move(lock));
  }
}

Outcome<ScratchFolder> ScratchFolder::create_for_socket(const std::string& host) {
  const char* const variable = std::getenv("TMPDIR");
  const std::string chosen = variable != nullptr ? variable : "";
  if (chosen.starts_with('/') && chosen.size() <= kSocketParentBytesMax) {
    if (auto folder = create(chosen, host)) return folder;
  }
  if (auto folder = create("/tmp", host)) return folder;
  if (auto folder = create("/dev/shm", host)) return folder;
  return std::unexpected("cannot write in /tmp or /dev/shm; set TMPDIR to a short, local folder");
}

void ScratchFolder::remove_abandoned(const std::string& parent, const std::string& host) {
  const std::string prefix = scratch_prefix(host);
  std::error_code error;
  for (std::filesystem::directory_iterator entry(parent, error), end; !error && entry != end;
       entry.increment(error)) {
    if (!entry->path().filename().string().starts_with(prefix)) continue;
    const obj::UniqueFd lock = open_folder(entry->path());
    struct stat about{};
    if (lock.get() >= 0 && ::fstat(lock.get(), &about) == 0 && about.st_uid == ::geteuid() &&
        ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) {
      std::error_code ignored;
      std::filesystem::remove_all(entry->path(), ignored);
    }
  }
}

void ScratchFolder::remove() {
  std::error_code ignored;
  if (lock_.get() >= 0) std::filesystem::remove_all(path_, ignored);
  lock_ = obj::UniqueFd(-1);
}

}  // namespace objrun
