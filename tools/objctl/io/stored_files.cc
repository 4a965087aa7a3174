// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/stored_files.hh"

#include <algorithm>
#include <bit>

#include "base/containers/take_front.hh"
#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

static_assert(sizeof(FileManifest) == 32 && std::endian::native == std::endian::little);

constexpr int32_t kFileProbeMs = 1000;
constexpr int32_t kFileLookupMs = 10000;
constexpr size_t kFilesPerPage = 1024;

}  // namespace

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

bool is_mark(std::string_view name) {
  if (!name.ends_with('/')) return false;
  name.remove_suffix(1);
  return name.substr(name.rfind('/') + 1).starts_with(kMarkPrefix);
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

obj_presence StoredFiles::probe(const ObjectName& object) const {
  const int32_t given_ms = timeout_ms_.value_or(OBJ_FOREVER);
  obj_presence found = {};
  obj_lookup(client_, &object.id, 1, given_ms < 0 ? kFileProbeMs : std::min(given_ms, kFileProbeMs),
             &found);
  return found;
}

Outcome<StoredFile> StoredFiles::find(const ObjectName& object) const {
  obj_item item = {};
  const int status = obj_describe_item(client_, &object.id, OBJ_CLUSTER, &item);
  if (status == OBJ_ENOTFOUND) return StoredFile{object};
  if (status == OBJ_ELOST) return StoredFile{.object = object, .state = OBJ_STATE_LOST};
  if (status != OBJ_OK) return library_failure(status, object.spelling);
  return file_of(item.entry.name[0] == '\0' ? object : object_named(item.entry.name), item);
}

Outcome<uint32_t> StoredFiles::for_each(const std::string& prefix, const TakeItem& take) const {
  std::vector<obj_item> items(kFilesPerPage);
  obj_cursor cursor = {};
  while (cursor.done == 0) {
    size_t count = 0;
    const int status = obj_list_items(client_, prefix.c_str(), nullptr,
                                      OBJ_CLUSTER | OBJ_LIST_WITH_MISSING | OBJ_LIST_PARTIAL,
                                      &cursor, items.data(), items.size(), &count);
    if (status != OBJ_OK) return library_failure(status, "list name:" + prefix);
    for (const obj_item& item : std::span(items).first(count)) {
      const std::string_view name = item.entry.name;
      if (name.empty() || !name.starts_with(prefix)) continue;
      OBJ_TRY(const bool goes_on, take(item));
      if (!goes_on) return obj_list_gaps(&cursor);
    }
  }
  return obj_list_gaps(&cursor);
}

Outcome<FolderListing> StoredFiles::list(const std::string& prefix) const {
  FolderListing folder;
  const auto add = [&](const obj_item& item) -> Outcome<bool> {
    const std::string name = item.entry.name;
    OBJ_TRY(StoredFile file, file_of(object_named(name), item));
    (is_mark(name) ? folder.marks : folder.files).try_emplace(name, std::move(file));
    return true;
  };
  OBJ_TRY(folder.gaps, for_each(prefix, add));
  return folder;
}

bool StoredFiles::has_any(const std::string& prefix) const {
  bool is_found = false;
  const auto note = [&](const obj_item& /*item*/) { return !(is_found = true); };
  return prefix.size() <= OBJ_NAME_BYTES_MAX && for_each(prefix, note) && is_found;
}

Outcome<StoredFile> StoredFiles::file_of(const ObjectName& object, const obj_item& item) const {
  const obj_info& info = item.entry.info;
  StoredFile plain{object, item.version, {.size_bytes = info.data_bytes},
                   "",     info.state,   info.metadata_bytes};
  if (!std::string_view(item.entry.scope).starts_with(kPartsScopePrefix) || !plain.exists())
    return plain;
  StoredFile file = plain;
  file.scope = item.entry.scope;
  if (file.is_gone()) return file;
  const auto manifest = read(plain, 0, std::as_writable_bytes(std::span(&file.manifest, 1)));
  if (!manifest) {
    const int status = manifest.error().status;
    if (status == OBJ_ENOTFOUND) return StoredFile{object};
    if (status == OBJ_EEXISTS) return find(object);
    if (status != OBJ_ELOST) return std::unexpected(manifest.error());
    file.state = OBJ_STATE_LOST;
    return file;
  }
  if (file.manifest.magic == plain.manifest.magic &&
      (file.manifest.part_bytes > 0 || !file.exists())) {
    return file;
  }
  return std::unexpected(
      Failure{OBJ_EINVAL, object.spelling, "this objctl does not know the file's format"});
}

Outcome<void> StoredFiles::read(const StoredFile& file, uint64_t offset,
                                std::span<std::byte> buffer) const {
  const uint64_t part_bytes = file.manifest.part_bytes > 0 ? file.manifest.part_bytes : UINT64_MAX;
  obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
  how.flags = OBJ_RANGE_NO_WAIT;
  if (!file.has_parts()) how.if_versions = &file.version;
  how.is_cancelled = [](void*) { return Interruption::noted() ? 1 : 0; };
  while (!buffer.empty()) {
    obj_range range = {};
    range.id = file.has_parts() ? file.part(offset / part_bytes).id : file.object.id;
    range.offset = offset % part_bytes;
    range.size_bytes = std::min(buffer.size(), part_bytes - range.offset);
    range.buffer = buffer.data();
    const int status = obj_read_ranges(client_, &range, 1, timeout_ms_.value_or(OBJ_FOREVER), &how);
    if (status == OBJ_ENOTFOUND && file.has_parts()) {
      return std::unexpected(Failure{status, "get " + file.object.spelling,
                                     "a part is gone: try again, or put the file again"});
    }
    if (status != OBJ_OK) return library_failure(status, "get " + file.object.spelling);
    offset += range.size_bytes;
    buffer = buffer.subspan(range.size_bytes);
  }
  return {};
}

Outcome<void> StoredFiles::replace(const StoredFile& old,
                                   const std::function<Outcome<void>()>& publish) const {
  if (!old.has_parts() || old.manifest.state == FileManifest::State::kLeaving) return publish();
  return with_intent(old, [&]() -> Outcome<void> {
    OBJ_DO(publish());
    return end_scope(old.scope);
  });
}

Outcome<void> StoredFiles::commit(const StoredFile& file,
                                  const std::function<Outcome<void>()>& publish) const {
  return with_intent(file, [&]() -> Outcome<void> {
    obj_scope_options how = OBJ_SCOPE_OPTIONS_INIT;
    how.lasting = 1;
    const int status = obj_scope_open(client_, file.scope.c_str(), &how);
    if (status != OBJ_OK) return library_failure(status, "put " + file.object.spelling);
    // The open has started the scope afresh if somebody ended it meanwhile.
    std::byte first{};
    OBJ_DO(read(file, 0, {&first, 1}));
    return publish();
  });
}

Outcome<void> StoredFiles::remove(StoredFile file) const {
  const std::string name(name_in(file.object));
  file.manifest.state = FileManifest::State::kRemoved;
  obj_put_options how = OBJ_PUT_OPTIONS_INIT;
  how.flags = OBJ_PUT_IF_VERSION | OBJ_PUT_NOT_DURABLE;
  how.replicas = 1;
  how.if_version = file.version;
  how.name = name.c_str();
  how.scope = file.scope.c_str();
  OBJ_DO(put_record(file.object, {&file.manifest, sizeof file.manifest}, how));
  return end_scope(file.scope);
}

Outcome<void> StoredFiles::unlink(std::span<const StoredFile> files) const {
  std::vector<StoredFile> plain;
  std::vector<StoredFile> gone;
  std::vector<obj_id> gone_ids;
  for (const StoredFile& file : files) {
    if (file.is_gone()) {
      gone.push_back(file);
      gone_ids.push_back(file.object.id);
    } else if (!file.has_parts() || file.manifest.state == FileManifest::State::kLeaving) {
      plain.push_back(file);
    } else if (const auto removed = remove(file); !removed) {
      if (removed.error().status != OBJ_EEXISTS) return removed;
    }
  }
  for (std::span rest(plain); !rest.empty();)
    OBJ_DO(unlink_plain(obj::take_front(rest, kFilesPerPage)));
  OBJ_DO(erase(gone_ids, "rm"));
  return free_parts(gone);
}

// A delete names no version. So the manifest of a removed file takes each name, and ends with its
// scope. Where even that finds no room, a delete follows a lookup.
Outcome<void> StoredFiles::unlink_plain(std::span<const StoredFile> files) const {
  constexpr int32_t kRoomMs = 200;
  const std::string scope = std::string(kPartsScopePrefix) + random_object().spelling;
  FileManifest removed{.state = FileManifest::State::kRemoved};
  const iovec data{&removed, sizeof removed};
  obj_put_options how = OBJ_PUT_OPTIONS_INIT;
  how.flags = OBJ_PUT_IF_VERSION | OBJ_PUT_NOT_DURABLE;
  how.replicas = 1;
  how.scope = scope.c_str();
  std::vector options(files.size(), how);
  std::vector<obj_put_entry> entries;
  for (size_t i = 0; i < files.size(); i++) {
    options[i].if_version = files[i].version;
    options[i].name = name_in(files[i].object).data();  // the end of a string
    entries.push_back({&files[i].object.id, &data, 1, nullptr, 0, &options[i]});
  }
  std::vector<int> statuses(files.size());
  obj_put_many(client_, entries.data(), entries.size(), kRoomMs, statuses.data());
  OBJ_DO(end_scope(scope));
  std::vector<StoredFile> left;
  for (size_t i = 0; i < files.size(); i++) {
    if (statuses[i] != OBJ_OK && statuses[i] != OBJ_EEXISTS) left.push_back(files[i]);
  }
  OBJ_TRY(const std::vector<uint64_t> versions, versions_of(left));
  std::vector<obj_id> ids;
  for (size_t i = 0; i < left.size(); i++) {
    if (versions[i] == left[i].version) ids.push_back(left[i].object.id);
  }
  return erase(ids, "rm");
}

// Only a rename leaves a trail. That may be lost too, so the names themselves must tell.
Outcome<void> StoredFiles::free_parts(std::span<const StoredFile> gone) const {
  std::set<std::string, std::less<>> scopes;
  bool has_trail = false;
  for (const StoredFile& file : gone) {
    if (!file.has_parts()) continue;
    scopes.insert(file.scope);
    obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
    how.flags = OBJ_RANGE_NO_WAIT;
    obj_range trail = {};
    trail.id = object_named(file.scope + "/trail").id;
    has_trail =
        has_trail || obj_read_ranges(client_, &trail, 1, kFileProbeMs, &how) != OBJ_ENOTFOUND;
  }
  const auto spare = [&](const obj_item& item) {
    scopes.erase(item.entry.scope);
    return !scopes.empty();
  };
  if (has_trail) OBJ_DO(for_each("", spare));
  for (const std::string& scope : scopes) OBJ_DO(end_scope(scope));
  return {};
}

Outcome<std::vector<uint64_t>> StoredFiles::versions_of(std::span<const StoredFile> files) const {
  std::vector<obj_id> ids;
  for (const StoredFile& file : files) ids.push_back(file.object.id);
  std::vector<obj_presence> found(ids.size());
  std::vector<uint64_t> versions(ids.size());
  if (ids.empty()) return versions;
  const int status = obj_lookup_with(client_, ids.data(), ids.size(), kFileLookupMs,
                                     OBJ_LOOKUP_NO_USE, found.data(), versions.data());
  const auto is_known = [](const obj_presence& each) { return each.place != OBJ_PLACE_UNKNOWN; };
  if (std::ranges::all_of(found, is_known)) return versions;
  return library_failure(status, "lookup " + files.front().object.spelling);
}

Outcome<void> StoredFiles::erase(std::span<const obj_id> ids, const std::string& what) const {
  if (ids.empty()) return {};
  std::vector<int> statuses(ids.size());
  const int status = obj_delete_many(client_, ids.data(), ids.size(), statuses.data());
  if (status != OBJ_OK) return library_failure(status, what);
  return {};
}

// After a failure the intent stays, and objd:// settles it once the lease has gone.
Outcome<void> StoredFiles::with_intent(const StoredFile& file,
                                       const std::function<Outcome<void>()>& change) const {
  const std::string unique = random_object().spelling;
  const std::string key = ".objd-intents/" + unique;
  const std::string holder = "objd-lease-" + unique;
  const Json fields = {
      {"key", key}, {"scope", file.scope}, {"names", Json::array({name_in(file.object)})}};
  std::string text = json_line(fields);
  // JSON changes a name that is not UTF-8, and such an intent would free the parts of a live file.
  if (Json::parse(text, nullptr, false) != fields) return change();
  obj_put_options how = OBJ_PUT_OPTIONS_INIT;
  how.scope = holder.c_str();
  OBJ_DO(put_record(object_named(key + "/lease"), {}, how));
  how.scope = "";
  how.name = key.c_str();
  const ObjectName intent = object_named(key);
  OBJ_DO(put_record(intent, {text.data(), text.size()}, how));
  OBJ_DO(change());
  obj_delete(client_, &intent.id);
  obj_scope_end(client_, holder.c_str());
  return {};
}

Outcome<void> StoredFiles::put_record(const ObjectName& object, iovec data,
                                      const obj_put_options& how) const {
  const obj_put_entry entry = {&object.id, &data, 1, nullptr, 0, &how};
  int status = OBJ_OK;
  obj_put_many(client_, &entry, 1, timeout_ms_.value_or(kPutTimeoutMs), &status);
  if (status != OBJ_OK) return library_failure(status, "put " + object.spelling);
  return {};
}

Outcome<void> StoredFiles::end_scope(const std::string& scope) const {
  const int status = obj_scope_end(client_, scope.c_str());
  if (status != OBJ_OK) return library_failure(status, "scope end " + scope);
  return {};
}

}  // namespace objctl
