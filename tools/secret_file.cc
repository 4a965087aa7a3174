// SPDX-License-Identifier: Apache-2.0
#include "tools/secret_file.hh"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "base/object_id.hh"
#include "base/os/small_file.hh"
#include "base/os/unique_fd.hh"
#include "base/parse.hh"
#include "base/secrets.hh"
#include "base/shell_word.hh"
#include "tools/user_folders.hh"

namespace obj {
namespace {

constexpr const char* kMachineConfigFolder = "/etc/objd";

// Whose the file should be. A service has a user of its own, and root follows the advice.
std::string our_name() {
  const passwd* const user = ::getpwuid(::geteuid());
  return user != nullptr ? user->pw_name : std::to_string(::geteuid());
}

std::unexpected<std::string> not_ours_alone(const std::string& what, const std::string& path) {
  const std::string file = shell_word(path);
  return std::unexpected(what + "; chown " + our_name() + " " + file + " && chmod 600 " + file);
}

std::unexpected<std::string> cannot_be_read(const std::string& path) {
  const int problem = errno;
  const std::string what = "cannot be read: " + std::string(std::strerror(problem));
  if (problem != EACCES) return std::unexpected(what);
  // Taking the file from the service's user would break the service.
  struct stat about{};
  if (::stat(path.c_str(), &about) == 0 && about.st_uid != 0 && about.st_uid != ::geteuid()) {
    return std::unexpected(
        what + "; it belongs to user " + std::to_string(about.st_uid) +
        ": run the daemon as that user, or start one of your own with --config /dev/null");
  }
  return not_ours_alone(what, path);
}

// A line that makes the folder, too, and a file that only its owner reads.
std::unexpected<std::string> not_made_yet(const std::string& what, const std::string& path) {
  return std::unexpected(what +
                         "; make it on one node and copy it to the others: head -c 32 /dev/urandom "
                         "| base64 | install -D -m 600 -o " +
                         our_name() + " /dev/stdin " + shell_word(path));
}

// The daemons of all users look for objd.conf in the machine's folder, and do not start if they
// cannot enter it. Returns 0 or an errno.
int make_folder_of_secret(const std::filesystem::path& folder) {
  if (folder != kMachineConfigFolder) return make_private_folders(folder);
  if (::mkdir(folder.c_str(), 0755) != 0) return errno == EEXIST ? 0 : errno;
  if (::chmod(folder.c_str(), 0755) != 0) return errno;  // whatever the umask
  sync_folder(folder.parent_path());
  return 0;
}

// The file gets its name only when it is whole, and link() replaces no other, also over NFS.
// Returns 0 or an errno.
int make_secret(const std::filesystem::path& path) {
  if (const int problem = make_folder_of_secret(path.parent_path())) return problem;
  std::string draft = path.string() + ".XXXXXX";
  const UniqueFd file(::mkostemp(draft.data(), O_CLOEXEC));
  if (file.get() < 0) return errno;
  const std::string line = to_hex(random_object_id()) + to_hex(random_object_id()) + '\n';
  errno = ENOSPC;  // a short write sets none
  const bool is_made = ::write(file.get(), line.data(), line.size()) == std::ssize(line) &&
                       ::fsync(file.get()) == 0 && ::link(draft.c_str(), path.c_str()) == 0;
  const int problem = is_made || errno == EEXIST ? 0 : errno;
  ::unlink(draft.c_str());
  sync_folder(path.parent_path());
  return problem;
}

}  // namespace

std::expected<std::string, std::string> read_secret_file(const std::string& path) {
  struct stat about{};
  // The advice below would harm a device or a folder. A pipe may bring a secret from a program.
  if (::stat(path.c_str(), &about) == 0 && !S_ISREG(about.st_mode) && !S_ISFIFO(about.st_mode)) {
    return std::unexpected("is not a regular file; name the file with the secret");
  }
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return not_made_yet("does not exist", path);
  if (file.get() < 0 || ::fstat(file.get(), &about) != 0) return cannot_be_read(path);
  if ((about.st_mode & S_IROTH) != 0) return not_ours_alone("can be read by everybody", path);
  if ((about.st_mode & S_IWOTH) != 0) return not_ours_alone("can be changed by everybody", path);
  Result<std::string> content = read_small_file(file.get());
  if (!content && content.error().code == ErrorCode::kSystem) return cannot_be_read(path);
  if (!content) return std::unexpected("is larger than 1 MiB; a secret has at most 4096 bytes");
  std::string secret = secret_in(std::move(*content));
  if (trimmed(secret).empty() && S_ISFIFO(about.st_mode))
    return std::unexpected("is an empty pipe");
  if (trimmed(secret).empty()) return not_made_yet("is empty", path);
  if (secret.size() < kSecretBytesMin && S_ISFIFO(about.st_mode))
    return std::unexpected("is a pipe that gave less than 16 bytes; use a longer secret");
  if (secret.size() < kSecretBytesMin) return not_made_yet("is shorter than 16 bytes", path);
  if (secret.size() > kSecretBytesMax) return std::unexpected("is longer than 4096 bytes");
  return secret;
}

std::string default_secret_path() {
  std::string folder = folder_in_variable("XDG_CONFIG_HOME");
  if (folder.empty() && ::geteuid() == 0) return std::string(kMachineConfigFolder) + "/secret";
  if (folder.empty()) folder = home_folder() + "/.config";
  return std::filesystem::path(folder) / "objd/secret";
}

std::expected<std::string, std::string> read_or_make_secret(const std::string& path) {
  const std::string folder = std::filesystem::path(path).parent_path();
  if (std::string why = why_replaceable(folder, "XDG_CONFIG_HOME"); !why.empty()) {
    return std::unexpected(why);
  }
  if (const int problem = ::access(path.c_str(), F_OK) == 0 ? 0 : make_secret(path)) {
    return std::unexpected(
        "cannot be made: " + std::string(std::strerror(problem)) +
        "; name a secret_file, or set XDG_CONFIG_HOME to a folder in which this user can write "
        "files and hard links");
  }
  // Another user may have made the folder first.
  if (std::string why = why_replaceable(folder, "XDG_CONFIG_HOME"); !why.empty()) {
    return std::unexpected(why);
  }
  struct stat about{};
  if (::stat(path.c_str(), &about) == 0 && S_ISREG(about.st_mode) &&
      (about.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    return not_ours_alone("is open to other users", path);
  }
  return read_secret_file(path);
}

}  // namespace obj
