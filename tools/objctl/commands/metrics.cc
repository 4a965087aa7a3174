// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/metrics.cc -- `objctl metrics`: the daemon's state for Prometheus.
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <vector>

#include "tools/child_process.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/output_file.hh"
#include "tools/objctl/io/status_report.hh"
#include "tools/objctl/pages/metrics_page.hh"

namespace objctl {
namespace {

// Replaces this process by objctl-exporter, so it returns only a failure.
std::unexpected<Failure> become_exporter(const MetricsOptions& options,
                                         const GlobalOptions& global) {
  std::vector<std::string> words = {"objctl", "metrics", "--listen=" + options.listen};
  if (options.omits_holders) words.emplace_back("--no-holders");
  if (!global.socket.empty()) words.push_back("--socket=" + global.socket);
  if (global.timeout_ms) words.push_back("--timeout=" + std::to_string(*global.timeout_ms));
  if (global.json) words.emplace_back("--json");

  const auto folder = std::filesystem::path(objtool::own_binary()).parent_path();
  const auto installed = (folder / OBJCTL_EXPORTER_DIR / "objctl-exporter").lexically_normal();
  // In a build tree it is beside objctl.
  for (const std::filesystem::path& program : {installed, folder / "objctl-exporter"}) {
    if (folder.empty()) break;  // without /proc, the paths would be relative to the caller's folder
    ::execv(program.c_str(), objtool::argv_of(words).data());
    if (errno != ENOENT) return system_failure(errno, "run " + program.string());
  }
  return std::unexpected(Failure{OBJ_ESYSTEM, "metrics --listen",
                                 installed.string() +
                                     " is missing; install cpp-httplib (libcpp-httplib-dev), then "
                                     "build and install objd with -Dexporter=enabled"});
}

}  // namespace

Outcome<std::string> read_metrics(const MetricsOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json status, status_report(session, 0));
  Json nodes;
  // Without a directory the answer could take seconds, and would be none.
  if (as_flag(field(status, "cluster", "directory_connected")).value_or(false)) {
    nodes = cluster_report(session, OBJ_STATUS_NODES, "metrics").value_or(Json());
  }
  return metrics_page(status, nodes, options.omits_holders);
}

// A failure to ask is written too: the numbers of an objd that is gone must not stay.
Outcome<int> run(const MetricsOptions& options, const GlobalOptions& global) {
  if (!options.listen.empty()) return become_exporter(options, global);
  const Outcome<std::string> page = read_metrics(options, global);
  const std::string text = page.has_value() ? *page : metrics_page_of_silence();
  const Interruption interruption;
  OBJ_TRY(OutputFile output, OutputFile::open(options.output.empty() ? "-" : options.output));
  OBJ_DO(write_whole(output.fd(), std::as_bytes(std::span(text)), output.label()));
  OBJ_DO(output.commit(false));
  if (!page.has_value()) return std::unexpected(page.error());
  return kExitOk;
}

}  // namespace objctl
