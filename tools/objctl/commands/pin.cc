// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/pin.cc -- `objctl pin` and `objctl unpin`: keep objects on behalf of an
// owner.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/each_object.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {

Outcome<int> run(const PinOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  return for_each_object(options.objects, "pin", global, [&](const obj_id& id) {
    return obj_pin(session.get(), &id, options.owner.c_str());
  });
}

Outcome<int> run(const UnpinOptions& options, const GlobalOptions& global) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  return for_each_object(options.objects, "unpin", global, [&](const obj_id& id) {
    return obj_unpin(session.get(), &id, options.owner.c_str());
  });
}

}  // namespace objctl
