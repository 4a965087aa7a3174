// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/status.cc -- `objctl status`: how the daemon is.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/pages/status_page.hh"
#include "tools/objctl/io/status_report.hh"

namespace objctl {

Outcome<int> run(const StatusOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(const Json status, status_report(session, options.audit ? OBJ_STATUS_AUDIT : 0));
  OBJ_DO(print(global.json ? json_line(status) : status_page(status)));
  return audit_agrees(status) ? kExitOk : kExitFailed;
}

}  // namespace objctl
