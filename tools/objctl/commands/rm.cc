// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/rm.cc -- `objctl rm`: deletes objects, by their ids or by a prefix.
#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "base/files.hh"
#include "base/shell_word.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/stored_files.hh"

namespace objctl {
namespace {

constexpr size_t kDeletesAtOnce = 256;

struct RmOptions {
  std::vector<ObjectName> objects;
  std::optional<std::string> name_prefix{};  // instead of `objects`
  bool force = false;
  bool is_partial = false;  // objects that may stay are no failure
};

// Each folder goes under a mark, so that no reader takes what a failure leaves for the whole.
struct PrefixRemoval {
  Outcome<void> run(const std::string& prefix) {
    const Interruption interruption;
    if (prefix.ends_with('/')) return remove(prefix, OBJ_FILES);
    OBJ_TRY(const FolderListing top, files.list(prefix, StoredFiles::kAll, "/"));
    Outcome<void> all;
    for (const auto& [name, entry] : top.files) {
      if (entry.state != OBJ_STATE_PREFIX || obj::is_mark(name) || !name.ends_with('/')) continue;
      all = remove(name, OBJ_FILES);
      if (!all && all.error().status != OBJ_ENOTOWNER) return all;
    }
    return remove(prefix, OBJ_ALL_NAMES);
  }

  Outcome<void> remove(const std::string& prefix, uint32_t flags) {
    if (is_partial || flags != OBJ_FILES) flags |= OBJ_LIST_PARTIAL;
    std::optional<Patience> patience;
    obj_cursor cursor = {};
    while (cursor.done == 0) {
      if (Interruption::noted()) return interrupted(what);
      uint64_t count = 0;
      const int status = obj_delete_prefix(files.client(), prefix.c_str(), flags, &cursor, &count);
      deleted += count;
      if (status == OBJ_OK) continue;
      const auto failure = library_failure(status, what);
      if (!patience) patience.emplace(global);
      if (status != OBJ_EBUSY || !patience->pause()) return failure;
    }
    gaps |= obj_list_gaps(&cursor);
    return {};
  }

  const StoredFiles files;
  const GlobalOptions& global;
  const std::string what;
  const bool is_partial;
  uint64_t deleted = 0;
  uint32_t gaps = 0;  // why objects may have stayed
};

// The stored folder that a user may mean by `name`. Empty: there is none.
std::string folder_meant(const StoredFiles& files, std::string_view name) {
  std::string given = folder_prefix(name);
  if (given == "/") return "";
  if (files.has_any(given)) return given;
  const std::string collapsed = collapsed_prefix(name);
  return collapsed != given && files.has_any(collapsed) ? collapsed : "";
}

Failure folder_stays(const std::string& what, const std::string& prefix) {
  return {OBJ_EINVAL, what,
          "the folder name:" + prefix + " stays: `objctl rm --prefix " + obj::shell_word(prefix) +
              "` removes it"};
}

// It says how many it deleted, also if it could not finish.
Outcome<int> remove_by_prefix(const RmOptions& options, const GlobalOptions& global) {
  const std::string& prefix = *options.name_prefix;
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite, kDeletesAtOnce));
  const std::string what = "rm --prefix " + prefix;
  PrefixRemoval removal{{session, global}, global, what, options.is_partial};
  const Outcome<void> finished = removal.run(prefix);
  const uint64_t total = removal.deleted;
  OBJ_DO(print(global.json ? json_line({{"deleted", total}})
                           : "deleted " + std::to_string(total) +
                                 (total == 1 ? " object\n" : " objects\n")));
  OBJ_DO(finished);
  if (removal.gaps != 0) {
    const std::string cause = std::string("objects may stay: ") + obj_gap_text(removal.gaps);
    if (!options.is_partial)
      return std::unexpected(Failure{OBJ_EUNAVAILABLE, what, cause + "; --partial accepts that"});
    warn(what, cause, global);
  }
  if (total > 0 || collapsed_prefix(prefix).starts_with(prefix)) return kExitOk;
  const std::string folder = folder_meant({session, global}, prefix);
  if (folder.empty()) return kExitOk;
  return std::unexpected(folder_stays(what, folder));
}

// libobj gives the cause of the first failure only. Returns the worst exit code.
int remove_named(const Session& session, std::span<const ObjectName> objects,
                 const GlobalOptions& global) {
  const std::vector<obj_id> ids = ids_of(objects);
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

// A name with a slash at its end means a folder. Any other may also be an object that has gone, so
// it gets only a warning, and only among the few names that a person would type.
std::vector<ObjectName> may_be_folders(const StoredFiles& files,
                                       std::span<const ObjectName> objects) {
  constexpr size_t kTypedNamesMax = 8;
  std::vector<ObjectName> chosen;
  for (const ObjectName& object : objects) {
    const std::string_view name = name_in(object);
    if (name.empty() || (!name.ends_with('/') && objects.size() > kTypedNamesMax)) continue;
    const obj_presence found = files.probe(object);
    const bool is_marker = name.ends_with('/') && found.status == OBJ_OK && found.data_bytes == 0;
    if (is_marker || found.status == OBJ_ENOTFOUND) chosen.push_back(object);
  }
  return chosen;
}

int check_folders(const StoredFiles& files, std::span<const ObjectName> objects,
                  const GlobalOptions& global) {
  int worst = kExitOk;
  for (const ObjectName& object : objects) {
    const std::string_view name = name_in(object);
    const std::string folder = folder_meant(files, name);
    if (folder.empty()) continue;
    const Failure stays = folder_stays("rm " + object.spelling, folder);
    if (name.ends_with('/')) {
      worst = report(stays, global);
    } else {
      warn(stays.what, stays.cause, global);
    }
  }
  return worst;
}

Outcome<int> run_rm(const RmOptions& options, const GlobalOptions& global) {
  if (options.name_prefix) return remove_by_prefix(options, global);
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite, kDeletesAtOnce));
  const StoredFiles files(session, global);
  const std::vector<ObjectName> folders = may_be_folders(files, options.objects);
  const int of_objects = remove_named(session, options.objects, global);
  return std::max(of_objects, check_folders(files, folders, global));
}

Problem finish_rm(RmOptions& options) {
  if (!options.name_prefix && options.objects.empty()) return "an ID or --prefix is required";
  if (options.name_prefix == "" && !options.force)
    return "an empty --prefix deletes every named object: add --force if you mean that";
  return {};
}

}  // namespace

void add_rm_command(CommandTable& table) {
  const auto rm =
      table.add({"rm", "Delete objects; one that is not there is no error",
                 "  objctl rm name:model-6 name:model-7\n  objctl rm --prefix run-7/\n"},
                run_rm, finish_rm);
  CLI::Option* const objects = add_objects(rm.app, rm.options.objects)->required(false);
  CLI::Option* const prefix =
      add_text(rm.app, "--prefix", rm.options.name_prefix,
               "All objects of the cluster whose name begins with this text")
          ->check(fits_name())
          ->excludes(objects)
          ->type_name("TEXT");
  rm.app
      .add_flag("--force", rm.options.force,
                "Allow an empty prefix, which deletes every named object")
      ->needs(prefix);
  rm.app
      .add_flag("--partial", rm.options.is_partial, "Warn instead of failing if objects may stay")
      ->needs(prefix);
}

}  // namespace objctl
