// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/get_folder.hh"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <thread>

#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/output_file.hh"
#include "tools/objctl/io/stored_files.hh"
#include "tools/objctl/term/progress.hh"

namespace objctl {
namespace {

constexpr size_t kFolderChunkBytes = size_t{8} << 20;
constexpr mode_t kNewFolderMode = 0777;    // less the umask
constexpr int32_t kRelistMs = 500;         // the leader reports no more often
constexpr int32_t kSilentNodeMs = 60'000;  // well above the default node_loss_timeout_s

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

// No listing has the objects of a node that is silent and not yet lost. The leader's count of them
// arrives late, so it is valid only if the leader knew of all dead nodes by then.
Outcome<bool> may_miss_objects(const Session& session, const std::string& what) {
  OBJ_TRY(const Json status, status_report(session, 0));
  const Json& cluster = field(status, "cluster");
  if (!cluster.is_object()) return false;
  OBJ_TRY(const Json report, cluster_report(session, OBJ_STATUS_NODES, what));
  uint64_t alive = 0;
  for (const Json& node : field(report, "nodes")) {
    if (field(node, "status") == "alive") alive++;
  }
  return alive < as_count(field(cluster, "leader_figures", "nodes_alive")).value_or(0) ||
         as_count(field(cluster, "missing_objects")).value_or(0) > 0;
}

struct FolderGet {
  bool is_spelled_as_folder() const { return name_in(options.object).ends_with('/'); }
  bool looks_like_folder() const { return !stored.empty() || is_spelled_as_folder(); }

  bool may_be_object() const {
    const obj_presence found = files.probe(options.object);
    if (found.place == OBJ_PLACE_UNKNOWN) return !looks_like_folder();
    const bool is_marker =
        is_spelled_as_folder() && found.status == OBJ_OK && found.data_bytes == 0;
    return found.place != OBJ_PLACE_NOWHERE && !is_marker;
  }

  Outcome<void> list() {
    OBJ_TRY(stored, files.list(prefix));
    std::erase_if(stored, [](const auto& entry) { return !entry.second.exists(); });
    return {};
  }

  // Without a sign of a folder, the get ends when and how that of an absent object would.
  Outcome<void> check_patience(int64_t waited_ms, std::optional<int32_t> timeout_ms) const {
    const bool is_folder = looks_like_folder();
    const int32_t for_object_ms = options.if_exists ? 0 : timeout_ms.value_or(0);
    const int32_t limit_ms = is_folder ? timeout_ms.value_or(kSilentNodeMs) : for_object_ms;
    if (limit_ms < 0 || waited_ms < limit_ms) return {};
    if (is_folder) {
      return std::unexpected(Failure{OBJ_EUNAVAILABLE, what,
                                     "a silent node may have files of this folder: try again when "
                                     "it is back or lost"});
    }
    return std::unexpected(Failure{limit_ms == 0 ? OBJ_ENOTFOUND : OBJ_ETIMEOUT, what,
                                   "the object was not found, but a silent node may have a folder "
                                   "of this name: end the name with / to wait for that node"});
  }

  // Lists the folder once no node is silent. Returns false if an object takes the name meanwhile.
  Outcome<bool> list_whole(const Session& session, std::optional<int32_t> timeout_ms) {
    for (int64_t waited_ms = 0;; waited_ms += kRelistMs) {
      // A node may return during the listing, or fall silent.
      OBJ_TRY(const bool missed_before, may_miss_objects(session, what));
      OBJ_DO(list());
      OBJ_TRY(const bool misses_now, may_miss_objects(session, what));
      if (!missed_before && !misses_now) return true;
      OBJ_DO(check_patience(waited_ms, timeout_ms));
      std::this_thread::sleep_for(std::chrono::milliseconds(kRelistMs));
      if (may_be_object()) return false;
    }
  }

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

  Outcome<void> write_into(const std::string& root) const {
    Progress progress(options.file, size_bytes, Progress::unless(options.no_progress));
    std::vector<std::byte> buffer(kFolderChunkBytes);
    for (const auto& [name, file] : stored) {
      const std::filesystem::path path = name.substr(prefix.size());
      const std::string label = options.file / path;
      OBJ_TRY(const Descriptor folder, make_way(root, path.parent_path(), label));
      if (name.ends_with('/')) continue;
      const std::filesystem::path opened = "/proc/self/fd/" + std::to_string(folder.get());
      OBJ_TRY(OutputFile output, OutputFile::replace(opened / path.filename(), label));
      const uint64_t end = file.manifest.size_bytes;
      for (uint64_t offset = 0; offset < end && !Interruption::noted(); offset += buffer.size()) {
        const auto chunk = std::span(buffer).first(std::min(buffer.size(), end - offset));
        OBJ_DO(files.read(file, offset, chunk));
        OBJ_DO(write_whole(output.fd(), chunk, label));
        progress.advance(chunk.size());
      }
      if (Interruption::noted()) return interrupted(label);
      OBJ_DO(output.commit(options.sync));
    }
    return {};
  }

  // A new folder gets its name only when it is complete.
  Outcome<void> write() const {
    const Interruption interruption;
    std::error_code problem;
    if (std::filesystem::exists(options.file, problem)) return write_into(options.file);
    const auto target = std::filesystem::path(options.file + "/").parent_path();
    const auto partial = target.parent_path() / (".objctl-partial-" + random_object().spelling);
    create_directories(partial, problem);
    if (problem) return system_failure(problem.value(), options.file);
    Outcome<void> written = write_into(partial);
    if (written && ::rename(partial.c_str(), target.c_str()) != 0) {
      written = system_failure(errno, options.file);
    }
    if (!written) remove_all(partial, problem);
    return written;
  }

  const GetOptions& options;
  StoredFiles files;
  std::string prefix;
  std::string what = "get " + options.object.spelling;
  StoredFolder stored{};
  uint64_t size_bytes = 0;
  uint64_t file_count = 0;
};

}  // namespace

bool can_take_folder(const GetOptions& options) {
  return !options.file.empty() && options.file != "-" && !options.metadata_only;
}

Outcome<bool> get_folder(const Session& session, const GetOptions& options,
                         const GlobalOptions& global) {
  const auto start = std::chrono::steady_clock::now();
  FolderGet job{options, {session, global}, folder_prefix(name_in(options.object))};
  if (job.prefix == "/" || job.prefix.size() > OBJ_NAME_BYTES_MAX) return false;
  if (job.may_be_object()) return false;
  if (can_take_folder(options)) {
    OBJ_TRY(const bool is_listed, job.list_whole(session, global.timeout_ms));
    if (!is_listed) return false;
  } else {
    OBJ_DO(job.list());
  }
  const Outcome<StoredFolder> lost = job.files.list(job.prefix, OBJ_LIST_LOST);
  if (lost && !lost->empty()) {
    return std::unexpected(Failure{OBJ_ELOST, "get name:" + lost->begin()->first,
                                   "it was lost with its node: put it again, or remove it"});
  }
  if (job.stored.empty()) return false;
  if (!lost) return std::unexpected(lost.error());
  if (!can_take_folder(options)) {
    return std::unexpected(Failure{OBJ_ENOTFOUND, job.what,
                                   "it is a folder: name a target folder, without --metadata"});
  }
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
