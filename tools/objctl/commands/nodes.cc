// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/nodes.cc -- `objctl nodes`: who is in the cluster.
#include "tools/objctl/pages/cluster_pages.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/status_report.hh"

namespace objctl {

Outcome<int> run(const NodesOptions&, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json report, cluster_report(session, OBJ_STATUS_NODES, "nodes"));
  OBJ_DO(print(global.json ? json_line(report) : nodes_page(report)));
  return kExitOk;
}

}  // namespace objctl
