// SPDX-License-Identifier: Apache-2.0
// tools/objctl/exporter/exporter.hh -- `objctl metrics --listen`: the daemon's metrics and its
// readiness over HTTP.
#pragma once

#include "tools/objctl/cli/command_line.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/failure.hh"

namespace objctl {

// Prints its URL, and serves until SIGTERM, SIGINT or SIGHUP. It fails only if it cannot listen.
// REQUIRES: the process has no other thread.
Outcome<void> export_metrics(const MetricsOptions& options, const GlobalOptions& global);

}  // namespace objctl
