// SPDX-License-Identifier: Apache-2.0
// tools/objctl/commands/put_folder.cc -- `objctl put` of a folder: an object for each of its files.
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "tools/objctl/commands/put.hh"
#include "tools/objctl/io/input.hh"
#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

constexpr uint64_t kFilePartBytes = uint64_t{8} << 20;

std::unexpected<Failure> cannot_put(const std::string& path, const char* cause) {
  return std::unexpected(Failure{OBJ_EINVAL, "put " + path, cause});
}

struct LocalFolder {
  // Follows symbolic links, since a model in a Hugging Face cache consists of them.
  Outcome<void> add(const std::filesystem::path& path, const std::string& name) {
    std::error_code problem;
    const std::filesystem::path real = std::filesystem::canonical(path, problem);
    if (problem) return system_failure(problem.value(), path);
    if (is_regular_file(real, problem)) {
      names.insert(name);
      size_bytes += file_size(real, problem);
      file_count++;
      return {};
    }
    if (!is_directory(real, problem)) {
      return cannot_put(path, "it is a pipe, a socket or a device: move it out of the folder");
    }
    if (!parents.insert(real).second) {
      return cannot_put(path, "symbolic links form a loop here: remove the link");
    }
    std::filesystem::directory_iterator entry(path, problem);
    if (entry == end(entry)) names.insert(name + "/");
    for (; !problem && entry != end(entry); entry.increment(problem)) {
      OBJ_DO(add(entry->path(), name + "/" + entry->path().filename().string()));
    }
    if (problem) return system_failure(problem.value(), path);
    parents.erase(real);
    return {};
  }

  std::set<std::string> names;  // of files and of empty folders
  uint64_t size_bytes = 0;
  uint64_t file_count = 0;
  std::set<std::string> parents;  // of the path that is being added
};

class FolderPut {
 public:
  FolderPut(const PutOptions& options, const GlobalOptions& global, std::string prefix)
      : options_(options), global_(global), prefix_(std::move(prefix)) {}

  Outcome<void> store(const LocalFolder& local) {
    OBJ_TRY(metadata_, metadata_of(options_));
    OBJ_TRY(Session session, Session::open(global_, Session::Access::kWrite));
    arena_bytes_ = size_bytes_max(session);
    ObjectWriter writer(std::move(session), global_);
    OBJ_TRY(StoredFolder stored, writer.files().list(prefix_));
    OBJ_DO(check(local, stored, writer.files()));
    const Interruption interruption;
    Progress progress(options_.file, local.size_bytes, Progress::unless(options_.no_progress));
    for (const std::string& name : local.names) {
      if (Interruption::noted()) return interrupted("put " + options_.file);
      const StoredFile& old = stored[name];
      if (name.ends_with('/') && old.exists()) continue;
      current_ = {object_named(name)};
      OBJ_DO(store_file(writer, old, progress));
      if (!old.exists()) added_.push_back(current_);
    }
    return {};
  }

  // Removes the new files after a failure, since a part of a folder would look like the whole.
  void undo() const {
    if (added_.empty() && !current_.has_parts()) return;
    const auto session = Session::open(global_, Session::Access::kWrite, Session::kDaemonDefault);
    if (!session) return;
    std::vector<obj_id> ids;
    for (const StoredFile& file : added_) {
      if (file.has_parts()) obj_scope_end(session->get(), file.scope.c_str());
      ids.push_back(file.object.id);
    }
    std::vector<int> statuses(ids.size());
    obj_delete_many(session->get(), ids.data(), ids.size(), statuses.data());
    if (!current_.has_parts()) return;
    const auto now = StoredFiles(*session, global_).find(current_.object);
    if (now && now->scope != current_.scope) obj_scope_end(session->get(), current_.scope.c_str());
  }

 private:
  Outcome<void> check(const LocalFolder& local, const StoredFolder& stored,
                      const StoredFiles& files) const {
    for (size_t end = prefix_.find('/'); end != prefix_.npos; end = prefix_.find('/', end + 1)) {
      OBJ_TRY(const StoredFile parent, files.find(object_named(prefix_.substr(0, end))));
      if (!parent.exists()) continue;
      return cannot_put(parent.object.spelling, "it is a file: remove it, or pass another --name");
    }
    std::set<std::string> all = local.names;
    std::vector<std::string> others;
    for (const auto& [name, file] : stored) {
      if (!file.exists()) continue;
      const bool is_other = all.insert(name).second;
      if (name.ends_with('/')) continue;
      if (is_other) others.push_back(name);
      if (is_other || options_.replace) continue;
      return std::unexpected(Failure{OBJ_EEXISTS, "put " + file.object.spelling,
                                     "it exists: pass --replace, or another --name"});
    }
    OBJ_DO(check_paths(all, prefix_));
    if (others.empty() || global_.json) return {};
    const std::string note =
        "stored files that this folder lacks stay: " + std::to_string(others.size()) +
        ", such as name:" + others.front();
    complain(failure_line({OBJ_OK, options_.file, note}, false));
    return {};
  }

  Outcome<void> store_file(ObjectWriter& writer, const StoredFile& old, Progress& progress) {
    PutOptions each = options_;
    each.object = current_.object;
    each.name = name_in(current_.object);
    each.keep = !each.cache;  // or a large folder would evict its own files
    each.exclusive = each.exclusive && old.version == 0;
    if (!each.exclusive) each.if_version = old.version;
    const std::string path = options_.file + "/" + each.name.substr(prefix_.size());
    OBJ_TRY(Input input, Input::open(path.ends_with('/') ? "/dev/null" : path));
    OBJ_DO(input.measure(arena_bytes_ / 2, Progress::Shown::kNever));
    const auto copy = [&](std::span<std::byte> data) { return input.copy_to(data, progress); };
    // Parts have a lasting scope of their own. Half of the arena leaves room for a replace.
    const char* const inherited = std::getenv("OBJD_SCOPE");
    const bool is_lasting = each.keep && each.ttl_s == 0 && each.scope.empty() &&
                            (inherited == nullptr || *inherited == '\0');
    if (input.size_bytes() <= (is_lasting ? arena_bytes_ / 2 : arena_bytes_)) {
      return writer.put(each, input.size_bytes(), metadata_, copy, old);
    }
    if (!is_lasting) {
      return cannot_put(path,
                        "it is larger than the arena, and a file in parts can have no --cache, "
                        "--ttl, --scope or OBJD_SCOPE");
    }
    each.scope = current_.scope = std::string(kPartsScopePrefix) + random_object().spelling;
    OBJ_DO(store_parts(writer, input.size_bytes(), copy));
    const auto describe = [&](std::span<std::byte> data) -> Outcome<void> {
      std::memcpy(data.data(), &current_.manifest, data.size());
      return {};
    };
    return writer.files().commit(
        current_, [&] { return writer.put(each, sizeof(FileManifest), metadata_, describe, old); });
  }

  Outcome<void> store_parts(ObjectWriter& writer, uint64_t size_bytes,
                            const ObjectWriter::Fill& copy) {
    const uint64_t part_bytes = std::min(kFilePartBytes, arena_bytes_ / 8);
    current_.manifest = {.size_bytes = size_bytes, .part_bytes = part_bytes};
    PutOptions part;
    part.scope = current_.scope;
    part.keep = part.visible = true;
    part.replicas = options_.replicas;
    part.durable = options_.durable;
    for (uint64_t offset = 0; offset < size_bytes; offset += part_bytes) {
      part.object = ObjectName{current_.object.spelling, current_.part(offset / part_bytes).id};
      OBJ_DO(writer.put(part, std::min(part_bytes, size_bytes - offset), "", copy, {}));
    }
    return {};
  }

  const PutOptions& options_;
  const GlobalOptions& global_;
  const std::string prefix_;
  std::string metadata_;
  uint64_t arena_bytes_ = 0;
  StoredFile current_;
  std::vector<StoredFile> added_;
};

}  // namespace

Outcome<int> put_folder(const PutOptions& options, const GlobalOptions& global) {
  const auto start = std::chrono::steady_clock::now();
  std::error_code ignored;
  const auto path = std::filesystem::absolute(options.file + "/", ignored).lexically_normal();
  const std::string own_name = path.parent_path().filename();
  const std::string prefix = folder_prefix(options.object ? name_in(*options.object) : own_name);
  if (prefix == "/") return cannot_put(options.file, "a folder needs a name: pass --name");
  if (options.if_version) {
    return cannot_put(options.file, "a folder has no version: pass --replace instead");
  }
  LocalFolder local;
  OBJ_DO(local.add(options.file, prefix.substr(0, prefix.size() - 1)));
  FolderPut put(options, global, prefix);
  if (const Outcome<void> stored = put.store(local); !stored) {
    put.undo();
    return std::unexpected(stored.error());
  }
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  OBJ_DO(print(global.json ? json_line({{"name", prefix},
                                        {"files", local.file_count},
                                        {"data_bytes", local.size_bytes},
                                        {"seconds", took.count()}})
                           : "name:" + prefix + "\n"));
  return kExitOk;
}

}  // namespace objctl
