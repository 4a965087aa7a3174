// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put_folder.cc -- `objctl put` of a folder: an object for each of its files,
// under a mark. See docs/internals/folders.md.
#include <algorithm>
#include <filesystem>

#include "tools/objctl/commands/folder_writer.hh"
#include "tools/objctl/commands/put.hh"
#include "tools/objctl/io/folder_marks.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/local_folder.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

std::unexpected<Failure> cannot_put(const std::string& path, const char* cause) {
  return std::unexpected(Failure{OBJ_EINVAL, "put " + path, cause});
}

class FolderPut {
 public:
  FolderPut(const PutOptions& options, const GlobalOptions& global, std::string prefix,
            const LocalFolder& local)
      : options_(options), global_(global), prefix_(std::move(prefix)), local_(local) {}

  Outcome<void> store() {
    OBJ_TRY(Session session, Session::open(global_, Session::Access::kWrite, kFolderRequests));
    OBJ_TRY(std::string metadata, metadata_of(options_));
    FolderWriter writer(std::move(session), options_, global_, std::move(metadata), written_,
                        [this](const StoredFiles& files) { return check_mark(files); });
    const StoredFiles files = writer.files();
    OBJ_TRY(found_, files.list(prefix_));
    OBJ_DO(check(files));
    paths_ = changed_paths();
    has_mark_ = true;
    OBJ_DO(put_mark(files));
    const Interruption interruption;
    Progress progress(options_.file, local_.size_bytes, Progress::unless(options_.no_progress));
    for (const std::string& name : local_.names) {
      if (Interruption::noted()) return interrupted("put " + options_.file);
      const auto old = found_.files.find(name);
      OBJ_DO(writer.add(options_.file + "/" + name.substr(prefix_.size()),
                        old != found_.files.end() ? old->second : StoredFile{object_named(name)},
                        progress));
      // Of puts that race, the one that gets the first file wins.
      if (name == *local_.names.begin()) OBJ_DO(writer.flush());
    }
    OBJ_DO(writer.flush());
    OBJ_DO(check_mark(files));
    return finish(files);
  }

  // After a failure, removes the new files. The mark stays if a file of this put does.
  void undo() const {
    if (!has_mark_) return;
    const auto session = Session::open(global_, Session::Access::kWrite, kFolderRequests);
    if (!session) return;
    const StoredFiles files(*session, global_);
    free_unused_parts(files, written_);
    if (!files.unlink(written_.added)) return;
    const auto versions = files.versions_of(written_.replaced);
    if (!versions) return;
    bool has_own = false;
    for (size_t i = 0; i < versions->size(); i++) {
      has_own = has_own || (*versions)[i] == written_.replaced[i].version;
    }
    if (has_own) {
      (void)put_mark(files);  // another put may have removed it
    } else if (!written_.is_unknown) {
      (void)files.erase({&mark_.id, 1}, "");
    }
  }

  [[nodiscard]] size_t other_count() const { return others_.size(); }

 private:
  Outcome<void> check(const StoredFiles& files) {
    if (name_in(mark_).size() > OBJ_NAME_BYTES_MAX)
      return cannot_put(options_.file, "a folder's name has at most 996 bytes: shorten --name");
    for (size_t end = prefix_.find('/'); end != prefix_.npos; end = prefix_.find('/', end + 1)) {
      OBJ_TRY(const StoredFile parent, files.find(object_named(prefix_.substr(0, end))));
      if (!parent.exists()) continue;
      return cannot_put(parent.object.spelling, "it is a file: remove it, or pass another --name");
    }
    std::set<std::string> all = local_.names;
    for (const auto& [name, file] : found_.files) {
      if (!file.exists()) continue;
      if (!local_.names.contains(name)) {
        if (options_.removes_others || !name.ends_with('/')) others_.push_back(file);
        if (!options_.removes_others) all.insert(name);
      } else if (!options_.replace && !file.is_gone() && !name.ends_with('/')) {
        return std::unexpected(Failure{OBJ_EEXISTS, "put " + file.object.spelling,
                                       "it exists: pass --replace, or another --name"});
      }
    }
    OBJ_DO(check_paths(all, prefix_));
    if (others_.empty() || options_.removes_others) return {};
    warn(options_.file,
         "stored files that this folder lacks stay: " + std::to_string(others_.size()) +
             ", such as " + others_.front().object.spelling + "; --delete removes them",
         global_);
    return {};
  }

  [[nodiscard]] MarkedPaths changed_paths() const {
    if (!options_.removes_others) return {local_.names, prefix_};
    std::set<std::string> names = local_.names;
    for (const StoredFile& other : others_) names.emplace(name_in(other.object));
    return {names, prefix_};
  }

  Outcome<void> put_mark(const StoredFiles& files) const {
    const int32_t timeout_ms = global_.timeout_ms.value_or(default_timeout_ms(options_, 0));
    Outcome<void> put = paths_.put({files.client(), timeout_ms}, mark_, library_options(options_));
    if (!put) put.error().what = "put name:" + prefix_;
    return put;
  }

  Outcome<void> check_mark(const StoredFiles& files) const {
    if (files.probe(mark_).status != OBJ_ENOTFOUND) return {};
    return std::unexpected(
        Failure{OBJ_EEXISTS, "put name:" + prefix_,
                "the folder was replaced or removed meanwhile, or has expired: put it again"});
  }

  // All files are stored, so nothing is undone from here on.
  Outcome<void> finish(const StoredFiles& files) {
    has_mark_ = false;
    std::vector<obj_id> marks;
    std::vector<MarkedPaths> rivals;
    for (const auto& [name, mark] : found_.marks) {
      const auto paths =
          mark.is_gone() ? std::nullopt : MarkedPaths::read(files, mark).value_or(std::nullopt);
      const bool is_covered = paths ? paths_.has_all_of(*paths) : mark.state == OBJ_STATE_LOST;
      const bool is_over =
          !paths && !mark.is_gone() && files.probe(mark.object).status == OBJ_ENOTFOUND;
      if (is_covered || is_over || options_.removes_others) marks.push_back(mark.object.id);
      if (!paths || !is_covered) rivals.push_back(paths.value_or(MarkedPaths()));
    }
    if (options_.removes_others) {
      OBJ_DO(files.unlink(others_));
      OBJ_TRY(const bool are_all_found, remove_files_of(rivals, files));
      if (!are_all_found) marks.clear();
    }
    if (marks.size() < found_.marks.size()) {
      warn("put name:" + prefix_,
           "another put or removal had not finished, and a get waits for that; if it was killed, "
           "put the folder again with --delete",
           global_);
    }
    OBJ_DO(files.free_parts(written_.revived));
    OBJ_DO(files.erase(marks, "put name:" + prefix_));
    // A rival may have finished just before the end of its mark.
    if (options_.removes_others && !marks.empty()) OBJ_DO(remove_files_of(rivals, files));
    return files.erase({&mark_.id, 1}, "put name:" + prefix_);
  }

  // Such puts may have gone on since this one began. Returns false if a later put has a mark, whose
  // files cannot be told from theirs.
  Outcome<bool> remove_files_of(const std::vector<MarkedPaths>& rivals, const StoredFiles& files) {
    if (rivals.empty()) return true;
    OBJ_TRY(const FolderListing now, files.list(prefix_));
    for (const auto& [name, mark] : now.marks) {
      if (!found_.marks.contains(name) && name != name_in(mark_)) return false;
    }
    std::vector<StoredFile> theirs;
    for (const auto& [name, file] : now.files) {
      const auto old = found_.files.find(name);
      const bool is_new = old == found_.files.end() || old->second.version != file.version;
      if (!is_new || !file.exists() || local_.names.contains(name)) continue;
      const auto names_it = [&](const MarkedPaths& each) { return each.has(name_in(file.object)); };
      if (std::ranges::any_of(rivals, names_it)) theirs.push_back(file);
    }
    others_.insert(others_.end(), theirs.begin(), theirs.end());
    OBJ_DO(files.unlink(theirs));
    return true;
  }

  const PutOptions& options_;
  const GlobalOptions& global_;
  const std::string prefix_;
  const LocalFolder& local_;
  const ObjectName mark_ = new_mark(prefix_);
  MarkedPaths paths_;
  bool has_mark_ = false;
  FolderListing found_;             // at the start
  std::vector<StoredFile> others_;  // of those, the files that the local folder lacks
  WrittenFiles written_;
};

// Scripts pass it to other commands, so it is quoted only if it could steer a terminal.
std::string printed_name(const std::string& prefix) {
  const std::string name = "name:" + prefix;
  return printable(name) == name ? name : quoted_name(name);
}

}  // namespace

Outcome<int> put_folder(const PutOptions& options, const GlobalOptions& global) {
  const auto start = std::chrono::steady_clock::now();
  std::error_code ignored;
  const auto path = std::filesystem::absolute(options.file + "/", ignored).lexically_normal();
  const std::string own_name = path.parent_path().filename();
  const std::string prefix = collapsed_prefix(options.object ? name_in(*options.object) : own_name);
  if (prefix == "/") return cannot_put(options.file, "a folder needs a name: pass --name");
  if (options.if_version) {
    return cannot_put(options.file, "a folder has no version: pass --replace instead");
  }
  OBJ_TRY(const LocalFolder local, LocalFolder::scan(options.file, prefix));
  FolderPut put(options, global, prefix, local);
  if (const Outcome<void> stored = put.store(); !stored) {
    put.undo();
    return std::unexpected(stored.error());
  }
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  OBJ_DO(print(global.json ? json_line({{"name", prefix},
                                        {"files", local.file_count},
                                        {"data_bytes", local.size_bytes},
                                        {"other_files", put.other_count()},
                                        {"seconds", took.count()}})
                           : printed_name(prefix) + "\n"));
  return kExitOk;
}

}  // namespace objctl
