// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/get_folder.hh"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "tools/objctl/io/folder_reader.hh"
#include "tools/objctl/io/folder_search.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/output_file.hh"
#include "tools/objctl/io/stored_files.hh"
#include "tools/objctl/term/progress.hh"

namespace objctl {
namespace {

constexpr mode_t kNewFolderMode = 0777;  // less the umask

// Fails if something in the folder `at` is in the way of `path`.
Outcome<void> check_way(std::filesystem::path at, const std::filesystem::path& path) {
  const std::filesystem::path file = at / path;
  for (const std::filesystem::path& step : path) {
    at /= step;
    struct stat about = {};
    if (step.empty() || ::lstat(at.c_str(), &about) != 0) break;
    if (at == file ? S_ISREG(about.st_mode) : S_ISDIR(about.st_mode)) continue;
    const std::string kind = at == file ? "no regular file" : "no folder";
    return std::unexpected(Failure{OBJ_EINVAL, at,
                                   "it is " + (S_ISLNK(about.st_mode) ? "a symbolic link" : kind) +
                                       ": remove it, or name another target"});
  }
  return {};
}

// Makes and opens a folder below `root`. It follows no link, not even one that appears meanwhile.
Outcome<Descriptor> make_way(const std::string& root, const std::filesystem::path& path,
                             const std::string& label) {
  constexpr int kFolder = O_PATH | O_DIRECTORY | O_CLOEXEC;
  Descriptor folder(::open(root.c_str(), kFolder));
  for (const std::filesystem::path& step : path) {
    if (!folder.is_open()) break;
    if (::mkdirat(folder.get(), step.c_str(), kNewFolderMode) != 0 && errno != EEXIST) {
      return system_failure(errno, label);
    }
    folder = Descriptor(::openat(folder.get(), step.c_str(), kFolder | O_NOFOLLOW));
  }
  if (!folder.is_open()) return system_failure(errno, label);
  return folder;
}

struct FolderGet {
  Outcome<void> check() {
    std::set<std::string> names;
    for (const auto& [name, file] : stored) {
      names.insert(name);
      if (name.ends_with('/')) continue;
      size_bytes += file.manifest.size_bytes;
      file_count++;
    }
    OBJ_DO(check_paths(names, prefix));
    for (const auto& name : names) OBJ_DO(check_way(options.file, name.substr(prefix.size())));
    return {};
  }

  Outcome<void> write_file(FolderReader& reader, StoredFolder::const_iterator file,
                           const std::string& path, const std::string& label, Progress& progress) {
    OBJ_TRY(OutputFile output, OutputFile::replace(path, label));
    const auto write = [&](std::span<const std::byte> bytes) -> Outcome<void> {
      if (Interruption::noted()) return interrupted(label);
      progress.advance(bytes.size());
      return write_whole(output.fd(), bytes, label);
    };
    const Outcome<void> read = reader.read(file, stored.end(), write);
    if (Interruption::noted()) return interrupted(label);
    const int status = read ? OBJ_OK : read.error().status;
    if (options.partial && (status == OBJ_ELOST || status == OBJ_ENOTFOUND)) {
      warn(read.error().what, "it is left out: " + read.error().cause, global);
      file_count--;
      size_bytes -= file->second.manifest.size_bytes;
      return {};
    }
    OBJ_DO(read);
    OBJ_TRY(const bool is_executable, reader.is_executable(file->second));
    if (is_executable) OBJ_DO(output.make_executable());
    return output.commit(options.sync);
  }

  Outcome<void> write_into(const std::string& root) {
    Progress progress(options.file, size_bytes, Progress::unless(options.no_progress));
    FolderReader reader(session, global);
    for (auto file = stored.cbegin(); file != stored.cend(); ++file) {
      const std::filesystem::path path = file->first.substr(prefix.size());
      const std::string label = options.file / path;
      OBJ_TRY(const Descriptor folder, make_way(root, path.parent_path(), label));
      if (file->first.ends_with('/')) continue;
      const std::filesystem::path opened = "/proc/self/fd/" + std::to_string(folder.get());
      OBJ_DO(write_file(reader, file, opened / path.filename(), label, progress));
    }
    return {};
  }

  // Another process has made the target meanwhile, as the ranks of one host do.
  [[nodiscard]] Outcome<void> move_files(const std::filesystem::path& from) const {
    for (const auto& [name, file] : stored) {
      const std::filesystem::path path = name.substr(prefix.size());
      const std::string label = options.file / path;
      OBJ_TRY(const Descriptor folder, make_way(options.file, path.parent_path(), label));
      if (name.ends_with('/')) continue;
      if (::renameat(AT_FDCWD, (from / path).c_str(), folder.get(), path.filename().c_str()) != 0 &&
          (errno != ENOENT || !options.partial)) {
        return system_failure(errno, label);
      }
    }
    return {};
  }

  // A new folder gets its name only when it is complete.
  Outcome<void> write() {
    const Interruption interruption;
    std::error_code problem;
    if (std::filesystem::exists(options.file, problem)) return write_into(options.file);
    const auto target = std::filesystem::path(options.file + "/").parent_path();
    const auto partial = target.parent_path() / (".objctl-partial-" + random_object().spelling);
    create_directories(partial, problem);
    if (problem) return system_failure(problem.value(), options.file);
    Outcome<void> written = write_into(partial);
    if (written && ::rename(partial.c_str(), target.c_str()) != 0) {
      const bool is_taken = errno == ENOTEMPTY || errno == EEXIST;
      written = is_taken ? move_files(partial) : system_failure(errno, options.file);
    }
    remove_all(partial, problem);
    return written;
  }

  const Session& session;
  const GetOptions& options;
  const GlobalOptions& global;
  const std::string& prefix;
  const StoredFolder& stored;
  uint64_t size_bytes = 0;
  uint64_t file_count = 0;
};

}  // namespace

bool can_take_folder(const GetOptions& options) {
  return !options.file.empty() && options.file != "-" && !options.metadata_only;
}

Outcome<bool> get_folder(const Session& session, const GetOptions& options,
                         const GlobalOptions& global, bool awaits_absent) {
  const auto start = std::chrono::steady_clock::now();
  if (!can_take_folder(options)) {
    const std::string prefix = folder_prefix(name_in(options.object));
    if (prefix == "/" || !StoredFiles(session, global).has_any(prefix)) return false;
    return std::unexpected(Failure{OBJ_ENOTFOUND, "get " + options.object.spelling,
                                   "it is a folder: name a target folder, without --metadata"});
  }
  OBJ_TRY(const std::optional<FoundFolder> found,
          find_folder(session, {options.object, awaits_absent, options.partial}, global));
  if (!found) return false;
  FolderGet job{session, options, global, found->prefix, found->files};
  OBJ_DO(job.check());
  OBJ_DO(job.write());
  if (options.sync) {  // for the names of new folders
    const Descriptor root(::open(options.file.c_str(), O_RDONLY | O_CLOEXEC));
    if (!root.is_open() || ::syncfs(root.get()) != 0) return system_failure(errno, options.file);
  }
  if (!global.json) return true;
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
  OBJ_DO(print(json_line({{"name", job.prefix},
                          {"file", options.file},
                          {"files", job.file_count},
                          {"bytes", job.size_bytes},
                          {"seconds", took.count()}})));
  return true;
}

}  // namespace objctl
