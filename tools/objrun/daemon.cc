// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/daemon.hh"

#include <fcntl.h>
#include <obj/obj.h>
#include <signal.h>
#include <sys/wait.h>

#include <cstdlib>
#include <deque>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <sstream>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/objrun/process.hh"

namespace objrun {
namespace {

constexpr size_t kLogLinesShown = 4;
constexpr int32_t kHelloTimeoutMs = 500;
constexpr useconds_t kStopPauseUs = 2000;

Outcome<std::string> find_objd() {
  std::error_code ignored;
  const auto here = std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path();
  std::vector<std::filesystem::path> folders{here, here / "../objd"};  // installed; as built
  const char* const search = std::getenv("PATH");
  std::istringstream list(search != nullptr ? search : "");
  for (std::string folder; std::getline(list, folder, ':');) {
    if (!folder.empty()) folders.emplace_back(folder);
  }
  for (const auto& folder : folders) {
    const auto path = (folder / "objd").lexically_normal();
    if (std::filesystem::is_regular_file(path, ignored) && ::access(path.c_str(), X_OK) == 0) {
      return path.string();
    }
  }
  return std::unexpected("there is no objd in " + here.string() + " or on PATH; install it there");
}

// The errors in the log, and what objd printed beside the log.
std::string last_errors(const std::string& log) {
  std::deque<std::string> lines;
  std::istringstream stream(log);
  for (std::string line; std::getline(stream, line);) {
    const bool is_routine = line.contains(" event=") && !line.contains(" error event=");
    if (line.starts_with("Run with --help")) continue;  // objd's, not objrun's
    if (is_routine || line.contains("event=start_failed reason=") || line.empty()) continue;
    lines.push_back(line);
    if (lines.size() > kLogLinesShown) lines.pop_front();
  }
  std::string text;
  for (const std::string& line : lines) text.append("\n  ").append(line);
  return text;
}

std::string status_text(obj_client* client) {
  std::string text;
  for (size_t needed = 1 << 16; needed > text.size();) {
    text.resize(needed * 2);
    if (obj_status(client, 0, text.data(), text.size(), &needed) != OBJ_OK) return "";
  }
  text.resize(text.find('\0'));
  return text;
}

}  // namespace

Outcome<void> Daemon::start(const std::vector<std::string>& arguments,
                            const std::string& log_path) {
  std::vector<std::string> command = arguments;
  OBJ_TRY(const std::string program, find_objd());
  command.insert(command.begin(), program);
  log_path_ = log_path;
  const obj::UniqueFd log(
      ::open(log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (log.get() < 0) return system_failure("cannot create " + log_path);
  const pid_t parent = ::getpid();
  pid_ = ::fork();
  if (pid_ < 0) return system_failure("cannot start objd");
  if (pid_ > 0) return {};
  die_with(parent);
  ::dup2(log.get(), STDOUT_FILENO);
  ::dup2(log.get(), STDERR_FILENO);
  ::unsetenv("NOTIFY_SOCKET");
  // Slurm sends the signals that are meant for the program to every process of the step. objd
  // then takes SIGTERM and SIGINT from this process only.
  for (const int signal : {SIGUSR1, SIGUSR2, SIGALRM, SIGQUIT, SIGTERM}) ::signal(signal, SIG_IGN);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  execute(command);
}

std::optional<Daemon::Status> Daemon::status(const std::string& socket) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.flags = OBJ_READ_ONLY;
  options.timeout_ms = kHelloTimeoutMs;
  options.pins_max = 16;  // within any limit that the user may have set
  options.requests_max = 16;
  obj_client* client = nullptr;
  if (obj_open(socket.c_str(), &options, &client) != OBJ_OK) return std::nullopt;
  auto report = nlohmann::json::parse(status_text(client), nullptr, false);
  obj_close(client);
  if (!report.is_object()) return std::nullopt;
  auto& cluster = report["cluster"];
  if (!cluster.is_object() || !cluster["directory"].is_string()) return Status{};
  Status status{cluster["directory"].get<std::string>(), ""};
  if (cluster["directory_connected"] != true) {
    const auto& trouble = cluster["directory_trouble"];
    status.trouble = "objd cannot reach the job's directory at " + status.directory + ": " +
                     (trouble.is_string() ? trouble.get<std::string>() : "no answer");
  }
  return status;
}

std::optional<std::string> Daemon::reap() {
  int status = 0;
  if (!is_running() || ::waitpid(pid_, &status, WNOHANG) == 0) return std::nullopt;
  pid_ = 0;
  const std::string how = WIFSIGNALED(status)
                              ? "was killed by signal " + std::to_string(WTERMSIG(status))
                              : "ended with status " + std::to_string(WEXITSTATUS(status));
  const bool is_misconfigured = WIFEXITED(status) && WEXITSTATUS(status) == 2;
  return "objd " + (is_misconfigured ? "refuses a setting; objd.conf(5) lists them" : how) +
         last_errors(read_file(log_path_));
}

void Daemon::stop(uint64_t deadline_ns) {
  if (!is_running()) return;
  ::kill(pid_, SIGTERM);
  ::kill(pid_, SIGCONT);
  while (::waitpid(pid_, nullptr, WNOHANG) == 0) {
    if (obj::monotonic_ns() >= deadline_ns) ::kill(pid_, SIGKILL);
    ::usleep(kStopPauseUs);
  }
  pid_ = 0;
}

}  // namespace objrun
