// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put_folder.cc -- `objctl put` of a folder: an object for each of its files,
// under a mark. See docs/internals/folders.md.
#include <algorithm>
#include <filesystem>
#include <ranges>

#include "base/files.hh"
#include "tools/objctl/commands/folder_writer.hh"
#include "tools/objctl/commands/put.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/local_folder.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

std::unexpected<Failure> cannot_put(const std::string& path, const char* cause) {
  return std::unexpected(Failure{OBJ_EINVAL, "put " + path, cause});
}

// Puts of the same paths have the same mark, so that a retry takes over from a killed put.
std::string mark_of(const std::string& prefix, const LocalFolder& local, bool is_sole) {
  if (is_sole) return prefix + std::string(obj::kSoleMark);
  std::string key;
  for (const std::string& name : std::views::keys(local.entries))
    key = id_text(object_named(key.append(name)).id);
  return prefix + std::string(obj::kMarkPrefix) + key.substr(0, 16) + "/";
}

class FolderPut {
 public:
  FolderPut(PutOptions options, const GlobalOptions& global, std::string prefix,
            const LocalFolder& local)
      : options_(std::move(options)), global_(global), prefix_(std::move(prefix)), local_(local) {
    options_.inherits = false;
  }

  Outcome<void> store() {
    if (mark_name_.size() > OBJ_NAME_BYTES_MAX)
      return cannot_put(options_.file, "a folder's name has at most 996 bytes: shorten --name");
    OBJ_TRY(Session session,
            Session::open(global_, Session::Access::kWrite, Session::kDaemonDefault));
    OBJ_TRY(std::string metadata, metadata_of(options_));
    FolderWriter writer(std::move(session), options_, global_, std::move(metadata), written_);
    const StoredFiles files(writer.session(), global_);
    const Interruption interruption;
    OBJ_DO(put_mark(writer, files));
    OBJ_DO(list(files));
    OBJ_DO(check());
    if (found_.empty() && !written_.has_changed_others) OBJ_DO(limit_mark(writer));
    OBJ_DO(remove(files, true));

    Progress progress(options_.file, local_.size_bytes, Progress::unless(options_.no_progress));
    for (const auto& [name, entry] : local_.entries) {
      if (Interruption::noted()) return interrupted("put " + options_.file);
      const StoredFile& old =
          found_.try_emplace(name, StoredFile{object_named(name)}).first->second;
      if (name.ends_with('/') && !options_.replace && old.version != 0 && !old.is_gone()) continue;
      OBJ_DO(writer.add(options_.file + "/" + name.substr(prefix_.size()), entry, old,
                        mark_.version, progress));
      // Of puts that race, the one that gets the first file wins.
      if (name == local_.entries.begin()->first) OBJ_DO(writer.flush());
    }
    OBJ_DO(writer.flush());
    OBJ_DO(check_source());
    OBJ_DO(remove(files, false));
    return end_mark(files);
  }

  // After a failure, removes the new files. The mark stays unless the folder is as it was.
  void undo(const Failure& failure) const {
    if (mark_.version == 0) return;
    const auto session = Session::open(global_, Session::Access::kWrite, Session::kDaemonDefault);
    if (!session) return;
    const StoredFiles files(*session, global_);
    const bool is_undone = files.unlink(written_.added, mark_.version).has_value();
    if (is_undone && !written_.has_changed_others && !failure.may_have_changed)
      (void)end_mark(files);
  }

  [[nodiscard]] size_t other_count() const { return other_count_; }

 private:
  [[nodiscard]] obj_put_options mark_options() const {
    obj_put_options how = library_options(options_);
    how.flags = OBJ_PUT_FILE | (how.flags & (OBJ_PUT_DURABLE | OBJ_PUT_NOT_DURABLE));
    how.name = mark_name_.c_str();
    return how;
  }

  // A mark that it takes over stands for changes that it cannot undo.
  Outcome<void> put_mark(FolderWriter& writer, const StoredFiles& files) {
    obj_put_options how = mark_options();
    how.scope = "";
    how.ttl_ms = 0;
    for (const Patience patience(global_);;) {
      obj_item old = {};
      const int status = obj_file_stat(files.client(), how.name, OBJ_LIST_PARTIAL, &old);
      if (status != OBJ_OK && status != OBJ_ENOTFOUND) return library_failure(status, what_);
      written_.has_changed_others = status == OBJ_OK;
      how.flags = (how.flags & ~OBJ_PUT_REPLACE) |
                  (status == OBJ_OK && options_.replace ? OBJ_PUT_REPLACE : 0);
      const Outcome<uint64_t> put = writer.put_mark(how);
      mark_.version = put.value_or(0);
      if (put) return {};
      Failure failure{put.error().status, what_, put.error().cause};
      if (failure.status == OBJ_EEXISTS && options_.replace) continue;
      if (failure.status == OBJ_EEXISTS)
        failure.cause =
            "another put of these files has not finished: wait for it, or pass --replace";
      if (failure.status != OBJ_EBUSY) return std::unexpected(failure);
      failure.cause += ": wait for it, or put that folder again with --delete";
      if (!patience.pause()) return std::unexpected(failure);
    }
  }

  // The mark may end with the files only if that leaves no others behind.
  Outcome<void> limit_mark(FolderWriter& writer) {
    obj_put_options how = mark_options();
    if (how.ttl_ms == 0 && *how.scope == '\0') return {};
    how.flags |= OBJ_PUT_IF_VERSION;
    how.if_version = how.mark_version = mark_.version;
    const Outcome<uint64_t> put = writer.put_mark(how);
    if (!put) return std::unexpected(Failure{put.error().status, what_, put.error().cause});
    mark_.version = *put;
    return {};
  }

  [[nodiscard]] Outcome<void> end_mark(const StoredFiles& files) const {
    obj_delete_options how = OBJ_DELETE_OPTIONS_INIT;
    how.if_versions = &mark_.version;
    how.mark_version = mark_.version;
    int status = OBJ_OK;
    if (obj_delete_with(files.client(), &mark_.object.id, 1, &how, &status) == OBJ_OK) return {};
    auto failure = library_failure(status, what_);
    failure.error().may_have_changed = true;
    if (status == OBJ_ENOTFOUND)
      failure.error().cause =
          "the folder was replaced or removed meanwhile, or has expired: put it again";
    return failure;
  }

  // A file that the listing lacks fails its put, but --delete would leave it.
  Outcome<void> list(const StoredFiles& files) {
    for (const Patience patience(global_);;) {
      OBJ_TRY(FolderListing listing, files.list(prefix_, StoredFiles::kAll));
      found_ = std::move(listing.files);
      found_.erase(mark_name_);
      if (!options_.removes_others || (listing.gaps & ~OBJ_GAP_MISSING) == 0) return {};
      if (!patience.pause())
        return std::unexpected(Failure{OBJ_EUNAVAILABLE, what_, obj_gap_text(listing.gaps)});
    }
  }

  Outcome<void> check() {
    const auto names = std::views::keys(local_.entries);
    std::set<std::string> all(names.begin(), names.end());
    std::string example;
    for (const auto& [name, file] : found_) {
      const bool is_gap = obj::is_gap_name(name) && file.is_gone();
      if (is_gap && !options_.removes_others) warn(what_, obj_gap_text(OBJ_GAP_CRASH), global_);
      if (obj::is_mark(name) || is_gap) continue;
      if (local_.entries.contains(name)) {
        if (options_.replace || file.is_gone() || name.ends_with('/')) continue;
        return std::unexpected(Failure{OBJ_EEXISTS, "put " + file.object.spelling,
                                       "it exists: pass --replace, or another --name"});
      }
      if ((options_.removes_others || !name.ends_with('/')) && other_count_++ == 0)
        example = file.object.spelling;
      if (!options_.removes_others) all.insert(name);
    }
    OBJ_DO(check_paths(all, prefix_));
    if (other_count_ == 0 || options_.removes_others) return {};
    warn(options_.file,
         "stored files that this folder lacks stay: " + std::to_string(other_count_) +
             ", such as " + example + "; --delete removes them",
         global_);
    return {};
  }

  // Whether the stored name must go before the local files can be put.
  [[nodiscard]] bool is_in_way(const std::string& name, const StoredFile& file) const {
    if (obj::is_mark(name) || (obj::is_gap_name(name) && file.is_gone())) return true;
    for (size_t end = name.find('/', prefix_.size()); end != std::string::npos;
         end = name.find('/', end + 1)) {
      if (local_.entries.contains(name.substr(0, end))) return true;
    }
    const auto below = local_.entries.lower_bound(name + "/");
    return below != local_.entries.end() && below->first.starts_with(name + "/");
  }

  // The others go last, so that a put that fails early has removed none of them.
  Outcome<void> remove(const StoredFiles& files, bool is_early) {
    std::vector<StoredFile> others;
    for (const auto& [name, file] : found_) {
      if (options_.removes_others && !local_.entries.contains(name) &&
          is_in_way(name, file) == is_early)
        others.push_back(file);
    }
    if (others.empty()) return {};
    written_.has_changed_others = true;
    if (!is_early) written_.added.clear();  // they are all that the folder has from now on
    return files.unlink(others, mark_.version);
  }

  [[nodiscard]] Outcome<void> check_source() const {
    OBJ_TRY(const LocalFolder now, LocalFolder::scan(options_.file, prefix_));
    const auto [before, after] = std::ranges::mismatch(local_.entries, now.entries);
    if (before == local_.entries.end() && after == now.entries.end()) return {};
    const bool is_added = before == local_.entries.end() ||
                          (after != now.entries.end() && after->first < before->first);
    return changed_meanwhile(options_.file + "/" +
                             (is_added ? after : before)->first.substr(prefix_.size()));
  }

  PutOptions options_;
  const GlobalOptions& global_;
  const std::string prefix_;
  const LocalFolder& local_;
  const std::string what_ = "put name:" + prefix_;
  const std::string mark_name_ = mark_of(prefix_, local_, options_.removes_others);
  StoredFile mark_{object_named(mark_name_)};
  StoredFolder found_;  // at the start, without that mark
  size_t other_count_ = 0;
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
  if (options.removes_others && local.file_count == 0) {
    return cannot_put(options.file,
                      "it has no files, so --delete would remove all stored ones: `objctl rm "
                      "--prefix` does that");
  }
  FolderPut put(options, global, prefix, local);
  if (const Outcome<void> stored = put.store(); !stored) {
    put.undo(stored.error());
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
