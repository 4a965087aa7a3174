// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/stored_files.hh"

#include <bit>

#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

static_assert(sizeof(FileManifest) == 32 && std::endian::native == std::endian::little);

constexpr int32_t kFileProbeMs = 1000;
constexpr int32_t kFileRecordMs = 10000;
constexpr size_t kFilesPerPage = 1024;

}  // namespace

std::string folder_prefix(std::string_view name) {
  if (name.starts_with("objd://")) name.remove_prefix(name.find('/'));
  while (name.starts_with('/')) name.remove_prefix(1);
  while (name.ends_with('/')) name.remove_suffix(1);
  return std::string(name) + "/";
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
  if (status == OBJ_ENOTFOUND || status == OBJ_ELOST) return StoredFile{object};
  if (status != OBJ_OK) return library_failure(status, object.spelling);
  return file_of(item.entry.name[0] == '\0' ? object : object_named(item.entry.name), item);
}

Outcome<StoredFolder> StoredFiles::list(const std::string& prefix, uint32_t flags,
                                        bool only_with_parts) const {
  StoredFolder folder;
  std::vector<obj_item> items(kFilesPerPage);
  for (obj_cursor cursor = {}; cursor.done == 0;) {
    size_t count = 0;
    const int status = obj_list_items(client_, prefix.c_str(), nullptr, OBJ_CLUSTER | flags,
                                      &cursor, items.data(), items.size(), &count);
    if (status != OBJ_OK) return library_failure(status, "list name:" + prefix);
    for (const obj_item& item : std::span(items).first(count)) {
      const std::string name = item.entry.name;
      if (name.empty() || !name.starts_with(prefix)) continue;
      OBJ_TRY(StoredFile file, file_of(object_named(name), item));
      if (file.has_parts() || !only_with_parts) folder[name] = std::move(file);
    }
  }
  return folder;
}

Outcome<StoredFile> StoredFiles::file_of(const ObjectName& object, const obj_item& item) const {
  StoredFile plain{object, item.version, {.size_bytes = item.entry.info.data_bytes}};
  StoredFile file{object, item.version, {}, item.entry.scope};
  if (!file.scope.starts_with(kPartsScopePrefix) || !file.exists()) return plain;
  OBJ_DO(read(plain, 0, std::as_writable_bytes(std::span(&file.manifest, 1))));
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
  how.flags = OBJ_RANGE_NO_WAIT | OBJ_RANGE_TELL_LOSS;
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
  how.flags = OBJ_PUT_IF_VERSION;
  how.if_version = file.version;
  how.name = name.c_str();
  how.scope = file.scope.c_str();
  OBJ_DO(put_record(file.object, {&file.manifest, sizeof file.manifest}, how));
  return end_scope(file.scope);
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
  how.flags = OBJ_PUT_VISIBLE;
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
                                      obj_put_options how) const {
  how.flags |= OBJ_PUT_KEEP;
  const obj_put_entry entry = {&object.id, &data, 1, nullptr, 0, &how};
  int status = OBJ_OK;
  obj_put_many(client_, &entry, 1, timeout_ms_.value_or(kFileRecordMs), &status);
  if (status != OBJ_OK) return library_failure(status, "put " + object.spelling);
  return {};
}

Outcome<void> StoredFiles::end_scope(const std::string& scope) const {
  const int status = obj_scope_end(client_, scope.c_str());
  if (status != OBJ_OK) return library_failure(status, "scope end " + scope);
  return {};
}

}  // namespace objctl
