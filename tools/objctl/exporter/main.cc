// SPDX-License-Identifier: Apache-2.0
// tools/objctl/exporter/main.cc -- the program that `objctl metrics --listen` becomes.
//
// It takes objctl's arguments. It is a separate program because cpp-httplib loads OpenSSL and
// Brotli, which would slow down the start of every other command.
#include <sys/signalfd.h>

#include <any>
#include <cerrno>
#include <csignal>
#include <mutex>

#include "base/clock.hh"
#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/exporter/http_server.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/pages/metrics_page.hh"

namespace objctl {
namespace {

// Reads the metrics over a new session each time. A session that stayed open would keep the arena
// of a dead daemon in memory while the next daemon allocates its own.
class Scraper {
 public:
  Scraper(const MetricsOptions& options, const GlobalOptions& global)
      : options_(options), global_(global) {}

  // Callers that arrive during a read share its result, so none waits for more than one timeout.
  std::string page() {
    const uint64_t asked_ns = obj::monotonic_ns();
    const std::lock_guard lock(mutex_);
    if (finished_ns_ > asked_ns) return page_;
    const Outcome<std::string> read = read_metrics(options_, global_);
    if (!read.has_value() && was_up_) report(read.error(), global_);  // once for each outage
    was_up_ = read.has_value();
    page_ = was_up_ ? *read : metrics_page_of_silence();
    finished_ns_ = obj::monotonic_ns();
    return page_;
  }

 private:
  const MetricsOptions& options_;
  const GlobalOptions& global_;
  std::mutex mutex_;  // guards the members below
  std::string page_;
  uint64_t finished_ns_ = 0;
  bool was_up_ = true;
};

// Becomes readable at SIGTERM, SIGINT or SIGHUP. Call it before any thread starts.
Outcome<obj::UniqueFd> open_stop_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) {
    struct sigaction action = {};
    ::sigaction(signal, nullptr, &action);
    if (action.sa_handler != SIG_IGN) ::sigaddset(&signals, signal);  // respects nohup
  }
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  obj::UniqueFd fd(::signalfd(-1, &signals, SFD_CLOEXEC));
  if (fd.get() < 0) return system_failure(errno, "signalfd");
  return fd;
}

Outcome<void> export_metrics(const MetricsOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const obj::UniqueFd stop, open_stop_signals());
  OBJ_TRY(const ListenSockets listening, listen_on(options.listen));
  const std::string url = "http://" + listening.address + "/metrics";
  (void)print(global.json ? json_line({{"url", url}}) : "serving " + url + "\n");
  Scraper scraper(options, global);
  serve_metrics(listening.sockets, stop.get(), [&scraper] { return scraper.page(); });
  return {};
}

}  // namespace
}  // namespace objctl

int main(int argc, char** argv) {
  using namespace objctl;
  std::signal(SIGPIPE, SIG_IGN);
  const auto invocation = parse_command_line({argv + 1, argv + argc});
  const auto* const options =
      invocation ? std::any_cast<MetricsOptions>(&invocation->options) : nullptr;
  if (options == nullptr || options->listen.empty()) {
    complain("This program is a part of objctl. Run: objctl metrics --listen HOST:PORT\n");
    return kExitUsage;
  }
  const Outcome<void> served = export_metrics(*options, invocation->global);
  return served.has_value() ? kExitOk : report(served.error(), invocation->global);
}
