// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/daemon.hh"

#include <fcntl.h>
#include <obj/obj.h>
#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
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

[[noreturn]] void become_objd(const std::vector<std::string>& command, int log) {
  ::dup2(log, STDOUT_FILENO);
  ::dup2(log, STDERR_FILENO);
  ::unsetenv("NOTIFY_SOCKET");
  // Slurm sends the signals that are meant for the program to every process of the step. objd
  // then takes SIGTERM and SIGINT from this process only.
  for (const int signal : {SIGUSR1, SIGUSR2, SIGALRM, SIGQUIT, SIGTERM}) ::signal(signal, SIG_IGN);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  execute(command);
}

}  // namespace

Outcome<void> Daemon::start(const std::vector<std::string>& arguments,
                            const std::string& log_path) {
  const auto program = objtool::find_own_program("objd");
  if (!program) {
    const std::string here = std::filesystem::path(objtool::own_binary()).parent_path();
    return std::unexpected("there is no objd in " + here + " or on PATH; install it there");
  }
  std::vector<std::string> command = arguments;
  command.insert(command.begin(), *program);
  log_path_ = log_path;
  const obj::UniqueFd log(
      ::open(log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (log.get() < 0) return system_failure("cannot create " + log_path);
  const auto body = [&]() -> int { become_objd(command, log.get()); };
  OBJ_TRY(auto process, objtool::ChildProcess::fork(body, "cannot start objd"));
  process_.emplace(std::move(process));
  return {};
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
  if (!process_ || !process_->wait(0)) return std::nullopt;
  const int status = process_->wait_status();
  process_.reset();
  const std::string how = WIFSIGNALED(status)
                              ? "was killed by signal " + std::to_string(WTERMSIG(status))
                              : "ended with status " + std::to_string(WEXITSTATUS(status));
  const bool is_misconfigured = WIFEXITED(status) && WEXITSTATUS(status) == 2;
  return "objd " + (is_misconfigured ? "refuses a setting; objd.conf(5) lists them" : how) +
         last_errors(read_file(log_path_));
}

void Daemon::stop(uint64_t deadline_ns) {
  if (!process_) return;
  process_->signal(SIGTERM);
  process_->signal(SIGCONT);
  const uint64_t left_ms = (deadline_ns - std::min(deadline_ns, obj::monotonic_ns())) / 1'000'000;
  process_->wait(static_cast<int>(std::min<uint64_t>(left_ms, INT32_MAX)));
  process_.reset();  // kills it if it still runs
}

}  // namespace objrun
