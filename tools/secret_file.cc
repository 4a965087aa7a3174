// SPDX-License-Identifier: Apache-2.0
#include "tools/secret_file.hh"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/os/small_file.hh"
#include "base/os/unique_fd.hh"
#include "base/parse.hh"
#include "base/secrets.hh"

namespace obj {
namespace {

// Whose the file should be. A service has a user of its own, and root follows the advice.
std::string our_name() {
  const passwd* const user = ::getpwuid(::geteuid());
  return user != nullptr ? user->pw_name : std::to_string(::geteuid());
}

std::unexpected<std::string> not_ours_alone(const std::string& what, const std::string& path) {
  return std::unexpected(what + "; chown " + our_name() + " " + path + " && chmod 600 " + path);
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
                         our_name() + " /dev/stdin " + path);
}

}  // namespace

std::expected<std::string, std::string> read_secret_file(const std::string& path) {
  struct stat about{};
  // The advice below would harm a device or a folder. A pipe may bring a secret from a program.
  if (::stat(path.c_str(), &about) == 0 && !S_ISREG(about.st_mode) && !S_ISFIFO(about.st_mode)) {
    return std::unexpected(
        "is not a regular file; name the file with the secret, or give an empty value for no "
        "secret");
  }
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return not_made_yet("does not exist", path);
  if (file.get() < 0 || ::fstat(file.get(), &about) != 0) return cannot_be_read(path);
  if ((about.st_mode & S_IROTH) != 0) return not_ours_alone("can be read by everybody", path);
  Result<std::string> content = read_small_file(file.get());
  if (!content && content.error().code == ErrorCode::kSystem) return cannot_be_read(path);
  if (!content) return std::unexpected("is larger than 1 MiB; a secret has at most 4096 bytes");
  std::string secret = secret_in(std::move(*content));
  if (trimmed(secret).empty() && S_ISFIFO(about.st_mode))
    return std::unexpected("is an empty pipe");
  if (trimmed(secret).empty()) return not_made_yet("is empty", path);
  if (secret.size() > kSecretBytesMax) return std::unexpected("is longer than 4096 bytes");
  return secret;
}

}  // namespace obj
