// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/process.hh"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "base/os/unique_fd.hh"
#include "tools/child_process.hh"

namespace objrun {
namespace {

// Fields of /proc/PID/stat, counted from the one after the process's name.
constexpr size_t kStateField = 0;
constexpr size_t kParentField = 1;
constexpr size_t kStartTimeField = 19;

std::vector<std::string> split_at(const std::string& text, char separator) {
  std::vector<std::string> parts;
  std::istringstream stream(text);
  for (std::string part; std::getline(stream, part, separator);) parts.push_back(part);
  return parts;
}

std::string proc_file(pid_t pid, const char* name) {
  return read_file("/proc/" + std::to_string(pid) + "/" + name);
}

std::string link_target(const char* path) {
  std::error_code ignored;
  return std::filesystem::read_symlink(path, ignored);
}

// Empty if the process is gone or hidden.
std::vector<std::string> stat_fields(pid_t pid) {
  const std::string text = proc_file(pid, "stat");
  const size_t name_end = text.rfind(") ");
  if (name_end == text.npos) return {};
  auto fields = split_at(text.substr(name_end + 2), ' ');
  if (fields.size() <= kStartTimeField) fields.clear();
  return fields;
}

int number_in(const std::string& text) {
  return static_cast<int>(std::strtol(text.c_str(), nullptr, 10));
}

Environment environment_of(pid_t pid) {
  Environment environment;
  for (const std::string& entry : split_at(proc_file(pid, "environ"), 0)) {
    const size_t equals = entry.find('=');
    if (equals != entry.npos)
      environment.emplace(entry.substr(0, equals), entry.substr(equals + 1));
  }
  return environment;
}

}  // namespace

LauncherProcess LauncherProcess::find(const Environment& marks) {
  LauncherProcess launcher;
  for (pid_t pid = marks.empty() ? 0 : ::getppid(); pid > 0;) {
    // torchrun is often the first process of its container.
    if (pid == 1 && !marks.contains("TORCHELASTIC_RUN_ID")) break;
    if (pid == 1 && !link_target("/proc/1/exe").contains("python")) break;
    const auto fields = stat_fields(pid);
    if (fields.empty() || !std::ranges::includes(environment_of(pid), marks)) {
      launcher.pid_ = pid;
      if (!fields.empty()) launcher.start_time_ = fields[kStartTimeField];
      break;
    }
    pid = number_in(fields[kParentField]);
  }
  return launcher;
}

Environment LauncherProcess::environment_below(pid_t pid) const {
  for (pid_t each = ::getpid(); each > 0 && each != pid_;) {
    if (each == pid) return environment_of(pid);
    const auto fields = stat_fields(each);
    each = fields.empty() ? 0 : number_in(fields[kParentField]);
  }
  return {};
}

std::string LauncherProcess::identity() const {
  return std::to_string(pid_) + "," + start_time_ + "," + link_target("/proc/self/ns/pid");
}

LauncherProcess LauncherProcess::with_identity(const std::string& identity) {
  const auto parts = split_at(identity, ',');
  if (parts.size() < 2) return {};
  LauncherProcess launcher;
  launcher.pid_ = number_in(parts[0]);
  launcher.start_time_ = parts[1];
  return launcher.identity() == identity ? launcher : LauncherProcess();
}

bool LauncherProcess::has_ended() const {
  if (pid_ == 0) return false;
  const auto fields = stat_fields(pid_);
  if (fields.empty()) return ::kill(pid_, 0) != 0 && errno == ESRCH;  // hidepid hides slurmstepd
  return fields[kStateField] == "Z" || fields[kStartTimeField] != start_time_;
}

std::vector<std::string> LauncherProcess::command() const {
  return split_at(proc_file(pid_, "cmdline"), 0);
}

Environment LauncherProcess::environment() const { return environment_of(pid_); }

Environment current_environment() {
  Environment environment;
  for (char** entry = environ; *entry != nullptr; entry++) {
    const std::string text = *entry;
    const size_t equals = text.find('=');
    if (equals != text.npos) environment.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return environment;
}

std::string read_file(const std::string& path) {
  const obj::UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  char piece[4096];
  for (ssize_t size = 0; (size = ::read(file.get(), piece, sizeof piece)) > 0;) {
    text.append(piece, static_cast<size_t>(size));
  }
  return text;
}

void close_other_descriptors(const std::vector<int>& kept) {
  // close_range() is younger than the kernels of many clusters.
  std::vector<int> open;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored)) {
    open.push_back(number_in(entry.path().filename()));
  }
  for (const int fd : open) {
    if (fd > STDERR_FILENO && std::ranges::count(kept, fd) == 0) ::close(fd);
  }
}

void redirect_to_null(int fd) {
  const obj::UniqueFd null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  if (null.get() >= 0) ::dup2(null.get(), fd);
}

void set_process_title(const std::string& title) {
  ::prctl(PR_SET_NAME, title.c_str());
  // The arguments lie in one block, which begins with the program's name.
  const size_t size = read_file("/proc/self/cmdline").size();
  if (size == 0) return;
  std::memset(program_invocation_name, 0, size);
  title.copy(program_invocation_name, size - 1);
}

void execute(const std::vector<std::string>& command) {
  ::execvp(command.front().c_str(), objtool::argv_of(command).data());
  const int cause = errno;
  const std::string& program = command.front();
  // mpirun itself looks for a program in the working directory, so its users leave out the "./".
  const bool is_here =
      cause == ENOENT && !program.contains('/') && ::access(program.c_str(), X_OK) == 0;
  complain("cannot run '" + program + "': " + std::strerror(cause) +
           (is_here ? "; write ./" + program : ""));
  ::_exit(cause == ENOENT ? kExitNotFound : kExitNotExecutable);
}

void complain(const std::string& text) {
  const std::string line = "objrun: " + text + "\n";
  if (::write(STDERR_FILENO, line.data(), line.size()) < 0)
    return;  // there is no other place to report it
}

}  // namespace objrun
