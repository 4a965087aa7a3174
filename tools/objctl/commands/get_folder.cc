// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/get_folder.hh"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <filesystem>
#include <iterator>

#include "tools/objctl/io/folder_reader.hh"
#include "tools/objctl/io/folder_search.hh"
#include "tools/objctl/io/interruption.hh"
#include "tools/objctl/io/stored_files.hh"
#include "tools/objctl/io/target_folder.hh"
#include "tools/objctl/term/progress.hh"

namespace objctl {
namespace {

struct FolderGet {
  Outcome<void> write_file(FolderReader& reader, StoredFolder::const_iterator file,
                           Progress& progress) {
    const std::string path = file->first.substr(prefix.size());
    const std::string label = std::filesystem::path(options.file) / path;
    OBJ_TRY(const mode_t mode, reader.mode_of(file->second));
    OBJ_TRY(Descriptor output, S_ISLNK(mode) ? Descriptor() : target.create_file(path, mode));
    std::string link;
    const auto write = [&](std::span<const std::byte> bytes) -> Outcome<void> {
      if (Interruption::noted()) return interrupted(label);
      progress.advance(bytes.size());
      if (output.is_open()) return write_whole(output.get(), bytes, label);
      if (bytes.size() > PATH_MAX) return system_failure(ENAMETOOLONG, label);
      std::ranges::transform(bytes, std::back_inserter(link), std::to_integer<char>);
      return {};
    };
    const Outcome<void> read = reader.read(file, stored.end(), write);
    if (Interruption::noted()) return interrupted(label);
    const int status = read ? OBJ_OK : read.error().status;
    if (options.partial && (status == OBJ_ELOST || status == OBJ_EEXISTS)) {
      warn(read.error().what, "it is left out: " + read.error().cause, global);
      return target.leave_out(path);
    }
    OBJ_DO(read);
    file_count++;
    size_bytes += file->second.size_bytes;
    if (output.is_open()) return output.close(label);
    target.add_link(path, link);
    return {};
  }

  Outcome<void> write() {
    std::set<std::string> names;
    uint64_t listed_bytes = 0;
    for (const auto& [name, file] : stored) {
      names.insert(name);
      listed_bytes += file.size_bytes;
    }
    OBJ_DO(check_paths(names, prefix));
    const Interruption interruption;
    OBJ_DO(target.begin(names, prefix));
    Progress progress(options.file, listed_bytes, Progress::unless(options.no_progress));
    FolderReader reader(session, global);
    for (auto file = stored.cbegin(); file != stored.cend(); ++file) {
      OBJ_DO(file->first.ends_with('/')
                 ? target.create_folder(file->first.substr(prefix.size()), file->second.mode)
                 : write_file(reader, file, progress));
    }
    return target.commit(options.sync);
  }

  const Session& session;
  const GetOptions& options;
  const GlobalOptions& global;
  const std::string& prefix;
  const StoredFolder& stored;
  TargetFolder target{options.file, options.removes_others ? TargetFolder::Others::kDelete
                                    : options.keeps_others ? TargetFolder::Others::kKeep
                                                           : TargetFolder::Others::kRefuse};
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
    if (prefix == "/") return false;
    if (!StoredFiles(session, global).has_any(prefix)) {
      OBJ_DO(find_folder(session, {options.object, false, false}, global));  // it may be lost
      return false;
    }
    return std::unexpected(Failure{OBJ_ENOTFOUND, "get " + options.object.spelling,
                                   "it is a folder: name a target folder, without --metadata"});
  }
  OBJ_TRY(const std::optional<FoundFolder> found,
          find_folder(session, {options.object, awaits_absent, options.partial}, global));
  if (!found) return false;
  FolderGet job{session, options, global, found->prefix, found->files};
  OBJ_DO(job.write());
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
