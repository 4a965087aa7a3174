// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/rm.cc -- `objctl rm`: deletes objects, by their ids or by a prefix.
#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/folder_marks.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

constexpr size_t kDeletesAtOnce = 256;

struct RmOptions {
  std::vector<ObjectName> objects;
  std::optional<std::string> name_prefix{};  // instead of `objects`
  bool force = false;
  bool is_partial = false;  // objects that may stay are no failure
};

// The marks go last, so that no reader takes what a failure leaves for a whole folder.
class PrefixRemoval {
 public:
  PrefixRemoval(const Session& session, std::string prefix, const GlobalOptions& global)
      : files_(session, global), prefix_(std::move(prefix)) {}

  Outcome<void> run() {
    const Interruption interruption;
    const auto take_item = [this](const obj_item& item) { return take(item); };
    OBJ_TRY(const uint32_t gaps, files_.for_each(prefix_, take_item));
    // Only the objects that go now show this gap, so the second listing would miss it.
    gaps_ = gaps & OBJ_GAP_AWAY;
    OBJ_DO(flush());
    OBJ_DO(files_.free_parts(gone_));
    return remove_rest();
  }

  [[nodiscard]] uint64_t deleted() const { return deleted_ - std::min(deleted_, marks_); }
  // Why objects may have stayed: OBJ_GAP_ bits, or 0.
  [[nodiscard]] uint32_t gaps() const { return gaps_; }

 private:
  Outcome<bool> take(const obj_item& item) {
    if (Interruption::noted()) return interrupted(what_);
    if (is_mark(item.entry.name)) {
      marks_found_++;
      return true;
    }
    const bool is_in_folder = std::string_view(item.entry.name).starts_with(folder_);
    if (is_in_folder && !std::exchange(has_begun_, true)) mark_folder();
    if (std::string_view(item.entry.scope).starts_with(kPartsScopePrefix)) {
      // A plain delete would free only its manifest. It takes those that cannot be removed here.
      const auto file = files_.file_of(object_named(item.entry.name), item);
      if (file && file->is_gone()) {
        gone_.push_back(*file);
      } else if (file && file->has_parts() &&
                 file->manifest.state != FileManifest::State::kLeaving && files_.remove(*file)) {
        deleted_++;
        return true;
      }
    }
    ids_.push_back(item.entry.info.id);
    if (ids_.size() == kDeletesAtOnce) OBJ_DO(flush());
    return true;
  }

  // A removal must also work on a node that takes no puts.
  void mark_folder() {
    constexpr int32_t kRoomMs = 100;
    obj_put_options how = OBJ_PUT_OPTIONS_INIT;
    how.scope = "";
    if (MarkedPaths().put({files_.client(), kRoomMs}, new_mark(folder_), how)) marks_found_++;
  }

  // remove_rest() tells of other users' objects.
  Outcome<void> flush() {
    if (ids_.empty()) return {};
    std::vector<int> statuses(ids_.size());
    const int status = obj_delete_many(files_.client(), ids_.data(), ids_.size(), statuses.data());
    ids_.clear();
    deleted_ += static_cast<uint64_t>(std::ranges::count(statuses, OBJ_OK));
    const auto is_final = [](int each) { return each == OBJ_OK || each == OBJ_ENOTOWNER; };
    if (!std::ranges::all_of(statuses, is_final)) return library_failure(status, what_);
    return {};
  }

  Outcome<void> remove_rest() {
    obj_cursor cursor = {};
    const uint64_t before = deleted_;
    while (cursor.done == 0) {
      if (Interruption::noted()) return interrupted(what_);
      uint64_t deleted = 0;
      const int status = obj_delete_prefix(files_.client(), prefix_.c_str(),
                                           OBJ_ALL_NAMES | OBJ_LIST_PARTIAL, &cursor, &deleted);
      deleted_ += deleted;
      marks_ = std::min(marks_found_, deleted_ - before);
      if (status != OBJ_OK) return library_failure(status, what_);
    }
    gaps_ |= obj_list_gaps(&cursor) & ~OBJ_GAP_CRASH;  // what a crash has taken needs no delete
    return {};
  }

  const StoredFiles files_;
  const std::string prefix_;
  const std::string what_ = "rm --prefix " + prefix_;
  const std::string folder_ = prefix_.ends_with('/') ? prefix_ : prefix_ + "/";
  bool has_begun_ = false;
  std::vector<obj_id> ids_;
  std::vector<StoredFile> gone_;
  uint32_t gaps_ = 0;
  uint64_t deleted_ = 0;
  uint64_t marks_found_ = 0;
  uint64_t marks_ = 0;  // among those deleted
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
          "the folder name:" + prefix + " stays: `objctl rm --prefix " + prefix + "` removes it"};
}

// It says how many it deleted, also if it could not finish.
Outcome<int> remove_by_prefix(const RmOptions& options, const GlobalOptions& global) {
  const std::string& prefix = *options.name_prefix;
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kWrite, kDeletesAtOnce));
  PrefixRemoval removal(session, prefix, global);
  const Outcome<void> finished = removal.run();
  const uint64_t total = removal.deleted();
  OBJ_DO(print(global.json ? json_line({{"deleted", total}})
                           : "deleted " + std::to_string(total) +
                                 (total == 1 ? " object\n" : " objects\n")));
  OBJ_DO(finished);
  const std::string what = "rm --prefix " + prefix;
  if (removal.gaps() != 0) {
    const std::string cause = std::string("objects may stay: ") + obj_gap_text(removal.gaps());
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
