// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/status.cc -- status, top and metrics: the daemon's state, for people and
// for Prometheus.
#include <unistd.h>

#include <chrono>
#include <thread>

#include "base/clock.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/exporter/exporter.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/output_file.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/frames.hh"
#include "tools/objctl/pages/metrics_page.hh"
#include "tools/objctl/pages/status_page.hh"
#include "tools/objctl/term/screen.hh"

namespace objctl {
namespace {

constexpr int32_t kWaitMs = 60'000;  // a script must not hang on a daemon that failed to start
constexpr std::chrono::milliseconds kWaitPause{50};

struct StatusOptions {
  bool audit = false;
  bool waits = false;
};

struct TopOptions {
  std::optional<uint64_t> frames_max;  // nothing: until stopped
  double interval_s = 2;
};

// Tries again while nothing listens or objd is still starting. A refusal is final.
Outcome<Session> await_session(const GlobalOptions& global) {
  const uint64_t deadline_ns =
      obj::deadline_after_ms(obj::monotonic_ns(), global.timeout_ms.value_or(kWaitMs));
  while (true) {
    Outcome<Session> session = Session::open(global, Session::Access::kRead);
    const int status = session ? OBJ_OK : session.error().status;
    const bool may_come = status == OBJ_EDISCONNECTED || status == OBJ_ETIMEOUT;
    if (!may_come || obj::monotonic_ns() >= deadline_ns) return session;
    std::this_thread::sleep_for(kWaitPause);
  }
}

Outcome<int> run_status(const StatusOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session,
          options.waits ? await_session(global) : Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json status, status_report(session, options.audit ? OBJ_STATUS_AUDIT : 0));
  OBJ_DO(print(global.json ? json_line(status) : status_page(status)));
  return audit_agrees(status) ? kExitOk : kExitFailed;
}

Outcome<int> run_top(const TopOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  const auto page = [](const Json& now, const Json& before, double elapsed_s) {
    return top_page(now, before, elapsed_s, terminal_size(STDOUT_FILENO).columns);
  };
  OBJ_DO(show_frames([&] { return status_report(session, 0); }, page, global.json,
                     options.frames_max, options.interval_s));
  return kExitOk;
}

// A failure to ask is written too: the numbers of an objd that is gone must not stay.
Outcome<int> run_metrics(const MetricsOptions& options, const GlobalOptions& global) {
  if (!options.listen.empty()) {
    OBJ_DO(export_metrics(options, global));
    return kExitOk;
  }
  const Outcome<Scrape> scrape = read_metrics(options, global);
  const std::string text = scrape.has_value() ? scrape->page : metrics_page_of_silence();
  const Interruption interruption;
  OBJ_TRY(OutputFile output, OutputFile::open(options.output.empty() ? "-" : options.output));
  OBJ_DO(write_whole(output.fd(), std::as_bytes(std::span(text)), output.label()));
  OBJ_DO(output.commit(false));
  if (!scrape.has_value()) return std::unexpected(scrape.error());
  return kExitOk;
}

}  // namespace

Outcome<Scrape> read_metrics(const MetricsOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json status, status_report(session, 0));
  return Scrape{status, metrics_page(status, options.omits_holders)};
}

void add_status_commands(CommandTable& table) {
  const auto status =
      table.add({"status", "Show the daemon's state: memory, who holds it, sessions",
                 "  objctl status --json | jq .ledger\n"},
                run_status);
  status.app.add_flag("--audit", status.options.audit,
                      "Recount the ledger from the objects; exit code 1 if it disagrees");
  status.app.add_flag("--wait", status.options.waits,
                      "Wait until objd has started: for 60 s, or for --timeout");

  const auto top =
      table.add({"top", "Show state and rates, refreshed in place; q ends it",
                 "  objctl top --delay 0.5\n  objctl top --json -n 60 -d 1 > minute.json\n"},
                run_top);
  top.app.add_option("-n,--frames", top.options.frames_max, "End after so many frames")
      ->check(is_count())
      ->check(CLI::PositiveNumber.description(""))
      ->type_name("COUNT");
  top.app
      .add_option("-d,--delay", top.options.interval_s, "Seconds between two frames; otherwise 2")
      ->check(CLI::Range(0.05, 86400.0).description(""))
      ->type_name("SECONDS");

  const auto metrics =
      table.add({"metrics", "Print the daemon's state as metrics for Prometheus",
                 "  objctl metrics --listen 0.0.0.0:9461\n"
                 "  objctl metrics --output /var/lib/prometheus/node-exporter/objd.prom\n"},
                run_metrics);
  metrics.app
      .add_option("-o,--output", metrics.options.output,
                  "Write them to this file, which is replaced at once; - is standard output")
      ->check(is_not_empty())
      ->type_name("FILE");
  metrics.app
      .add_option("--listen", metrics.options.listen,
                  "Serve them at http://HOST:PORT/metrics instead, and readiness at /ready")
      ->transform(is_address())
      ->excludes("--output")
      ->type_name("HOST:PORT");
  metrics.app.add_flag("--no-holders", metrics.options.omits_holders,
                       "Leave out the series for each other node, as a large cluster should");
}

}  // namespace objctl
