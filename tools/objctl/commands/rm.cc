// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/rm.cc -- `objctl rm`: delete objects.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/each_object.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

Outcome<void> delete_pages(const Session& session, const std::string& prefix, uint64_t& total) {
  const std::string what = "rm --prefix " + prefix;
  const Interruption interruption;
  obj_cursor cursor = {};
  while (cursor.done == 0) {
    if (Interruption::noted()) return interrupted(what);
    uint64_t deleted = 0;
    const int status =
        obj_delete_prefix(session.get(), prefix.c_str(), OBJ_ALL_NAMES, &cursor, &deleted);
    total += deleted;
    if (status != OBJ_OK) return library_failure(status, what);
  }
  return {};
}

// It says how many it deleted, also if it could not finish.
Outcome<int> remove_by_prefix(const std::string& prefix, const GlobalOptions& global) {
  constexpr size_t kDeletesAtOnce = 256;
  OBJCTL_TRY(const Session session, Session::open(global, Session::Access::kWrite, kDeletesAtOnce));
  uint64_t total = 0;
  const Outcome<void> finished = delete_pages(session, prefix, total);
  OBJCTL_DO(print(global.json ? json_line({{"deleted", total}})
                              : "deleted " + std::to_string(total) +
                                    (total == 1 ? " object\n" : " objects\n")));
  if (!finished) return std::unexpected(finished.error());
  return kExitOk;
}

}  // namespace

Outcome<int> run(const RmOptions& options, const GlobalOptions& global) {
  if (options.name_prefix) return remove_by_prefix(*options.name_prefix, global);
  OBJCTL_TRY(const Session session, Session::open(global, Session::Access::kWrite));
  return for_each_object(options.objects, "rm", global,
                         [&](const obj_id& id) { return obj_delete(session.get(), &id); });
}

}  // namespace objctl
