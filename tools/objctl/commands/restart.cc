// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/restart.cc -- `objctl restart`: replaces the daemon by the installed
// program.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/io/status_report.hh"

namespace objctl {

Outcome<int> run(const RestartOptions& /*options*/, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  if (const int status = obj_restart(session.get(), OBJ_FOREVER)) {
    return library_failure(status, "restart");
  }
  OBJ_DO(print(global.json ? json_line(Json{{"restarted", true}})
                           : "objd has restarted, with its objects and clients\n"));
  return kExitOk;
}

}  // namespace objctl
