// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/stored_files.hh"

#include <algorithm>
#include <thread>
#include <vector>

#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

constexpr int32_t kFileProbeMs = 1000;
constexpr size_t kFilesPerPage = 1024;

obj_range_options cancellable_read() {
  obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
  how.is_cancelled = [](void*) { return Interruption::noted() ? 1 : 0; };
  return how;
}

}  // namespace

StoredFile StoredFile::of(const ObjectName& object, const obj_item& item) {
  const obj_info& info = item.entry.info;
  return {object,          item.version,
          info.data_bytes, info.metadata_bytes,
          item.part_bytes, item.part_bytes != 0 ? item.entry.scope : "",
          info.state,      item.mode};
}

obj_item StoredFile::item() const {
  obj_item item = {};
  item.entry.info.id = object.id;
  item.entry.info.state = state;
  item.entry.info.data_bytes = size_bytes;
  scope.copy(item.entry.scope, OBJ_SCOPE_BYTES_MAX);
  item.version = version;
  item.part_bytes = part_bytes;
  return item;
}

std::string folder_prefix(std::string_view name) {
  if (name.starts_with("objd://")) name.remove_prefix(name.find('/'));
  while (name.starts_with('/')) name.remove_prefix(1);
  while (name.ends_with('/')) name.remove_suffix(1);
  return std::string(name) + "/";
}

std::string collapsed_prefix(std::string_view name) {
  std::string prefix = folder_prefix(name);
  const auto rest =
      std::ranges::unique(prefix, [](char a, char b) { return a == '/' && b == '/'; });
  prefix.erase(rest.begin(), rest.end());
  return prefix;
}

Outcome<void> check_paths(const std::set<std::string>& names, const std::string& prefix) {
  for (const std::string& name : names) {
    const std::string path = name.substr(prefix.size() - 1) + (name.ends_with('/') ? "" : "/");
    const auto below = names.lower_bound(name + "/");
    std::string cause;
    if (path.contains("//") || path.contains("/./") || path.contains("/../")) {
      cause = "a path within a folder has no `..`, `.` or `//`: rename or remove this file";
    } else if (!name.ends_with('/') && below != names.end() && below->starts_with(name + "/")) {
      cause = "it names both a file and a folder: rename or remove one of them";
    } else if (name.size() > OBJ_NAME_BYTES_MAX) {
      cause = "a name has at most 1024 bytes: shorten the path or --name";
    }
    if (!cause.empty()) return std::unexpected(Failure{OBJ_EINVAL, "name:" + name, cause});
  }
  return {};
}

int64_t Patience::waited_ms() const {
  return std::chrono::floor<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start_)
      .count();
}

int64_t Patience::next_pause_ms() const {
  return std::min(left_ms(), std::clamp<int64_t>(waited_ms() / 8, 50, 2000));
}

bool Patience::pause() const {
  if (left_ms() <= 0 || Interruption::noted()) return false;
  std::this_thread::sleep_for(std::chrono::milliseconds(next_pause_ms()));
  return true;
}

obj_presence StoredFiles::probe(const ObjectName& object) const {
  const int32_t given_ms = timeout_ms_.value_or(OBJ_FOREVER);
  obj_presence found = {};
  obj_lookup(client_, &object.id, 1, given_ms < 0 ? kFileProbeMs : std::min(given_ms, kFileProbeMs),
             &found);
  return found;
}

Outcome<FolderListing> StoredFiles::list(const std::string& prefix, uint32_t flags,
                                         const char* delimiter) const {
  FolderListing folder;
  std::vector<obj_item> items(kFilesPerPage);
  obj_cursor cursor = {};
  while (cursor.done == 0) {
    size_t count = 0;
    const int status = obj_list_items(client_, prefix.c_str(), delimiter, flags, &cursor,
                                      items.data(), items.size(), &count);
    if (status != OBJ_OK) return library_failure(status, "list name:" + prefix);
    for (const obj_item& item : std::span(items).first(count)) {
      const std::string name = item.entry.name;
      if (item.entry.info.state == OBJ_STATE_CREATING || name.empty()) continue;
      folder.files.try_emplace(folder.files.end(), name, StoredFile::of(object_named(name), item));
    }
  }
  folder.gaps = obj_list_gaps(&cursor);
  return folder;
}

bool StoredFiles::has_any(const std::string& prefix) const {
  obj_item item = {};
  obj_cursor cursor = {};
  size_t count = 0;
  while (count == 0 && cursor.done == 0 &&
         obj_list_items(client_, prefix.c_str(), nullptr, kAll, &cursor, &item, 1, &count) ==
             OBJ_OK) {
  }
  return count > 0;
}

Outcome<void> StoredFiles::read(const StoredFile& file, uint64_t offset,
                                std::span<std::byte> buffer) const {
  const obj_range_options how = cancellable_read();
  const obj_item item = file.item();
  const int status = obj_file_read(client_, &item, offset, buffer.data(), buffer.size(),
                                   timeout_ms_.value_or(OBJ_FOREVER), &how);
  if (status != OBJ_OK) return library_failure(status, "get " + file.object.spelling);
  return {};
}

Outcome<std::string> StoredFiles::read_metadata(const StoredFile& file) const {
  std::string text(file.metadata_bytes, '\0');
  obj_range range = {file.object.id, 0, text.size(), text.data(), 0, 0, 0};
  obj_range_options how = cancellable_read();
  how.flags = OBJ_RANGE_NO_WAIT | OBJ_RANGE_METADATA;
  how.if_versions = &file.version;
  const int status = obj_read_ranges(client_, &range, 1, timeout_ms_.value_or(OBJ_FOREVER), &how);
  if (status != OBJ_OK) return library_failure(status, "get " + file.object.spelling);
  return text;
}

Outcome<void> StoredFiles::unlink(std::span<const StoredFile> files, uint64_t mark_version) const {
  std::vector<obj_id> ids;
  std::vector<uint64_t> versions;
  for (const StoredFile& file : files) {
    ids.push_back(file.object.id);
    versions.push_back(file.is_gone() ? 0 : file.version);
  }
  obj_delete_options how = OBJ_DELETE_OPTIONS_INIT;
  how.if_versions = versions.data();
  how.mark_version = mark_version;
  std::vector<int> statuses(ids.size());
  const int first = obj_delete_with(client_, ids.data(), ids.size(), &how, statuses.data());
  for (size_t i = 0; i < ids.size(); i++) {
    if (statuses[i] == OBJ_OK || statuses[i] == OBJ_ENOTFOUND || statuses[i] == OBJ_EEXISTS)
      continue;
    Failure failure = library_failure(statuses[i], "rm " + files[i].object.spelling).error();
    if (statuses[i] != first) failure.cause = obj_status_name(statuses[i]);
    return std::unexpected(failure);
  }
  return {};
}

}  // namespace objctl
