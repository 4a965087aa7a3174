// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/output_file.hh"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <cerrno>
#include <charconv>
#include <cstdio>
#include <filesystem>

namespace objctl {
namespace {

constexpr int kNameAttemptsMax = 100;
constexpr size_t kStemBytesMax = 200;  // leaves room for a suffix within NAME_MAX

std::string folder_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

// The descriptor of ours that `path` names, as /proc/self/fd/3 does; else -1.
int own_descriptor(const std::string& path) {
  std::error_code problem;
  const std::filesystem::path folder = std::filesystem::canonical(folder_of(path), problem);
  if (problem || folder != fmt::format("/proc/{}/fd", ::getpid())) return -1;
  const std::string name = std::filesystem::path(path).filename();
  int fd = -1;
  const char* const end = name.data() + name.size();
  return std::from_chars(name.data(), end, fd).ptr == end ? fd : -1;
}

struct Destination {
  std::string path;
  int descriptor = -1;  // of ours; the path is then a name for it
};

// What `path` leads to by symbolic links, whether or not anything is there yet. /dev/stdout leads
// to a descriptor: to follow that one too would be to replace the file that a shell appends to.
Destination resolved(std::string path) {
  constexpr int kLinksMax = 40;  // as the kernel has it
  std::error_code problem;
  for (int links = 0; links < kLinksMax; links++) {
    if (const int fd = own_descriptor(path); fd >= 0) return {path, fd};
    const std::filesystem::path target = std::filesystem::read_symlink(path, problem);
    if (problem) break;
    path = target.is_absolute() ? target : std::filesystem::path(folder_of(path)) / target;
  }
  return {path};
}

// A name beside `target` that nothing has, by all likelihood.
std::string name_beside(const std::string& target, int attempt) {
  const size_t start = target.rfind('/') == std::string::npos ? 0 : target.rfind('/') + 1;
  return fmt::format("{}.{}.objctl-{}-{}", target.substr(0, start),
                     target.substr(start, kStemBytesMax), ::getpid(), attempt);
}

bool has_no_nameless_files(int system_errno) {
  return system_errno == EOPNOTSUPP || system_errno == EISDIR || system_errno == EINVAL;
}

}  // namespace

// Nothing must run with the rights of an owner that it did not have.
void take_after(const struct stat& old, int fd, mode_t mode) {
  constexpr auto kSameOwner = static_cast<uid_t>(-1);
  struct stat now = {};
  const bool has_group =
      ::fchown(fd, old.st_uid, old.st_gid) == 0 || ::fchown(fd, kSameOwner, old.st_gid) == 0;
  if (::fstat(fd, &now) != 0) return;
  mode_t taken = (old.st_mode & ACCESSPERMS) | (((old.st_mode & 0444) >> 2) & mode);
  if ((mode & S_IRGRP) == 0) taken &= ~mode_t{S_IRWXG};
  if ((mode & S_IROTH) == 0) taken &= ~mode_t{S_IRWXO};
  if (now.st_uid == old.st_uid) taken |= old.st_mode & S_ISUID;
  if (has_group) taken |= old.st_mode & (S_ISGID | S_ISVTX);
  ::fchmod(fd, taken);
}

OutputFile::OutputFile(OutputFile&& other) noexcept
    : file_(std::move(other.file_)),
      label_(std::move(other.label_)),
      target_(std::move(other.target_)),
      temporary_(std::exchange(other.temporary_, {})) {}

OutputFile::~OutputFile() {
  if (!temporary_.empty()) ::unlink(temporary_.c_str());
}

Outcome<OutputFile> OutputFile::open(const std::string& path, mode_t mode) {
  if (path == "-") return OutputFile(Descriptor(STDOUT_FILENO), "standard output");
  struct stat about = {};
  const bool is_there = ::stat(path.c_str(), &about) == 0;
  const Destination destination = resolved(path);
  const int own = destination.descriptor;
  if (own >= 0 && own <= STDERR_FILENO) return OutputFile(Descriptor(own), path);
  if (own < 0 && (!is_there || S_ISREG(about.st_mode)))
    return replace(destination.path, path,
                   S_ISREG(mode) ? (mode & ACCESSPERMS) | S_IWUSR : DEFFILEMODE);
  Descriptor direct(own < 0 ? ::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOCTTY)
                            : ::fcntl(own, F_DUPFD_CLOEXEC, 0));
  if (!direct.is_open()) return system_failure(errno, path);
  return OutputFile(std::move(direct), path);
}

Outcome<OutputFile> OutputFile::replace(const std::string& path, const std::string& label,
                                        mode_t mode) {
  // The rename below needs leave to write the folder, not the file; a file that is write-protected
  // stays protected all the same.
  if (::access(path.c_str(), W_OK) != 0 && errno != ENOENT) return system_failure(errno, label);
  constexpr int kNameless = O_TMPFILE | O_WRONLY | O_CLOEXEC;
  Descriptor nameless(::open(folder_of(path).c_str(), kNameless, mode));
  if (!nameless.is_open() && !has_no_nameless_files(errno)) return system_failure(errno, label);
  OutputFile output(std::move(nameless), label);
  output.target_ = path;
  if (!output.file_.is_open()) OBJ_DO(output.open_named(mode));
  struct stat old = {};
  if (::lstat(path.c_str(), &old) == 0 && S_ISREG(old.st_mode)) take_after(old, output.fd(), mode);
  return output;
}

Outcome<void> OutputFile::open_named(mode_t mode) {
  constexpr int kNew = O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC;
  for (int i = 0; i < kNameAttemptsMax; i++) {
    const std::string name = name_beside(target_, i);
    file_ = Descriptor(::open(name.c_str(), kNew, mode));
    if (file_.is_open()) {
      temporary_ = name;
      return {};
    }
    if (errno != EEXIST) break;
  }
  return system_failure(errno, label_);
}

Outcome<void> OutputFile::commit(bool sync) {
  // Pipes and devices have nothing to sync and say EINVAL.
  if (sync && ::fsync(file_.get()) != 0 && errno != EINVAL) return system_failure(errno, label_);
  if (!target_.empty() && temporary_.empty()) OBJ_DO(give_name());
  OBJ_DO(file_.close(label_));  // before the old file is gone
  if (target_.empty()) return {};
  if (::rename(temporary_.c_str(), target_.c_str()) != 0) return system_failure(errno, label_);
  temporary_.clear();
  if (sync) return sync_folder();
  return {};
}

Outcome<void> OutputFile::give_name() {
  const std::string nameless = fmt::format("/proc/self/fd/{}", file_.get());
  for (int i = 0; i < kNameAttemptsMax; i++) {
    const std::string name = name_beside(target_, i);
    if (::linkat(AT_FDCWD, nameless.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0) {
      temporary_ = name;
      return {};
    }
    if (errno != EEXIST) break;
  }
  return system_failure(errno, label_);
}

Outcome<void> OutputFile::sync_folder() const {
  Descriptor folder(::open(folder_of(target_).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder.is_open() || ::fsync(folder.get()) != 0) return system_failure(errno, label_);
  return {};
}

}  // namespace objctl
