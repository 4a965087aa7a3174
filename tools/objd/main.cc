// SPDX-License-Identifier: Apache-2.0
// tools/objd/main.cc -- the daemon: configuration, signals, readiness; node/ does the work.
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <cinttypes>
#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <span>
#include <string_view>
#include <thread>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "node/node.hh"
#include "node/wiring/late_parts.hh"
#include "node/wiring/tcp_warning.hh"
#include "tools/daemon/daemon_signals.hh"
#include "tools/daemon/log_settings.hh"
#include "tools/daemon/open_files.hh"
#include "tools/daemon/service_status.hh"
#include "tools/daemon/start_wait.hh"
#include "tools/objd/own_files.hh"
#include "tools/objd/reload.hh"
#include "tools/objd/settings.hh"
#include "tools/objd/takeover.hh"
#include "tools/program_start.hh"
#include "tools/standard_descriptors.hh"

namespace obj {
namespace {

// systemd kills a daemon whose start or end takes longer than its unit allows, unless it asks for
// more time.
void ask_for_time(uint64_t seconds) {
  notify_manager("EXTEND_TIMEOUT_USEC=" + std::to_string(seconds * 1'000'000));
}

// Most of a start is filling the arena, which is done at gigabytes a second, or at less where
// memory is fragmented. The rest is for directories that hold much.
uint64_t start_seconds_max(uint64_t arena_bytes) {
  constexpr uint64_t kBytesPerSecondMin = 256 << 20;
  constexpr uint64_t kOtherSeconds = 90;
  return kOtherSeconds + arena_bytes / kBytesPerSecondMin;
}

// The stop has given up on kept objects. See objd(8).
constexpr int kStatusObjectsLost = 3;

// While it drains objd asks several times a second, unless a disk keeps it waiting.
constexpr uint64_t kDrainSilenceSecondsMax = 60;

// A node that ends waits for the I/O that has its memory, which a lost server may never give back.
// Only the end of the process frees that memory safely, so this ends the process at a deadline.
class ExitDeadline {
 public:
  ExitDeadline() = default;
  ExitDeadline(const ExitDeadline&) = delete;
  ExitDeadline& operator=(const ExitDeadline&) = delete;
  ~ExitDeadline() {
    has_ended_.set_value();
    if (thread_.joinable()) thread_.join();
  }

  // The end also frees the arena, which is faster than 1 GiB a second.
  void start(uint64_t arena_bytes) {
    const auto patience = kPatience + std::chrono::seconds(arena_bytes >> 30);
    thread_ = std::thread([patience, end = has_ended_.get_future()] {
      if (end.wait_for(patience) == std::future_status::ready) return;
      log::error("stop_cut_short", {{"cause", "storage does not answer"},
                                    {"note", "what it has not confirmed ends with this process"}});
      log::flush();
      std::_Exit(1);
    });
  }

 private:
  // Longer than storage and the journals wait at their ends together.
  static constexpr std::chrono::seconds kPatience{20};

  std::promise<void> has_ended_;
  std::thread thread_;
};

// Shows in systemctl status why the node is cut off from its cluster.
class TroubleWatch {
 public:
  TroubleWatch(Node& node, ServiceStatus& status)
      : timer_(node.timers(), [this, &node, &status](uint64_t now_ns) {
          status.set_problem(node.trouble());
          timer_.fire_by(now_ns + kLookEveryNs);
        }) {
    if (node.cluster() != nullptr && std::getenv("NOTIFY_SOCKET") != nullptr)
      timer_.fire_by(monotonic_ns());
  }

 private:
  static constexpr uint64_t kLookEveryNs = 1'000'000'000;

  Timer timer_;
};

// For objrun and objd.start(), whose users do not see the log. Null if there is nothing to watch.
std::unique_ptr<TcpWarning> watch_for_tcp(Node& node, Transport transport) {
  static constexpr const char* kVariable = "OBJD_WARNING_SOCKET";
  const bool may_fall_back = node.cluster() != nullptr && transport == Transport::kAuto;
  if (!may_fall_back || std::getenv(kVariable) == nullptr) return nullptr;
  TcpWarning::Starter starter{
      .tell = [](const std::string& text) { notify_socket(kVariable, text, MSG_DONTWAIT); },
      .is_restarting = [&node] { return node.restart().is_due(); }};
  return std::make_unique<TcpWarning>(*node.cluster(), node.timers(), std::move(starter));
}

int run(const ObjdCommand& command, int argc, char** argv,
        std::unique_ptr<Inheritance> inheritance) {
  const WayBack* const returned = inheritance ? inheritance->returned() : nullptr;
  const auto successor = std::make_shared<const Successor>(
      std::span(argv, argv + argc), returned != nullptr ? returned->installed : "",
      inherited_descriptors());
  if (!log::open(command.log_level, command.log_file)) {
    const std::string why = "cannot append to log_file '" + command.log_file + "'";
    if (inheritance) inheritance->go_back(why);
    std::cerr << "objd: " << why << "\n";
    return 1;
  }
  log::write_in_background();
  raise_open_files_limit();
  block_daemon_signals();      // UCX starts a thread
  ExitDeadline exit_deadline;  // it outlives the node
  std::expected<std::unique_ptr<Node>, std::string> node;
  NodeConfig config = command.node;
  std::expected<UniqueFd, std::string> own_files = UniqueFd(-1);
  if (inheritance) {
    own_files = make_own_files(config);
    if (!own_files) inheritance->go_back(own_files.error());
    if (own_files) node = take_over(config, std::move(inheritance));
  }
  const bool is_successor = *node != nullptr;
  if (!is_successor) {
    const auto why_not = [&] { return why_too_early(command.node); };
    if (const auto end = wait_until_ready("objd", command.start_wait_s, why_not)) return *end;
    ask_for_time(start_seconds_max(command.node.object_store_memory_bytes));
    own_files = make_own_files(config);  // after the wait, since the home may be mounted late
    node = own_files ? Node::start(config) : std::unexpected(own_files.error());
  }
  if (!node) {
    log::error("start_failed", {{"reason", node.error()}});
    log::flush();
    std::cerr << "objd: " << node.error() << "\n";
    return 1;
  }
  ServiceStatus status;
  TroubleWatch trouble_watch(**node, status);
  const auto tcp_warning = watch_for_tcp(**node, command.node.cluster.transport);
  if (tcp_warning && !is_successor) tcp_warning->check_start(command.node.cluster);
  (*node)->restart().enable(successor, [&] {
    notify_manager("RELOADING=1");
    exit_deadline.start(command.node.object_store_memory_bytes);
  });
  log::Level level = command.log_level;
  const auto on_hang_up = [&] {
    reopen_log(level, command.log_file);
    const ObjdCommand changed = read_command_line(argc, argv);
    if (reload(changed, **node, status)) level = changed.log_level;
  };
  const auto on_stop = [&] {
    notify_manager("STOPPING=1");
    (*node)->stop();
  };
  DaemonSignals signals((*node)->reactor(), on_stop, on_hang_up);
  if (const auto started = signals.start(); !started) {
    log::error("start_failed", {{"error", started.error()}});
    return 1;
  }
  log::info("ready", {{"socket", command.node.socket_path}, {"pid", ::getpid()}});
  notify_manager("READY=1");
  const bool has_lost_none = (*node)->run([&] {
    ask_for_time(kDrainSilenceSecondsMax);
    return !signals.is_stopped_again();
  });
  log::info("stopped");
  exit_deadline.start(command.node.object_store_memory_bytes);
  return has_lost_none ? 0 : kStatusObjectsLost;
}

}  // namespace
}  // namespace obj

OBJ_BEFORE_LIBRARIES(obj::prepare_start);

int main(int argc, char** argv) {
  obj::restore_start_signals();
  obj::ignore_signals_of_writes();
  auto inheritance = obj::Inheritance::receive(obj::inherited_descriptors());
  const bool is_check = argc > 1 && std::string_view(argv[argc - 1]) == obj::kCheckRestartFlag;
  const obj::ObjdCommand command =
      obj::command_in_force(is_check ? argc - 1 : argc, argv, inheritance.get());
  switch (command.what) {
    case obj::ObjdCommand::What::kRun:
      if (is_check) return obj::check_restart(command);
      return obj::run(command, argc, argv, std::move(inheritance));
    case obj::ObjdCommand::What::kPrintConfig:
      std::cout << obj::print_config(command.node.shown);
      return obj::status_after_printing("objd", 0);
    case obj::ObjdCommand::What::kExit:
      if (inheritance) inheritance->go_back(command.problem);
      return obj::status_after_printing("objd", command.exit_code);
  }
}
