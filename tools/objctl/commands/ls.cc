// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/ls.cc -- `objctl ls`: the objects on this node.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/inventory.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

constexpr size_t kWriteBytes = size_t{1} << 18;

// In memory and in storage, each once though objects go to and fro meanwhile: what came back before
// storage was asked is in memory the second time. Without an order it ends at the limit.
Outcome<std::vector<obj_info>> collect(const Session& session, const LsOptions& options) {
  const bool may_stop = options.order.key == ListingOrder::Key::kNone;
  const uint64_t enough = may_stop ? options.limit.value_or(UINT64_MAX) : UINT64_MAX;
  std::vector<obj_info> found;
  OBJCTL_DO(collect(obj_list, session, options.filter, enough, "ls", found));
  if (found.size() >= enough) return found;
  const size_t in_memory = found.size();
  OBJCTL_DO(collect(obj_list_stored, session, options.filter, UINT64_MAX, "ls", found));
  if (found.size() == in_memory) return found;
  OBJCTL_DO(collect(obj_list, session, options.filter, UINT64_MAX, "ls", found));
  drop_repeated(found);
  return found;
}

// Fills in what obj_list() does not know. False if the object is gone by now.
Outcome<bool> complete(const Session& session, obj_info& info) {
  const obj_id id = info.id;
  const int status = obj_stat(session.get(), &id, &info);
  if (status == OBJ_ENOTFOUND) return false;
  if (status != OBJ_OK) return library_failure(status, "ls");
  return true;
}

Outcome<void> show(const Session& session, std::vector<obj_info>& infos, const LsOptions& options,
                   bool as_json) {
  std::string text = as_json ? "" : listing_header(options.columns);
  for (obj_info& info : infos) {
    if (options.columns.is_long) {
      OBJCTL_TRY(const bool is_here, complete(session, info));
      if (!is_here) continue;
    }
    text +=
        as_json ? listing_json(info, options.columns.is_long) : listing_row(info, options.columns);
    if (text.size() < kWriteBytes) continue;
    OBJCTL_DO(print(text));
    text.clear();
  }
  return print(text);
}

}  // namespace

Outcome<int> run(const LsOptions& options, const GlobalOptions& global) {
  OBJCTL_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJCTL_TRY(std::vector<obj_info> infos, collect(session, options));
  sort_listing(infos, options.order);
  if (options.limit && infos.size() > *options.limit) infos.resize(*options.limit);
  OBJCTL_DO(show(session, infos, options, global.json));
  return kExitOk;
}

}  // namespace objctl
