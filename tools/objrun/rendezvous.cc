// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/rendezvous.hh"

#include <fcntl.h>
#include <sys/stat.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "base/os/small_file.hh"

namespace objrun {
namespace {

// Far more than the clocks of a host and a file server differ.
constexpr std::chrono::hours kEntryLifetime{25};
constexpr const char* kFolderHint = "; name a folder that all hosts share with --rendezvous";

std::string chosen_base(const std::string& option) {
  const char* const variable = std::getenv("OBJRUN_RENDEZVOUS");
  return option.empty() && variable != nullptr ? variable : option;
}

std::string default_base() {
  // Not $XDG_CACHE_HOME, which clusters often point at a local disk.
  const char* const home = std::getenv("HOME");
  return home != nullptr && *home != '\0' ? std::string(home) + "/.cache" : "";
}

}  // namespace

Outcome<Rendezvous> Rendezvous::open(const std::string& base) {
  std::string parent = chosen_base(base);
  if (parent.empty()) parent = default_base();
  if (parent.empty()) return std::unexpected(std::string("HOME is not set") + kFolderHint);
  const std::string path = parent + "/objrun-" + std::to_string(::geteuid());
  std::error_code error;
  std::filesystem::create_directories(parent, error);
  if (error) {
    return std::unexpected(system_failure("cannot create " + parent, error.value()).error() +
                           kFolderHint);
  }
  struct stat about{};
  if ((::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) || ::lstat(path.c_str(), &about) != 0) {
    return std::unexpected(system_failure("cannot create " + path).error() + kFolderHint);
  }
  if (!S_ISDIR(about.st_mode) || about.st_uid != ::geteuid() || (about.st_mode & 077) != 0) {
    return std::unexpected(path +
                           " is for the job's secret, so it must be your own folder with mode "
                           "700; change or remove it, or use --rendezvous");
  }
  return Rendezvous(path);
}

bool Rendezvous::is_available(const std::string& base) {
  if (!chosen_base(base).empty()) return true;
  const auto folder = open(base);
  return folder && ::access(folder->path().c_str(), W_OK) == 0;
}

Outcome<bool> Rendezvous::claim(const std::string& entry, const Invitation& invitation) const {
  const std::string path = path_of(entry);
  const obj::UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file.get() < 0 && errno == EEXIST) return false;
  if (file.get() < 0) {
    return std::unexpected(system_failure("cannot write in " + path_).error() + kFolderHint);
  }
  const std::string text = invitation.coordinator.address + " " + invitation.coordinator.port +
                           " " + invitation.token + " " + invitation.secret + " " +
                           invitation.host + "\n";
  // NFS reports a full quota only when the data is flushed.
  errno = ENOSPC;
  if (::write(file.get(), text.data(), text.size()) != std::ssize(text) ||
      ::close(::dup(file.get())) != 0) {
    const std::string problem = system_failure("cannot write in " + path_).error();
    remove(entry);
    return std::unexpected(problem + kFolderHint);
  }
  return true;
}

std::optional<Invitation> Rendezvous::read(const std::string& entry) const {
  // Opening the folder makes an NFS client forget that the entry was missing.
  const obj::UniqueFd folder(::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (folder.get() < 0) return std::nullopt;
  const obj::UniqueFd file(::openat(folder.get(), entry.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return std::nullopt;
  // Whoever may write in the base can put a folder of their own in the place of ours.
  struct stat about{};
  if (::fstat(file.get(), &about) != 0 || about.st_uid != ::geteuid()) return std::nullopt;
  const std::string text = obj::read_small_file(file.get()).value_or("");
  if (!text.ends_with('\n')) return std::nullopt;
  Invitation invitation;
  std::istringstream(text) >> invitation.coordinator.address >> invitation.coordinator.port >>
      invitation.token >> invitation.secret >> invitation.host;
  return invitation;
}

void Rendezvous::rename(const std::string& entry, const std::string& new_name) const {
  std::error_code ignored;
  std::filesystem::rename(path_of(entry), path_of(new_name), ignored);
}

void Rendezvous::remove(const std::string& entry) const { ::unlink(path_of(entry).c_str()); }

void Rendezvous::refresh(const std::string& entry) const {
  ::utimensat(AT_FDCWD, path_of(entry).c_str(), nullptr, 0);
}

void Rendezvous::remove_expired() const {
  const auto oldest = std::filesystem::file_time_type::clock::now() - kEntryLifetime;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path_, error), end; !error && entry != end;
       entry.increment(error)) {
    std::error_code unreadable;
    if (entry->last_write_time(unreadable) < oldest && !unreadable)
      remove(entry->path().filename());
  }
}

}  // namespace objrun
