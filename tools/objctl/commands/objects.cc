// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/objects.cc -- `objctl rm`: delete objects.
#include <algorithm>
#include <span>
#include <vector>

#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

constexpr size_t kDeletesAtOnce = 256;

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
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite, kDeletesAtOnce));
  uint64_t total = 0;
  const Outcome<void> finished = delete_pages(session, prefix, total);
  OBJ_DO(print(global.json ? json_line({{"deleted", total}})
                           : "deleted " + std::to_string(total) +
                                 (total == 1 ? " object\n" : " objects\n")));
  if (!finished) return std::unexpected(finished.error());
  return kExitOk;
}

// libobj gives the cause of the first failure only. Returns the worst exit code.
int remove_named(const Session& session, std::span<const ObjectName> objects,
                 const GlobalOptions& global) {
  std::vector<obj_id> ids;
  for (const ObjectName& object : objects) ids.push_back(object.id);
  std::vector<int> statuses(ids.size());
  const int first = obj_delete_many(session.get(), ids.data(), ids.size(), statuses.data());
  int worst = kExitOk;
  for (size_t i = 0; i < ids.size(); i++) {
    if (statuses[i] == OBJ_OK) continue;
    Failure failure = library_failure(statuses[i], "rm " + objects[i].spelling).error();
    if (worst != kExitOk) {
      failure.cause = statuses[i] == first ? "as above" : obj_status_name(statuses[i]);
    }
    worst = std::max(worst, report(failure, global));
    if (statuses[i] == OBJ_EDISCONNECTED) break;
  }
  return worst;
}

}  // namespace

Outcome<int> run(const RmOptions& options, const GlobalOptions& global) {
  if (options.name_prefix) return remove_by_prefix(*options.name_prefix, global);
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite, kDeletesAtOnce));
  return remove_named(session, options.objects, global);
}

}  // namespace objctl
