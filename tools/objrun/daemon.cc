// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/daemon.hh"

#include <fcntl.h>
#include <obj/obj.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <sstream>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "base/parse.hh"
#include "tools/objrun/process.hh"

namespace objrun {
namespace {

constexpr uint64_t kDefaultPercent = 30;  // as objd's own
// objd fills its arena at the start. Without a limit the host may be a laptop, or shared.
constexpr uint64_t kUnlimitedBytesPerRank = uint64_t{1} << 30;
constexpr uint64_t kArenaBytesMin = 2 << 20;
// The table takes up to 128 bytes for each object, so this keeps it within 1/16 of the limit.
constexpr uint64_t kLimitBytesPerObject = 2048;
constexpr uint64_t kDefaultObjectsMax = 1 << 20;

uint64_t default_arena_bytes(const MemoryFacts& memory, uint32_t local_ranks) {
  uint64_t bytes = std::min(memory.limit_bytes / 100 * kDefaultPercent, memory.available_bytes / 2);
  if (memory.limit_bytes >= memory.machine_bytes) {
    bytes = std::min(bytes, kUnlimitedBytesPerRank * local_ranks);
  }
  return std::max(bytes, kArenaBytesMin);
}

Outcome<uint64_t> arena_bytes(const DaemonPlan& plan) {
  const auto given = plan.settings.find("object_store_memory");
  if (given == plan.settings.end()) return default_arena_bytes(plan.memory, plan.local_ranks);
  const std::string text(obj::trimmed(given->second));
  const uint64_t limit_bytes = plan.memory.limit_bytes;
  // objd would take the share of the machine where Slurm's limit is not a cgroup's.
  if (text.ends_with('%')) {
    char* end = nullptr;
    const double percent = std::strtod(text.c_str(), &end);
    if (!(percent >= 1 && percent <= 95) || obj::trimmed(end) != "%") {
      return std::unexpected("--memory " + text + " must be 1% to 95%, or a size");
    }
    return static_cast<uint64_t>(static_cast<double>(limit_bytes) * percent / 100);
  }
  const auto bytes = obj::parse_size(text);
  if (!bytes) return std::unexpected("--memory " + text + " " + bytes.error());
  if (*bytes >= limit_bytes) {
    return std::unexpected("--memory " + text + " does not fit into the " +
                           obj::size_text(limit_bytes) +
                           " that the job may use on this host; choose less, and --spill the rest");
  }
  return *bytes;
}

constexpr size_t kLogLinesShown = 4;
constexpr int32_t kHelloTimeoutMs = 500;
constexpr int32_t kOrderTimeoutMs = 60'000;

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

obj_client* open_small_client(const std::string& socket, uint32_t flags, int32_t timeout_ms) {
  obj_open_options options = OBJ_OPEN_OPTIONS_INIT;
  options.flags = flags;
  options.timeout_ms = timeout_ms;
  options.pins_max = 16;  // within any limit that the user may have set
  options.requests_max = 16;
  obj_client* client = nullptr;
  return obj_open(socket.c_str(), &options, &client) == OBJ_OK ? client : nullptr;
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

Outcome<obj::UniqueFd> bind_datagram_socket(const std::string& path) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  obj::UniqueFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0 ||
      ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return system_failure("cannot create " + path);
  }
  return socket;
}

[[noreturn]] void become_objd(const std::vector<std::string>& command, int log,
                              const std::string& warning_path) {
  ::dup2(log, STDOUT_FILENO);
  ::dup2(log, STDERR_FILENO);
  ::unsetenv("NOTIFY_SOCKET");
  ::setenv("OBJD_WARNING_SOCKET", warning_path.c_str(), 1);
  // Replicas and checkpoints move right after a restart for a new directory, and must use RDMA.
  ::setenv("OBJD_AWAIT_PORTS", "1", 1);
  // Slurm sends the signals that are meant for the program to every process of the step. objd
  // then takes SIGTERM and SIGINT from this process only.
  for (const int signal : {SIGUSR1, SIGUSR2, SIGALRM, SIGQUIT, SIGTERM}) ::signal(signal, SIG_IGN);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  execute(command);
}

}  // namespace

Outcome<std::vector<std::string>> daemon_arguments(const DaemonPlan& plan) {
  OBJ_TRY(const uint64_t bytes, arena_bytes(plan));
  auto settings = plan.settings;
  settings["object_store_memory"] = std::to_string(bytes);
  settings["socket"] = plan.socket;
  settings["node_id"] = std::to_string(plan.node_id);
  const uint64_t objects = plan.memory.limit_bytes / kLimitBytesPerObject;
  if (objects < kDefaultObjectsMax) settings.emplace("objects_max", std::to_string(objects));
  for (const std::string& folder : plan.spill_folders) {
    if (folder.find_first_of(",?") == folder.npos) continue;
    return std::unexpected("objd cannot spill to " + folder +
                           "; give --spill a folder without ',' or '?' in its full path");
  }
  if (!plan.spill_folders.empty()) {
    std::string& list = settings["spill_directory"];
    list = obj::join_list(plan.spill_folders) + (list.empty() ? "" : "," + list);
  }
  // A job's objects end with it.
  if (settings.contains("spill_directory")) settings.emplace("drain_to_disk", "false");
  if (!plan.address.empty()) {
    const std::string any_port =
        (plan.address.contains(':') ? "[" + plan.address + "]" : plan.address) + ":0";
    settings["listen"] = any_port;
    settings.emplace("stop_timeout_s", "0");
    if (plan.is_visitor && (!settings.contains("pool") || settings["pool"] == "on")) {
      settings["pool"] = "give";
    }
    settings["secret_file"] = plan.secret_file;
    if (plan.config_file.empty() && plan.directory.empty()) {
      settings["directory_listen"] = any_port;
    } else if (plan.config_file.empty()) {
      settings["directory"] = plan.directory;
    }
  }
  // /etc/objd/objd.conf belongs to the machine's own daemon.
  std::vector<std::string> arguments{"--config",
                                     plan.config_file.empty() ? "/dev/null" : plan.config_file};
  for (const auto& [key, value] : settings) {
    arguments.push_back("--" + key);
    std::ranges::replace(arguments.back(), '_', '-');
    arguments.push_back(value);
  }
  return arguments;
}

Outcome<void> Daemon::start(const std::vector<std::string>& arguments, const std::string& log_path,
                            const std::string& warning_path) {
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
  ::unlink(warning_path.c_str());
  OBJ_TRY(warnings_, bind_datagram_socket(warning_path));
  const auto body = [&]() -> int { become_objd(command, log.get(), warning_path); };
  OBJ_TRY(auto process, objtool::ChildProcess::fork(body, "cannot start objd"));
  process_.emplace(std::move(process));
  return {};
}

std::optional<std::string> Daemon::take_warning() {
  char text[8192];
  const ssize_t size = ::recv(warnings_.get(), text, sizeof text, 0);
  if (size <= 0) return std::nullopt;
  return std::string(text, static_cast<size_t>(size));
}

std::optional<Daemon::Status> Daemon::status(const std::string& socket) {
  obj_client* const client = open_small_client(socket, OBJ_READ_ONLY, kHelloTimeoutMs);
  if (client == nullptr) return std::nullopt;
  auto report = nlohmann::json::parse(status_text(client), nullptr, false);
  obj_close(client);
  if (!report.is_object()) return std::nullopt;
  auto& cluster = report["cluster"];
  if (!cluster.is_object() || !cluster["directory"].is_string()) return Status{};
  Status status{cluster["directory"].get<std::string>(), ""};
  if (cluster["directory_connected"] != true) {
    const auto& error = cluster["directory_trouble"];
    status.error = "objd cannot reach the job's directory at " + status.directory + ": " +
                   (error.is_string() ? error.get<std::string>() : "no answer");
  } else if (cluster["admitted"] == false) {
    // It withholds its stored objects until then, and a program would take them for absent.
    status.error = "the job's directory at " + status.directory + " does not admit objd";
  }
  return status;
}

Outcome<void> Daemon::restart(const std::string& socket) {
  obj_client* const client = open_small_client(socket, 0, kOrderTimeoutMs);
  Outcome<void> outcome;
  if (client == nullptr || obj_restart(client, kOrderTimeoutMs) != OBJ_OK) {
    outcome = std::unexpected(std::string("objd cannot move to the job's new directory: ") +
                              obj_last_error());
  }
  if (client != nullptr) obj_close(client);
  return outcome;
}

void Daemon::forget_node(const std::string& socket, uint32_t node_id) {
  obj_client* const client = open_small_client(socket, 0, kOrderTimeoutMs);
  if (client == nullptr) return;
  static_cast<void>(obj_forget_node(client, node_id));
  obj_close(client);
}

std::optional<std::string> Daemon::reap() {
  if (!process_ || !process_->wait(0)) return std::nullopt;
  const int status = process_->wait_status();
  process_.reset();
  const std::string how = WIFSIGNALED(status)
                              ? "was killed by signal " + std::to_string(WTERMSIG(status))
                              : "ended with status " + std::to_string(WEXITSTATUS(status));
  const bool is_misconfigured = WIFEXITED(status) && WEXITSTATUS(status) == 2;
  const std::string errors = last_errors(read_file(log_path_));
  return "objd " + (is_misconfigured ? "refuses a setting; objd.conf(5) lists them" : how) + errors;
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
