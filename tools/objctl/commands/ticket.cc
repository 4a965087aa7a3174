// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/ticket.cc -- `objctl ticket`: tickets for objects of this node.
#include <algorithm>
#include <string>

#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/json_fields.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

Outcome<int> run(const TicketOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  int worst = kExitOk;
  for (const ObjectName& object : options.objects) {
    obj_ticket ticket;
    if (const int status = obj_ticket_make(session.get(), &object.id, &ticket); status != OBJ_OK) {
      worst = std::max(
          worst, report(library_failure(status, "ticket " + object.spelling).error(), global));
      continue;
    }
    char text[OBJ_TICKET_TEXT_BYTES];
    obj_ticket_to_text(&ticket, text);
    const std::string line = global.json ? json_line({{"id", id_text(object.id)}, {"ticket", text}})
                                         : std::string(text) + "\n";
    OBJ_DO(print(line));
  }
  return worst;
}

}  // namespace objctl
