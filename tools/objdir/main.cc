// SPDX-License-Identifier: Apache-2.0
// tools/objdir/main.cc -- the directory as a process: configuration, signals, readiness.
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include <iostream>

#include "base/log.hh"
#include "node/directory_host.hh"
#include "tools/daemon/daemon_signals.hh"
#include "tools/daemon/log_settings.hh"
#include "tools/daemon/open_files.hh"
#include "tools/objdir/settings.hh"
#include "tools/standard_descriptors.hh"

namespace obj {
namespace {

int run(const ObjdirCommand& command) {
  if (!log::open(command.log_level, command.log_file)) {
    std::cerr << "objdir: cannot append to log_file '" << command.log_file << "'\n";
    return 1;
  }
  raise_open_files_limit();  // each node takes a few
  block_daemon_signals();    // UCX starts a thread
  auto host = DirectoryHost::start(command.host);
  // Without etcd, a store that gives no lease at once cannot read its file.
  if (host && !(*host)->store().is_elected() && !(*host)->store().lease()) {
    host = std::unexpected((*host)->store().trouble());
  }
  if (!host) {
    log::error("start_failed", {{"reason", host.error()}});
    std::cerr << "objdir: " << host.error() << "\n";
    return 1;
  }
  if (!command.host.etcd.is_wanted() && command.host.decision_paths.empty()) {
    log::warn("decisions_in_memory",
              {{"note", "a restart forgets the deletes that absent nodes have missed"},
               {"mend", "set state_directory, or `etcd` if there are several directories"}});
  }
  DaemonSignals signals((*host)->reactor(), [&] { (*host)->stop(); },
                        [&] { reopen_log(command.log_level, command.log_file); });
  if (const auto started = signals.start(); !started) {
    log::error("start_failed", {{"error", started.error()}});
    return 1;
  }
  log::info("ready", {{"listen", (*host)->address()}, {"pid", ::getpid()}});
  ::sd_notify(0, "READY=1");
  (*host)->run();
  ::sd_notify(0, "STOPPING=1");
  log::info("stopped");
  return 0;
}

}  // namespace
}  // namespace obj

int main(int argc, char** argv) {
  obj::occupy_standard_descriptors();
  obj::ignore_signals_of_writes();
  const obj::ObjdirCommand command = obj::read_objdir_command_line(argc, argv);
  switch (command.line.what) {
    case obj::CommandLine::What::kRun: return obj::run(command);
    case obj::CommandLine::What::kPrintConfig:
      std::cout << obj::print_config(command.line.shown);
      return obj::status_after_printing("objdir", 0);
    case obj::CommandLine::What::kExit:
      return obj::status_after_printing("objdir", command.line.exit_code);
  }
}
