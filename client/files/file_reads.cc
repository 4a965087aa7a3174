// SPDX-License-Identifier: Apache-2.0
#include "client/files/file_reads.hh"

#include <bit>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "client/calls/async_calls.hh"
#include "client/calls/delete_batch.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/object_calls.hh"
#include "client/calls/range_call.hh"

namespace obj::client {
namespace {

constexpr int32_t kManifestMs = 8000;  // as long as a listing waits for the directory

// A timeout of 0 would ask no other node.
int32_t left_ms(uint64_t deadline_ns) {
  if (deadline_ns == kForeverNs) return OBJ_FOREVER;
  const uint64_t left_ns = deadline_ns - std::min(deadline_ns, monotonic_ns());
  return static_cast<int32_t>(std::min<uint64_t>((left_ns / 1'000'000) + 1, INT32_MAX));
}

// The first bytes of some objects, as they are stored.
class Heads {
 public:
  // `version` is 0 for any.
  void add(const obj_id& id, uint64_t version) {
    ranges_.emplace_back().id = id;
    versions_.push_back(version);
  }
  Status read(Client& client, int32_t timeout_ms,
              obj_range_options options = OBJ_RANGE_OPTIONS_INIT) {
    bytes_.resize(ranges_.size());
    for (size_t i = 0; i < ranges_.size(); i++) {
      ranges_[i].buffer = &bytes_[i];
      ranges_[i].size_bytes = kManifestBytes;
      ranges_[i].status = OBJ_ENOMEM;
    }
    options.flags = (options.flags & OBJ_RANGE_MISS_FAST) | OBJ_RANGE_NO_WAIT | OBJ_RANGE_CLIP;
    options.if_versions = versions_.data();
    options.tickets = nullptr;
    return read_stored_ranges(client, ranges_, timeout_ms, options);
  }

  [[nodiscard]] Status status(size_t i) const { return static_cast<Status>(ranges_[i].status); }
  [[nodiscard]] const FileManifest& bytes(size_t i) const { return bytes_[i]; }
  // It has the size of a manifest, and is none.
  [[nodiscard]] bool is_plain(size_t i) const {
    return status(i) == OBJ_OK && ranges_[i].object_bytes == kManifestBytes &&
           !FileManifest::begins(&bytes_[i]);
  }

 private:
  std::vector<obj_range> ranges_;
  std::vector<uint64_t> versions_;
  std::vector<FileManifest> bytes_;
};

bool lists_manifest(const ListedObject& object) {
  return object.scope_name.starts_with(kFileScopePrefix) && !object.attributes->name.empty() &&
         object.data_bytes == kManifestBytes && object.state != ListedState::kCreating;
}

// A removal of release 0.5 was cut short, and the name would refuse an exclusive put.
void finish_removal(Client& client, const ListedObject& object) {
  const auto id = std::bit_cast<obj_id>(object.id);
  int status = OBJ_OK;
  if (client.is_read_only()) return;
  (void)run_batch(client, std::make_unique<DeleteBatch>(std::span(&id, 1), std::span(&status, 1),
                                                        FileDeletes{&object.version}));
}

// Returns false if the name has changed since the page was made.
OrStatus<bool> take_manifests(Client& client, const ListQuery& query, ListPage& page) {
  std::vector<ListedObject*> files;
  Heads heads;
  for (ListedObject& object : page.objects) {
    if (!lists_manifest(object)) continue;
    object.data_bytes = 0;
    if (object.is_gone()) continue;
    files.push_back(&object);
    heads.add(std::bit_cast<obj_id>(object.id), object.version);
  }
  if (files.empty()) return true;
  if (heads.read(client, kManifestMs) == OBJ_EDISCONNECTED)
    return std::unexpected(OBJ_EDISCONNECTED);
  for (size_t i = 0; i < files.size(); i++) {
    ListedObject& file = *files[i];
    const FileManifest& manifest = heads.bytes(i);
    const Status status = heads.status(i);
    if (status == OBJ_EEXISTS || status == OBJ_ENOTFOUND) return false;
    if (status != OBJ_OK) {
      const bool is_lost = status == OBJ_ELOST || status == OBJ_EDAMAGED;
      file.state = is_lost ? ListedState::kLost : ListedState::kMissing;
      if (!is_lost && (query.is_of_files || !query.with_missing)) page.gaps |= kGapMissing;
      file.copies = 0;
    } else if (!heads.is_plain(i) && manifest.state == FileManifest::State::kRemoved) {
      finish_removal(client, file);
      file.attributes = {};
    } else if (heads.is_plain(i) || manifest.part_bytes == 0) {
      file.data_bytes = kManifestBytes;
    } else {
      file.data_bytes = manifest.size_bytes;
      file.part_bytes = manifest.part_bytes;
    }
  }
  std::erase_if(page.objects, [](const ListedObject& each) {
    return !each.attributes && each.scope_name.starts_with(kFileScopePrefix);
  });
  return true;
}

// OBJ_ENOTFOUND, OBJ_ELOST and OBJ_ETIMEOUT are as for a read.
OrStatus<ListedObject> find_file(Client& client, const obj_id& id) {
  auto page = fetch_page(client, {.is_cluster = true, .id = id_of(id), .is_stat = true});
  if (!page) return std::unexpected(page.error());
  if (!page->objects.empty() && !page->objects.front().is_gone())
    return std::move(page->objects.front());
  const HexText hex = hex_text(id_of(id));
  if (page->objects.empty())
    return std::unexpected(fail(OBJ_ENOTFOUND, "file %s has been removed", hex.data()));
  if (page->objects.front().state == ListedState::kLost)
    return std::unexpected(
        fail(OBJ_ELOST, "file %s is lost: put it again, or remove it", hex.data()));
  return std::unexpected(fail(OBJ_ETIMEOUT, "the node that has file %s is silent", hex.data()));
}

Status fail_ranges(std::span<obj_range* const> ranges, Status status) {
  for (obj_range* const range : ranges) {
    range->status = status;
    range->object_bytes = 0;
  }
  return status;
}

// Gives the range its status in an object of that size, and returns what it reads.
Window place_range(obj_range& range, uint64_t object_bytes, uint32_t flags) {
  const std::optional<Window> window = window_of(range, object_bytes, flags);
  range.object_bytes = object_bytes;
  range.status = window ? OBJ_OK : OBJ_ERANGE;
  return window.value_or(Window{});
}

// The ranges of one id, whose object may be a manifest. Returns a failure that all of them share.
Status read_as_file(Client& client, std::span<obj_range* const> ranges, uint64_t deadline_ns,
                    std::span<const obj_range> all, const obj_range_options& options) {
  while (true) {
    const OrStatus<ListedObject> found = find_file(client, ranges.front()->id);
    if (!found) return fail_ranges(ranges, found.error());
    std::vector<obj_range*> wanted;
    for (obj_range* const range : ranges) {
      const uint64_t version =
          options.if_versions != nullptr ? options.if_versions[range - all.data()] : 0;
      version == 0 || version == found->version ? wanted.push_back(range)
                                                : (void)fail_ranges({&range, 1}, OBJ_EEXISTS);
    }
    const FileVersion file{ranges.front()->id, found->version, found->data_bytes, found->part_bytes,
                           found->scope_name};
    const Status status = read_version(client, file, wanted, deadline_ns, options);
    if (status != OBJ_EEXISTS) return status;
  }
}

bool has_shown_plain_bytes(const obj_range* range) {
  return range->status == OBJ_OK && range->offset == 0 &&
         range->size_bytes >= FileManifest::kMagic.size() && !FileManifest::begins(range->buffer);
}

}  // namespace

obj_id part_id(std::string_view scope, uint64_t index) {
  return std::bit_cast<obj_id>(
      object_id_from_name(std::string(scope) + '/' + std::to_string(index)));
}

OrStatus<ListPage> fetch_stored_page(Client& client, const ListQuery& query) {
  auto page = client.status_channel().list(query);
  if (!page && page.error() == OBJ_EDISCONNECTED) client.progress().end();
  return page;
}

// Files in parts are large, so their names change far less often than a page can be made.
OrStatus<ListPage> fetch_page(Client& client, const ListQuery& query) {
  const uint64_t deadline_ns = deadline_of_call(kManifestMs);
  do {
    OrStatus<ListPage> page = fetch_stored_page(client, query);
    const OrStatus<bool> is_current = page ? take_manifests(client, query, *page) : true;
    if (!is_current) return std::unexpected(is_current.error());
    if (*is_current) return page;
  } while (monotonic_ns() < deadline_ns);
  return std::unexpected(
      fail(OBJ_EUNAVAILABLE, "files in parts change faster than they can be listed: try again"));
}

// The parts outlive their name for a moment, and after a rename for good. So the name is read too.
Status read_version(Client& client, const FileVersion& file, std::span<obj_range* const> ranges,
                    uint64_t deadline_ns, obj_range_options options) {
  std::vector<obj_range> pieces;
  const auto add = [&](const obj_id& id, Window window, std::byte* buffer) {
    pieces.push_back({id, window.offset, window.size_bytes, buffer, 0, OBJ_ENOMEM, 0});
  };
  const uint64_t part_bytes = file.part_bytes != 0 ? file.part_bytes : UINT64_MAX;
  for (obj_range* const range : ranges) {
    const Window window = place_range(*range, file.size_bytes, options.flags);
    for (uint64_t done = 0; done < window.size_bytes; done += pieces.back().size_bytes) {
      const uint64_t at = window.offset + done;
      add(file.part_bytes != 0 ? part_id(file.scope, at / part_bytes) : file.id,
          {at % part_bytes, std::min(window.size_bytes - done, part_bytes - (at % part_bytes))},
          static_cast<std::byte*>(range->buffer) + done);
    }
  }
  std::vector<uint64_t> versions(pieces.size(), file.part_bytes != 0 ? 0 : file.version);
  if (file.part_bytes != 0 || pieces.empty()) add(file.id, {}, nullptr);
  versions.resize(pieces.size(), file.version);
  options.flags = (options.flags & OBJ_RANGE_MISS_FAST) | OBJ_RANGE_NO_WAIT;
  options.if_versions = versions.data();
  options.tickets = nullptr;
  Status status = read_stored_ranges(client, pieces, left_ms(deadline_ns), options);
  if (status == OBJ_OK) return status;
  if (status == OBJ_ENOTFOUND || pieces.back().status == OBJ_EEXISTS) {
    const OrStatus<ListedObject> now = find_file(client, file.id);
    const HexText hex = hex_text(id_of(file.id));
    if (now ? now->version != file.version : now.error() == OBJ_ENOTFOUND) {
      status = fail(OBJ_EEXISTS, "file %s has been replaced or removed", hex.data());
    } else {
      status =
          now ? fail(OBJ_ELOST, "a part of file %s is gone: put it again, or remove it", hex.data())
              : now.error();
    }
  }
  return fail_ranges(ranges, status);
}

Status follow_manifests(Client& client, std::span<obj_range> ranges, Status status,
                        uint64_t deadline_ns, obj_range_options options) {
  const auto has_failed = [](const obj_range& range) { return range.status != OBJ_OK; };
  const obj_range* explained = std::to_address(std::ranges::find_if(ranges, has_failed));
  std::string why = status != OBJ_OK ? last_error() : "";
  std::vector<obj_range*> suspects = grouped_by_id(ranges);
  std::erase_if(suspects, [](const obj_range* range) {
    return range->object_bytes != kManifestBytes ||
           (range->status != OBJ_OK && range->status != OBJ_ERANGE);
  });
  std::vector<std::span<obj_range* const>> groups;
  Heads heads;
  for (std::span<obj_range* const> rest = suspects; !rest.empty();) {
    const std::span<obj_range* const> group = first_group(rest);
    rest = rest.subspan(group.size());
    if (std::ranges::any_of(group, has_shown_plain_bytes)) continue;
    groups.push_back(group);
    heads.add(group[0]->id,
              options.if_versions != nullptr ? options.if_versions[group[0] - ranges.data()] : 0);
  }
  if (groups.empty()) return status;

  // The first read may have met another put than this one, so the ranges take its bytes.
  (void)heads.read(client, left_ms(deadline_ns), options);
  for (size_t i = 0; i < groups.size(); i++) {
    const bool is_plain = heads.is_plain(i);
    for (obj_range* const range : groups[i].first(is_plain ? groups[i].size() : 0)) {
      const Window window = place_range(*range, kManifestBytes, options.flags);
      const auto bytes =
          std::as_bytes(std::span(&heads.bytes(i), 1)).subspan(window.offset, window.size_bytes);
      std::ranges::copy(bytes, static_cast<std::byte*>(range->buffer));
    }
    if (is_plain || read_as_file(client, groups[i], deadline_ns, ranges, options) == OBJ_OK)
      continue;
    if (groups[i][0] > explained && has_failed(*explained)) continue;
    explained = groups[i][0];
    why = last_error();
  }
  const auto first = std::ranges::find_if(ranges, has_failed);
  if (first == ranges.end()) return OBJ_OK;
  status = static_cast<Status>(first->status);
  if (status == OBJ_ERANGE) {
    why = "a range goes beyond the end of object " + to_hex(id_of(first->id)) +
          ": the object has only " + std::to_string(first->object_bytes) + " bytes";
  } else if (&*first != explained) {
    why = "object " + to_hex(id_of(first->id)) + " cannot be read: " + obj_status_name(status);
  }
  return fail(status, "%s", why.c_str());
}

void show_file_sizes(Client& client, std::span<const FoundSuspect> suspects, uint64_t deadline_ns) {
  Heads heads;
  for (const FoundSuspect& each : suspects) heads.add(each.id, 0);
  (void)heads.read(client, left_ms(std::min(deadline_ns, deadline_of_call(kManifestMs))));
  for (size_t i = 0; i < suspects.size(); i++) {
    if (heads.is_plain(i)) continue;
    const auto& [id, found, version] = suspects[i];
    const OrStatus<ListedObject> file = find_file(client, id);
    if (version != nullptr) *version = file ? file->version : 0;
    if (file) {
      found->data_bytes = file->data_bytes;
      found->metadata_bytes = file->metadata_bytes;
    } else if (file.error() == OBJ_ENOTFOUND) {
      *found = {OBJ_ENOTFOUND, OBJ_PLACE_NOWHERE, 0, 0};
    } else {
      *found = file.error() == OBJ_ELOST ? obj_presence{OBJ_ELOST, OBJ_PLACE_LOST, 0, 0}
                                         : obj_presence{OBJ_ETIMEOUT, OBJ_PLACE_UNKNOWN, 0, 0};
    }
  }
}

bool is_file_in_parts(Client& client, const obj_id& id) {
  obj_info here{};
  if (stat(client, id_of(id), here) == OBJ_OK && here.data_bytes != kManifestBytes) return false;
  const OrStatus<ListedObject> file = find_file(client, id);
  return file && file->part_bytes != 0;
}

}  // namespace obj::client
