// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/metrics.cc -- `objctl metrics`: the daemon's state for Prometheus.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/pages/metrics_page.hh"
#include "tools/objctl/io/output_file.hh"
#include "tools/objctl/io/status_report.hh"

namespace objctl {
namespace {

Outcome<std::string> ask(const GlobalOptions& global) {
  OBJCTL_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJCTL_TRY(const Json status, status_report(session, 0));
  Json nodes;
  // Without a directory the answer could take seconds, and would be none.
  if (as_flag(field(status, "cluster", "directory_connected")).value_or(false)) {
    nodes = cluster_report(session, OBJ_STATUS_NODES, "metrics").value_or(Json());
  }
  return metrics_page(status, nodes);
}

}  // namespace

// A failure to ask is written too: the numbers of an objd that is gone must not stay.
Outcome<int> run(const MetricsOptions& options, const GlobalOptions& global) {
  const Outcome<std::string> page = ask(global);
  const std::string text = page.has_value() ? *page : metrics_page_of_silence();
  const Interruption interruption;
  OBJCTL_TRY(OutputFile output, OutputFile::open(options.output.empty() ? "-" : options.output));
  OBJCTL_DO(write_whole(output.fd(), std::as_bytes(std::span(text)), output.label()));
  OBJCTL_DO(output.commit(false));
  if (!page.has_value()) return std::unexpected(page.error());
  return kExitOk;
}

}  // namespace objctl
