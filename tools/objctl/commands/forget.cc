// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/forget.cc -- `objctl forget`: removes a dead node from the cluster.
#include <fmt/format.h>

#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"
#include "tools/objctl/io/status_report.hh"

namespace objctl {

Outcome<int> run(const ForgetOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  if (const int status = obj_forget_node(session.get(), options.node)) {
    return library_failure(status, "forget");
  }
  OBJ_DO(print(global.json ? json_line(Json{{"forgotten", options.node}})
                           : fmt::format("node {} is no member any more\n", options.node)));
  return kExitOk;
}

}  // namespace objctl
