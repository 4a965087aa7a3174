// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/exporter/exporter.hh"

#include <sys/signalfd.h>

#include <cerrno>
#include <csignal>
#include <mutex>
#include <string>
#include <string_view>

#include "base/clock.hh"
#include "tools/objctl/exporter/http_server.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/pages/metrics_page.hh"
#include "tools/program_start.hh"

namespace objctl {
namespace {

// Reads the daemon's state over a new session each time. A session that stayed open would keep the
// arena of a dead daemon in memory while the next daemon allocates its own.
class Scraper {
 public:
  Scraper(const MetricsOptions& options, const GlobalOptions& global)
      : options_(options), global_(global) {}

  // Callers that arrive during a read share its result, so none waits for more than one timeout.
  HttpResponse answer(std::string_view path) {
    if (path != "/metrics" && path != "/ready") {
      return {path == "/" ? "200 OK" : "404 Not Found", "objd has /metrics and /ready\n"};
    }
    const uint64_t asked_ns = obj::monotonic_ns();
    const std::lock_guard lock(mutex_);
    if (finished_ns_ <= asked_ns) read();
    if (path == "/metrics") return {"200 OK", page_};
    if (why_unready_.empty()) return {"200 OK", "ready\n"};
    return {"503 Service Unavailable", why_unready_ + "\n"};
  }

 private:
  void read() {
    const Outcome<Scrape> scrape = read_metrics(options_, global_);
    if (!scrape.has_value() && was_up_) report(scrape.error(), global_);  // once for each outage
    was_up_ = scrape.has_value();
    page_ = was_up_ ? scrape->page : metrics_page_of_silence();
    why_unready_ = was_up_ ? why_unready(scrape->status) : scrape.error().cause;
    finished_ns_ = obj::monotonic_ns();
  }

  // A daemon that has joined stays ready while its directory is away. Otherwise all nodes would be
  // unready together, and a rolling update would then replace them all at once.
  std::string why_unready(const Json& status) {
    const Json& cluster = field(status, "cluster");
    const std::string incarnation = as_text(field(status, "incarnation"));
    if (as_flag(field(cluster, "directory_connected")).value_or(true)) joined_ = incarnation;
    if (joined_ == incarnation) return {};
    const Json& trouble = field(cluster, "directory_trouble");
    return "objd has not joined its cluster yet" +
           (trouble.is_string() ? ": " + as_text(trouble) : "");
  }

  const MetricsOptions& options_;
  const GlobalOptions& global_;
  std::mutex mutex_;  // guards the members below
  std::string page_;
  std::string why_unready_;
  std::string joined_;  // the last incarnation that was seen with a directory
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
  obj::route_to_main_thread(signals);
  obj::UniqueFd fd(::signalfd(-1, &signals, SFD_CLOEXEC));
  if (fd.get() < 0) return system_failure(errno, "signalfd");
  return fd;
}

}  // namespace

Outcome<void> export_metrics(const MetricsOptions& options, const GlobalOptions& global) {
  std::signal(SIGPIPE, SIG_IGN);
  OBJ_TRY(const obj::UniqueFd stop, open_stop_signals());
  OBJ_TRY(const ListenSockets listening, listen_on(options.listen));
  const std::string url = "http://" + listening.address + "/metrics";
  (void)print(global.json ? json_line({{"url", url}}) : "serving " + url + "\n");
  Scraper scraper(options, global);
  serve_http(listening.sockets, stop.get(),
             [&scraper](std::string_view path) { return scraper.answer(path); });
  return {};
}

}  // namespace objctl
