// SPDX-License-Identifier: Apache-2.0
#include "tools/child_process.hh"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <utility>

#include "base/clock.hh"
#include "base/os/kernel.hh"

namespace objtool {
namespace {

constexpr int kCannotExecute = 127;

int become(const ChildProcess::Program& program) {
  if (program.input >= 0) ::dup2(program.input, STDIN_FILENO);
  if (program.output >= 0) ::dup2(program.output, STDOUT_FILENO);
  if (program.error >= 0) ::dup2(program.error, STDERR_FILENO);
  for (const std::string& entry : program.environment) {
    const size_t equals = entry.find('=');
    ::setenv(entry.substr(0, equals).c_str(), entry.substr(equals + 1).c_str(), 1);
  }
  std::vector<std::string> command = program.arguments;
  command.insert(command.begin(), program.path);
  ::execv(program.path.c_str(), argv_of(command).data());
  return kCannotExecute;
}

}  // namespace

pid_t fork_tied() {
  const pid_t parent = ::getpid();
  const pid_t pid = ::fork();
  if (pid != 0) return pid;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent) ::_exit(1);  // the parent ended before the call above
  return 0;
}

std::vector<char*> argv_of(const std::vector<std::string>& words) {
  std::vector<char*> argv;
  for (const std::string& word : words) argv.push_back(const_cast<char*>(word.c_str()));
  argv.push_back(nullptr);
  return argv;
}

std::string own_binary() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored).string();
}

std::optional<std::string> find_own_program(const std::string& name) {
  const std::filesystem::path here = std::filesystem::path(own_binary()).parent_path();
  std::vector<std::filesystem::path> folders{here, here / ".." / name};
  const char* const search = std::getenv("PATH");
  std::istringstream list(search != nullptr ? search : "");
  for (std::string folder; std::getline(list, folder, ':');) {
    if (!folder.empty()) folders.emplace_back(folder);
  }
  std::error_code ignored;
  for (const auto& folder : folders) {
    const auto path = (folder / name).lexically_normal();
    if (std::filesystem::is_regular_file(path, ignored) && ::access(path.c_str(), X_OK) == 0) {
      return path.string();
    }
  }
  return std::nullopt;
}

Outcome<ChildProcess> ChildProcess::fork(const std::function<int()>& body, const char* what) {
  const pid_t pid = fork_tied();
  if (pid < 0) return system_failure(what);
  if (pid == 0) ::_exit(body());  // neither flushes the parent's buffers nor runs its destructors
  obj::UniqueFd pidfd = obj::open_process(pid);
  return ChildProcess(pid, std::move(pidfd));
}

Outcome<ChildProcess> ChildProcess::execute(const Program& program) {
  return fork([&program] { return become(program); });
}

ChildProcess::ChildProcess(ChildProcess&& other) noexcept
    : pid_(std::exchange(other.pid_, 0)),
      pidfd_(std::move(other.pidfd_)),
      wait_status_(other.wait_status_) {}

ChildProcess::~ChildProcess() {
  if (pid_ == 0 || wait_status_) return;
  ::kill(pid_, SIGKILL);
  ::waitpid(pid_, nullptr, 0);
}

bool ChildProcess::wait(int timeout_ms) {
  if (wait_status_) return true;
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), timeout_ms);
  // Before Linux 5.3 there is no descriptor to wait for.
  const uint64_t pause_ns = pidfd_.get() >= 0 ? 1'000'000'000 : 1'000'000;
  int status = 0;
  while (::waitpid(pid_, &status, WNOHANG) != pid_) {
    const uint64_t now_ns = obj::monotonic_ns();
    if (now_ns >= deadline_ns) return false;
    pollfd ended{pidfd_.get(), POLLIN, 0};
    const timespec pause = obj::timespec_of(std::min(pause_ns, deadline_ns - now_ns));
    ::ppoll(&ended, 1, &pause, nullptr);
  }
  wait_status_ = status;
  return true;
}

std::string ChildProcess::fate() {
  if (!wait(0)) return "";
  if (WIFSIGNALED(*wait_status_))
    return "killed by signal " + std::to_string(WTERMSIG(*wait_status_));
  const int status = WEXITSTATUS(*wait_status_);
  if (status == kCannotExecute) return "could not be started";
  return "exited with status " + std::to_string(status);
}

Outcome<void> ChildProcess::join(int timeout_ms) {
  const std::string name = "process " + std::to_string(pid_);
  if (!wait(timeout_ms)) {
    return std::unexpected(name + " did not end in " + std::to_string(timeout_ms) + " ms");
  }
  if (*wait_status_ != 0) return std::unexpected(name + " " + fate());
  return {};
}

void ChildProcess::signal(int number) const {
  if (!wait_status_) ::kill(pid_, number);  // afterwards the number may be another process's
}

}  // namespace objtool
