// SPDX-License-Identifier: Apache-2.0
#include "node/restart/way_back.hh"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <iomanip>
#include <sstream>
#include <utility>

#include "base/log.hh"
#include "base/os/unique_fd.hh"

namespace obj {
namespace {

// Releases read each other's value, so it grows only at its end.
constexpr const char* kWayBackVariable = "OBJD_WAY_BACK";

std::string path_of_descriptor(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

bool is_still_open(const manifest::File& file) {
  struct stat status{};
  return ::fstat(file.fd, &status) == 0 && status.st_ino == file.inode;
}

// Defaults are left out, so that they stay defaults.
UniqueFd file_of_settings(std::span<const ShownSetting> shown) {
  std::string text;
  for (const ShownSetting& each : shown) {
    if (each.origin == "default" || each.origin.starts_with("environment ")) continue;
    text += each.key + " = \"" + each.value + "\"\n";
  }
  UniqueFd file(::memfd_create("objd-settings", MFD_CLOEXEC));
  const bool is_whole = std::cmp_equal(::write(file.get(), text.data(), text.size()), text.size());
  return is_whole ? std::move(file) : UniqueFd(-1);
}

}  // namespace

WayBack WayBack::leave(Bequest& bequest, const std::string& installed,
                       const std::vector<std::string>& arguments,
                       std::span<const ShownSetting> shown) {
  return {.program = bequest.leave(UniqueFd(::open("/proc/self/exe", O_PATH | O_CLOEXEC))),
          .settings = bequest.leave(file_of_settings(shown)),
          .installed = installed,
          .arguments = arguments};
}

// A release that does not know the variable passes it on, after it has closed the descriptors.
std::optional<WayBack> WayBack::receive() {
  const char* const value = std::getenv(kWayBackVariable);
  if (value == nullptr) return std::nullopt;
  std::istringstream words(value);
  ::unsetenv(kWayBackVariable);
  WayBack way;
  words >> way.program.fd >> way.program.inode >> way.settings.fd >> way.settings.inode >>
      std::quoted(way.installed) >> std::quoted(way.failure);
  size_t count = 0;
  words >> count;
  while (words && way.arguments.size() < count) words >> std::quoted(way.arguments.emplace_back());
  if (!words || !is_still_open(way.program) || !is_still_open(way.settings)) return std::nullopt;
  return way;
}

std::string WayBack::variable() const {
  std::ostringstream words;
  words << kWayBackVariable << '=' << program.fd << ' ' << program.inode << ' ' << settings.fd
        << ' ' << settings.inode << ' ' << std::quoted(installed) << ' ' << std::quoted(failure)
        << ' ' << arguments.size();
  for (const std::string& argument : arguments) words << ' ' << std::quoted(argument);
  return words.str();
}

std::string WayBack::settings_path() const { return path_of_descriptor(settings.fd); }

void WayBack::follow(const std::string& handover, const std::string& why) const {
  log::error("successor_failed",
             {{"reason", why}, {"note", "the old program goes on with its old settings"}});
  WayBack taken = *this;
  taken.failure = why.empty() ? "it did not say why" : why;
  const int error =
      exec_program(path_of_descriptor(program.fd), arguments, {handover, taken.variable()});
  log::error("exec_failed", {{"error", Error{ErrorCode::kSystem, error, "execve"}}});
}

// Other threads still run, so the environment is copied, not changed.
int exec_program(const std::string& path, std::vector<std::string> arguments,
                 std::vector<std::string> variables) {
  for (char* const* each = environ; *each != nullptr; each++) variables.emplace_back(*each);
  const std::vector<char*> argv = c_array_of(arguments);
  const std::vector<char*> envp = c_array_of(variables);
  ::execve(path.c_str(), argv.data(), envp.data());
  return errno;
}

std::vector<char*> c_array_of(std::vector<std::string>& words) {
  std::vector<char*> array;
  array.reserve(words.size() + 1);
  for (std::string& word : words) array.push_back(word.data());
  array.push_back(nullptr);
  return array;
}

}  // namespace obj
