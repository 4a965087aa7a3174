// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/folder_marks.hh"

#include <algorithm>
#include <cstring>
#include <span>

namespace objctl {
namespace {

constexpr size_t kMarkDigits = 16;

uint64_t hash_of_path(std::string_view name) {
  uint64_t hash = 0;
  const obj_id id = object_named(name).id;
  std::memcpy(&hash, id.bytes, sizeof hash);
  return hash;
}

}  // namespace

MarkedPaths::MarkedPaths(const std::set<std::string>& names, const std::string& prefix) {
  std::string_view last;
  for (const std::string_view name : names) {
    // The name before has added the folders that both lie in.
    const auto shared = static_cast<size_t>(std::ranges::mismatch(name, last).in1 - name.begin());
    for (size_t end = std::max(shared, prefix.size() - 1); end < name.size(); end++) {
      if (name[end] == '/' || end + 1 == name.size())
        hashes_.push_back(hash_of_path(name.substr(0, end + 1)));
    }
    last = name;
  }
  std::ranges::sort(hashes_);
}

Outcome<std::optional<MarkedPaths>> MarkedPaths::read(const StoredFiles& files,
                                                      const StoredFile& mark) {
  MarkedPaths paths;
  paths.hashes_.resize(mark.manifest.size_bytes / sizeof(uint64_t));
  const auto read = files.read(mark, 0, std::as_writable_bytes(std::span(paths.hashes_)));
  if (read) return paths;
  if (read.error().status == OBJ_ENOTFOUND) return std::nullopt;
  return std::unexpected(read.error());
}

bool MarkedPaths::has(std::string_view name) const {
  return hashes_.empty() || std::ranges::binary_search(hashes_, hash_of_path(name));
}

bool MarkedPaths::has_all_of(const MarkedPaths& other) const {
  return !other.hashes_.empty() && std::ranges::includes(hashes_, other.hashes_);
}

Outcome<void> MarkedPaths::put(const StoredFiles& files, const ObjectName& mark,
                               obj_put_options how) const {
  const std::string name(name_in(mark));
  how.flags &= OBJ_PUT_DURABLE;
  how.if_version = 0;
  how.name = name.c_str();
  std::vector<uint64_t> data = hashes_;
  return files.put_record(mark, {data.data(), data.size() * sizeof(uint64_t)}, how);
}

ObjectName new_mark(const std::string& prefix) {
  return object_named(prefix + std::string(kMarkPrefix) +
                      random_object().spelling.substr(0, kMarkDigits) + "/");
}

std::string folder_of_mark(const StoredFile& mark) {
  const std::string_view name = name_in(mark.object);
  return std::string(name.substr(0, name.rfind(kMarkPrefix)));
}

Outcome<std::optional<StoredFile>> find_mark_over(const StoredFiles& files,
                                                  const std::string& prefix) {
  for (size_t end = prefix.find('/'); end != std::string::npos; end = prefix.find('/', end + 1)) {
    const std::string start = prefix.substr(0, end + 1) + std::string(kMarkPrefix);
    if (start.size() > OBJ_NAME_BYTES_MAX) break;
    OBJ_TRY(const FolderListing listing, files.list(start));
    for (const auto& [name, mark] : listing.marks) {
      if (mark.is_gone() || end + 1 == prefix.size()) return mark;
      const auto paths = MarkedPaths::read(files, mark);
      if (!paths || (*paths && (*paths)->has(prefix))) return mark;
    }
  }
  return std::nullopt;
}

}  // namespace objctl
