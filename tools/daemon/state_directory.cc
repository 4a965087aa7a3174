// SPDX-License-Identifier: Apache-2.0
#include "tools/daemon/state_directory.hh"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "base/log.hh"
#include "base/object_id.hh"
#include "base/shell_word.hh"
#include "tools/user_folders.hh"

namespace obj {
namespace {

namespace fs = std::filesystem;

constexpr const char* kDisposableFile = "disposable";

// As much of `text` as a person needs to recognise a folder.
std::string plain_name(std::string text) {
  constexpr size_t kNameBytesMax = 64;
  text.resize(std::min(text.size(), kNameBytesMax));
  const auto is_odd = [](unsigned char each) { return std::isalnum(each) == 0 && each != '.'; };
  std::ranges::replace_if(text, is_odd, '-');
  return text;
}

// systemd names the unit's folders with colons between them.
std::string service_state_directory() {
  const std::string folders = folder_in_variable("STATE_DIRECTORY");
  return folders.substr(0, folders.find(':'));
}

void remove_if_abandoned(const fs::path& folder) {
  // Far longer than a directory waits for an absent node by default.
  const auto limit = fs::file_time_type::clock::now() - std::chrono::days(30);
  std::error_code ignored;  // the time of a missing file is the least
  for (const char* const name : {kDisposableFile, "objd.journal"}) {
    if (fs::last_write_time(folder / name, ignored) > limit) return;
  }
  const UniqueFd mark(::open((folder / kDisposableFile).c_str(), O_RDWR | O_CLOEXEC));
  if (mark.get() < 0 || ::flock(mark.get(), LOCK_EX | LOCK_NB) != 0) return;
  fs::remove_all(folder, ignored);
  log::info("unused_state_removed", {{"directory", folder.string()}});
}

}  // namespace

std::string default_state_folder(const std::string& name, const std::string& whole) {
  std::string top = folder_in_variable("XDG_STATE_HOME");
  if (top.empty()) top = home_folder() + "/.local/state";
  utsname host{};
  ::uname(&host);
  const std::string hash = to_hex(object_id_from_name(whole)).substr(0, 12);
  return fs::path(top) / "objd" / plain_name(host.nodename) / (plain_name(name) + '-' + hash);
}

Setting state_directory_setting(
    const std::string& help, const std::function<std::string()>& own_folder,
    const std::function<void(const std::string& folder, bool is_default)>& take) {
  const std::string service = service_state_directory();
  return {.key = "state_directory",
          .help = help + "; empty: $STATE_DIRECTORY, or a folder in ~/.local/state/objd",
          .default_value = "",
          .apply = [=](const std::string& value) -> Problem {
            if (!value.empty() && !value.starts_with('/')) return "must be an absolute path";
            take(value, value == own_folder());
            return {};
          },
          .default_origin = service.empty() ? "default" : "environment STATE_DIRECTORY",
          .fitted_default = [=] { return service.empty() ? own_folder() : service; }};
}

std::expected<UniqueFd, std::string> open_state_directory(const std::string& folder,
                                                          bool must_last) {
  std::error_code error;
  const bool is_new = !fs::exists(folder, error);
  int problem = make_private_folders(folder);
  if (problem == 0 && ::access(folder.c_str(), W_OK) != 0) problem = errno;
  if (problem != 0) {
    return std::unexpected(
        "the state cannot be kept in " + shell_word(folder) + ": " + std::strerror(problem) +
        "; set state_directory to a lasting folder in which this user can write");
  }
  if (const std::string why = why_replaceable(folder, "state_directory"); !why.empty()) {
    return std::unexpected("the state in " + shell_word(folder) + ' ' + why);
  }
  const fs::path mark_path = fs::path(folder) / kDisposableFile;
  if (must_last && ::unlink(mark_path.c_str()) == 0) sync_folder(folder);
  const int create = is_new && !must_last ? O_CREAT : 0;
  UniqueFd mark(::open(mark_path.c_str(), O_RDWR | O_CLOEXEC | create, 0600));
  if (mark.get() >= 0) {
    ::futimens(mark.get(), nullptr);
    ::flock(mark.get(), LOCK_SH | LOCK_NB);
  }
  for (fs::directory_iterator each(fs::path(folder).parent_path(), error), end; each != end;
       each.increment(error)) {
    remove_if_abandoned(each->path());
  }
  return mark;
}

}  // namespace obj
