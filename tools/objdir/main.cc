// SPDX-License-Identifier: Apache-2.0
// tools/objdir/main.cc -- the directory as a process: configuration, signals, readiness.
#include <unistd.h>

#include <iostream>

#include "base/log.hh"
#include "directory/host/directory_host.hh"
#include "node/process_memory.hh"
#include "node/wiring/late_parts.hh"
#include "tools/daemon/daemon_signals.hh"
#include "tools/daemon/log_settings.hh"
#include "tools/daemon/open_files.hh"
#include "tools/daemon/secret_settings.hh"
#include "tools/daemon/service_status.hh"
#include "tools/daemon/start_wait.hh"
#include "tools/daemon/state_directory.hh"
#include "tools/objdir/settings.hh"
#include "tools/program_start.hh"
#include "tools/standard_descriptors.hh"

namespace obj {
namespace {

// No setting changes while objdir runs, so a reload says what the next start would do.
void check_changes(const ObjdirCommand& present, const ObjdirCommand& next, ServiceStatus& status) {
  const CommandLine& changed = next.line;
  if (changed.what != CommandLine::What::kRun) {
    log::error("reload_failed", {{"reason", changed.problem}, {"note", "nothing was changed"}});
    return status.set_reload("reload failed: " + changed.problem);
  }
  std::string unchanged;
  for (size_t i = 0; i < changed.shown.size(); i++) {
    const ShownSetting& setting = changed.shown[i];
    const bool has_other_secret =
        next.host.fabric.secret.differs_in(setting.key, present.host.fabric.secret);
    if (setting.value == present.line.shown[i].value && !has_other_secret) continue;
    log::warn("setting_needs_restart", {{"key", setting.key}, {"value", setting.value}});
    unchanged += (unchanged.empty() ? "a restart is needed to change " : ", ") + setting.key;
  }
  status.set_reload(unchanged);
}

// Makes the default secret and the default state directory.
Problem make_own_files(ObjdirCommand& command) {
  if (Problem problem = make_missing_secret(command.host.fabric.secret)) return problem;
  if (command.default_state_directory.empty() || command.host.etcd.is_wanted()) return {};
  const auto opened = open_state_directory(command.default_state_directory, true);
  return opened ? Problem() : opened.error();
}

int run(ObjdirCommand command, int argc, char** argv) {
  if (!log::open(command.log_level, command.log_file)) {
    std::cerr << "objdir: cannot append to log_file '" << command.log_file << "'\n";
    return 1;
  }
  log::write_in_background();
  raise_open_files_limit();  // each node takes a few
  block_daemon_signals();    // UCX starts a thread
  const auto why_not = [&] { return why_too_early(command.host); };
  if (const auto end = wait_until_ready("objdir", command.start_wait_s, why_not)) return *end;
  const Problem problem = make_own_files(command);
  const auto memory = problem ? std::unexpected(*problem)
                              : ProcessMemory::open_for_directory(command.memory_limit_bytes);
  DirectoryHostOptions options = command.host;
  if (memory) options.directory.memory_limit = &(*memory)->limit();
  auto host = memory ? DirectoryHost::start(options) : std::unexpected(memory.error());
  // Without etcd, a store that gives no lease at once cannot read its file.
  if (host && !(*host)->store().is_elected() && !(*host)->store().lease()) {
    host = std::unexpected((*host)->store().error());
  }
  if (!host) {
    log::error("start_failed", {{"reason", host.error()}});
    log::flush();
    std::cerr << "objdir: " << host.error() << "\n";
    return 1;
  }
  if (!command.host.etcd.is_wanted() && command.host.decision_paths.empty()) {
    log::warn("decisions_in_memory",
              {{"note", "a restart forgets the deletes that absent nodes have missed"},
               {"mend", "give `listen` a port other than 0, or set state_directory"}});
  }
  ServiceStatus status;
  const auto on_hang_up = [&] {
    reopen_log(command.log_level, command.log_file);
    check_changes(command, read_objdir_command_line(argc, argv), status);
  };
  DaemonSignals signals((*host)->reactor(), [&] { (*host)->stop(); }, on_hang_up);
  if (const auto started = signals.start(); !started) {
    log::error("start_failed", {{"error", started.error()}});
    return 1;
  }
  log::info("ready", {{"listen", (*host)->address()}, {"pid", ::getpid()}});
  notify_manager("READY=1");
  (*host)->run();
  notify_manager("STOPPING=1");
  (*host)->linger([&] { return !signals.is_stopped_again(); });
  log::info("stopped");
  return 0;
}

}  // namespace
}  // namespace obj

OBJ_BEFORE_LIBRARIES(obj::prepare_start);

int main(int argc, char** argv) {
  obj::restore_start_signals();
  obj::ignore_signals_of_writes();
  const obj::ObjdirCommand command = obj::read_objdir_command_line(argc, argv);
  switch (command.line.what) {
    case obj::CommandLine::What::kRun: return obj::run(command, argc, argv);
    case obj::CommandLine::What::kPrintConfig:
      std::cout << obj::print_config(command.line.shown);
      return obj::status_after_printing("objdir", 0);
    case obj::CommandLine::What::kExit:
      return obj::status_after_printing("objdir", command.line.exit_code);
  }
}
