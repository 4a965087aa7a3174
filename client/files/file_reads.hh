// SPDX-License-Identifier: Apache-2.0
// client/files/file_reads.hh -- lets reads, lookups and listings show a file in parts in place of
// its manifest. See "Files in parts" in docs/internals/folders.md.
#pragma once

#include <obj/obj.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/files.hh"
#include "base/listing.hh"
#include "client/api/client.hh"

namespace obj::client {

// One put of a name.
struct FileVersion {
  obj_id id;
  uint64_t version;
  uint64_t size_bytes;
  uint64_t part_bytes;     // 0: it is one object
  std::string_view scope;  // of the parts
};

obj_id part_id(std::string_view scope, uint64_t index);

// Asks objd for a page.
OrStatus<ListPage> fetch_stored_page(Client& client, const ListQuery& query);
// The same, but a file in parts has its own size there, and `part_bytes`.
OrStatus<ListPage> fetch_page(Client& client, const ListQuery& query);

// Reads ranges of the file, and gives each its status. OBJ_EEXISTS: the name has another version
// now, or none.
Status read_version(Client& client, const FileVersion& file, std::span<obj_range* const> ranges,
                    uint64_t deadline_ns, obj_range_options options);

inline bool may_show_manifest(std::span<const obj_range> ranges, const obj_range_options& options) {
  const auto is_suspect = [](const obj_range& each) { return each.object_bytes == kManifestBytes; };
  return std::ranges::any_of(ranges, is_suspect) && (options.flags & OBJ_RANGE_METADATA) == 0;
}
// Repeats the ranges that may have met a manifest. `status` is that of their read.
Status follow_manifests(Client& client, std::span<obj_range> ranges, Status status,
                        uint64_t deadline_ns, obj_range_options options);

// A lookup has found these objects with the size of a manifest. It corrects `found`, and `version`
// unless that is null.
struct FoundSuspect {
  obj_id id;
  obj_presence* found;
  uint64_t* version;
};
void show_file_sizes(Client& client, std::span<const FoundSuspect> suspects, uint64_t deadline_ns);

// False also if the cluster does not tell at once.
bool is_file_in_parts(Client& client, const obj_id& id);

}  // namespace obj::client
