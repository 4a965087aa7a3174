// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/private_daemon.hh"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "tools/child_process.hh"
#include "tools/objbench/harness/machine.hh"

namespace objbench {
namespace {

// The receiving end of sd_notify(3): a datagram socket whose path the daemon finds in
// $NOTIFY_SOCKET.
class Readiness {
 public:
  // Creates the socket in `directory`.
  static Outcome<Readiness> create(const std::string& directory);

  // "NOTIFY_SOCKET=path", for the daemon's environment.
  std::string environment() const { return "NOTIFY_SOCKET=" + path_; }

  // Until READY=1 came. Fails when `daemon` ends before, or at the deadline.
  Outcome<void> wait(ChildProcess& daemon, int timeout_ms) const;

 private:
  Readiness(std::string path, obj::UniqueFd socket)
      : path_(std::move(path)), socket_(std::move(socket)) {}
  bool take_ready() const;

  std::string path_;
  obj::UniqueFd socket_;
};

Outcome<Readiness> Readiness::create(const std::string& directory) {
  std::string path = directory + "/notify.sock";
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return std::unexpected("the temporary directory's path is too long for a socket: " + path);
  }
  std::copy(path.begin(), path.end(), address.sun_path);
  obj::UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0) return system_failure("socket");
  ::unlink(path.c_str());
  if (::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    return system_failure("bind " + path);
  }
  return Readiness(std::move(path), std::move(socket));
}

bool Readiness::take_ready() const {
  char message[1024];
  const ssize_t size = ::recv(socket_.get(), message, sizeof message, 0);
  const std::string_view text(message, size > 0 ? static_cast<size_t>(size) : 0);
  return text.find("READY=1") != std::string_view::npos;
}

Outcome<void> Readiness::wait(ChildProcess& daemon, int timeout_ms) const {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), timeout_ms);
  for (uint64_t now_ns = obj::monotonic_ns(); now_ns < deadline_ns; now_ns = obj::monotonic_ns()) {
    pollfd events[]{{socket_.get(), POLLIN, 0}, {daemon.pidfd(), POLLIN, 0}};
    const int count = ::poll(events, 2, 100);  // an old kernel has no pidfd to end it
    if (count < 0 && errno != EINTR) return system_failure("poll");
    if (take_ready()) return {};
    if (daemon.wait(0)) return std::unexpected("objd " + daemon.fate());
  }
  return std::unexpected(fmt::format("objd was not ready within {} ms", timeout_ms));
}

// Populating gigabytes of 4 KiB pages takes seconds.
constexpr int kReadyMs = 60'000;
constexpr int kStopMs = 10'000;
// A daemon that dies is noticed by the client first, a little before it can be waited for.
constexpr int kDeathMs = 200;

std::string log_path(const std::string& directory) { return directory + "/objd.log"; }
std::string socket_path(const std::string& directory) { return directory + "/objd.sock"; }

std::string last_line(const std::string& path) {
  std::ifstream file(path);
  std::string last;
  for (std::string line; std::getline(file, line);) {
    if (!line.empty()) last = line;
  }
  return last;
}

ChildProcess::Program program_of(const PrivateDaemon::Options& options) {
  ChildProcess::Program program{
      .path = options.binary,
      // An empty configuration file, so that the machine's own does not count.
      .arguments = {"--config", "/dev/null", "--socket", socket_path(options.directory),
                    "--object-store-memory", std::to_string(options.memory_bytes), "--objects-max",
                    std::to_string(options.objects_max)},
      .environment = options.environment};
  if (!options.uses_huge_page_pool) {
    // The default, "auto", would use a pool that the administrator has set up. Without a pool it
    // makes this same choice.
    program.arguments.insert(program.arguments.end(), {"--huge-pages", "transparent"});
  }
  program.arguments.insert(program.arguments.end(), options.arguments.begin(),
                           options.arguments.end());
  return program;
}

std::string with_last_words(const std::string& fate, const std::string& log) {
  const std::string words = last_line(log);
  return words.empty() ? fate : fate + ": " + words;
}

Outcome<void> require_memory(uint64_t size_bytes) {
  const uint64_t available_bytes = available_memory_bytes();
  if (available_bytes >= size_bytes) return {};
  return std::unexpected(fmt::format("needs {} MiB of memory for the arena, {} MiB are available",
                                     size_bytes >> 20, available_bytes >> 20));
}

}  // namespace

Outcome<PrivateDaemon> PrivateDaemon::start(const Options& options) {
  OBJ_DO(require_memory(options.memory_bytes));
  OBJ_TRY(const Readiness readiness, Readiness::create(options.directory));
  const std::string log = log_path(options.directory);
  const obj::UniqueFd output(::open(log.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (output.get() < 0) return system_failure("open " + log);
  ChildProcess::Program program = program_of(options);
  // A new folder, so that the daemon inherits nothing from an earlier one with this socket.
  std::string state = std::filesystem::absolute(options.directory) / "state-XXXXXX";
  if (::mkdtemp(state.data()) == nullptr) return system_failure("mkdtemp " + state);
  program.arguments.insert(program.arguments.end(), {"--state-directory", state});
  program.environment.push_back(readiness.environment());
  program.output = program.error = output.get();
  OBJ_TRY(ChildProcess process, ChildProcess::execute(program));
  if (const auto ready = readiness.wait(process, kReadyMs); !ready) {
    return std::unexpected(with_last_words(ready.error(), log));
  }
  return PrivateDaemon(options, std::move(process));
}

PrivateDaemon::PrivateDaemon(const Options& options, ChildProcess process)
    : socket_(socket_path(options.directory)),
      log_(log_path(options.directory)),
      process_(std::move(process)) {}

void PrivateDaemon::begin_stop() {
  if (process_.pid() != 0 && !std::exchange(is_stopping_, true)) process_.signal(SIGTERM);
}

void PrivateDaemon::kill() const { process_.signal(SIGKILL); }

PrivateDaemon::~PrivateDaemon() {
  if (process_.pid() == 0) return;
  begin_stop();
  process_.wait(kStopMs);  // if that was not enough, ~ChildProcess() kills it
}

std::string PrivateDaemon::obituary(int timeout_ms) {
  if (!process_.wait(timeout_ms)) return "";
  return with_last_words("objd " + process_.fate(), log_);
}

std::string PrivateDaemon::with_obituary(const std::string& sentence) {
  const std::string text = obituary(kDeathMs);
  return text.empty() ? sentence : sentence + " (" + text + ")";
}

Outcome<std::string> find_daemon_binary(const std::string& chosen) {
  if (chosen.empty()) {
    if (const auto found = objtool::find_own_program("objd")) return *found;
    return std::unexpected(
        "there is no objd beside this program nor in $PATH; name it with --objd");
  }
  std::error_code ignored;
  if (std::filesystem::is_regular_file(chosen, ignored) && ::access(chosen.c_str(), X_OK) == 0)
    return chosen;
  return std::unexpected("--objd: '" + chosen + "' is not a program");
}

Outcome<uint64_t> run_time_ns(pid_t pid) {
  uint64_t total_ns = 0;
  std::error_code error;
  const std::string threads = fmt::format("/proc/{}/task", pid);
  for (const auto& thread : std::filesystem::directory_iterator(threads, error)) {
    uint64_t thread_ns = 0;
    std::ifstream file(thread.path() / "schedstat");
    if (!(file >> thread_ns)) {
      return std::unexpected("this kernel does not tell run times (/proc/PID/schedstat)");
    }
    total_ns += thread_ns;
  }
  if (error) return std::unexpected(threads + ": " + error.message());
  return total_ns;
}

}  // namespace objbench
