// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/io/folder_reader.hh"

#include <sys/stat.h>

#include <algorithm>
#include <string_view>

#include "base/containers/take_front.hh"
#include "tools/objctl/io/interruption.hh"

namespace objctl {
namespace {

constexpr size_t kFolderChunkBytes = size_t{8} << 20;
// Larger objects are worth a copy, which also serves the nodes that come later.
constexpr uint64_t kCopiedBytesMin = uint64_t{1} << 20;
constexpr size_t kFilesAheadMax = 1024;
// After this time, a read by ranges tells what is wrong.
constexpr int32_t kChunkMs = 2000;

bool is_small(const StoredFile& file) {
  return file.part_bytes == 0 && file.size_bytes < kCopiedBytesMin;
}

int is_interrupted(void* /*context*/) { return Interruption::noted() ? 1 : 0; }

}  // namespace

// A fifth of the arena stays free, so that the copies make the node neither evict nor spill.
FolderReader::FolderReader(const Session& session, const GlobalOptions& global)
    : files_(session, global), buffer_(kFolderChunkBytes) {
  const Json status = status_report(session, 0).value_or(Json());
  const uint64_t free_bytes = as_count(field(status, "arena", "free_bytes")).value_or(0);
  const uint64_t spare_bytes = as_count(field(status, "arena", "capacity_bytes")).value_or(0) / 5;
  room_bytes_ = free_bytes - std::min(free_bytes, spare_bytes);
}

Outcome<void> FolderReader::read(StoredFolder::const_iterator file,
                                 StoredFolder::const_iterator end, const Sink& sink) {
  const StoredFile& stored = file->second;
  if (is_small(stored) && !ahead_.contains(&stored)) read_ahead(file, end);
  if (const auto read = ahead_.extract(&stored)) return sink(read.mapped());
  ahead_.clear();
  const uint64_t part_bytes = stored.part_bytes != 0 ? stored.part_bytes : stored.size_bytes;
  const obj_item item = stored.item();
  for (uint64_t offset = 0; offset < stored.size_bytes;) {
    const uint64_t part_end = offset + std::min(part_bytes, stored.size_bytes - offset);
    obj_id id = stored.object.id;
    const bool is_part = obj_file_part(&item, offset / part_bytes, &id) == OBJ_OK;
    OBJ_TRY(const bool is_done,
            read_copy(id, part_end - offset, is_part ? 0 : stored.version, sink));
    while (!is_done && offset < part_end) {
      const auto chunk = std::span(buffer_).first(std::min(buffer_.size(), part_end - offset));
      OBJ_DO(files_.read(stored, offset, chunk));
      OBJ_DO(sink(chunk));
      offset += chunk.size();
    }
    offset = part_end;
  }
  return {};
}

// A file that fails here is read again by itself.
void FolderReader::read_ahead(StoredFolder::const_iterator file, StoredFolder::const_iterator end) {
  std::vector<const StoredFile*> wanted;
  std::vector<obj_range> ranges;
  std::vector<uint64_t> versions;
  for (std::span rest(buffer_); file != end && ranges.size() < kFilesAheadMax; ++file) {
    const StoredFile& stored = file->second;
    if (!is_small(stored) || stored.size_bytes > rest.size()) break;
    obj_range& range = ranges.emplace_back();
    range.id = stored.object.id;
    range.size_bytes = stored.size_bytes;
    range.buffer = rest.data();
    rest = rest.subspan(range.size_bytes);
    wanted.push_back(&stored);
    versions.push_back(stored.version);
  }
  obj_range_options how = OBJ_RANGE_OPTIONS_INIT;
  how.flags = OBJ_RANGE_NO_WAIT;
  how.if_versions = versions.data();
  how.is_cancelled = is_interrupted;
  obj_read_ranges(files_.client(), ranges.data(), ranges.size(),
                  files_.timeout_ms().value_or(OBJ_FOREVER), &how);
  ahead_.clear();
  for (size_t i = 0; i < ranges.size(); i++) {
    if (ranges[i].status != OBJ_OK) continue;
    ahead_[wanted[i]] = {static_cast<const std::byte*>(ranges[i].buffer), ranges[i].size_bytes};
  }
}

// Returns false if it has not called `sink`. A `version` of 0 stands for any.
Outcome<bool> FolderReader::read_copy(const obj_id& id, uint64_t size_bytes, uint64_t version,
                                      const Sink& sink) {
  if (size_bytes < kCopiedBytesMin || size_bytes > room_bytes_) return false;
  const obj_presence found = files_.probe({"", id});
  if (found.status != OBJ_OK || found.place < OBJ_PLACE_REMOTE_MEMORY) return false;
  room_bytes_ -= size_bytes;
  obj_client* const client = files_.client();
  const auto timeout_ms = static_cast<int32_t>(
      std::min<uint64_t>((size_bytes / kFolderChunkBytes + 1) * kChunkMs, INT32_MAX));
  obj_view view = {};
  uint64_t got = 0;
  const auto get = [&](obj_request** request) {
    return obj_get_with_async(client, &id, timeout_ms, OBJ_GET_IF_EXISTS, &view, request);
  };
  const auto ask = [&](obj_request** request) {
    return obj_view_version_async(client, &view, &got, request);
  };
  Outcome<void> read = await_request(client, "get", timeout_ms, get);
  if (read && version != 0) read = await_request(client, "get", 0, ask);
  // objd has not answered, so the request still borrows `view`.
  if (!read && read.error().may_have_changed) return std::unexpected(read.error());
  const bool is_right = read && got == version && view.data_bytes == size_bytes;
  std::span rest(static_cast<const std::byte*>(view.data), is_right ? size_bytes : 0);
  while (read && !rest.empty()) read = sink(obj::take_front(rest, kFolderChunkBytes));
  if (view.data != nullptr) obj_release(client, &view);
  if (is_right && !read) return std::unexpected(read.error());
  return is_right;
}

Outcome<mode_t> FolderReader::mode_of(const StoredFile& file) const {
  constexpr std::string_view kExecutableTag = "objd:executable";  // metadata of release 0.5
  if (file.mode != 0) return file.mode;
  if (file.metadata_bytes != kExecutableTag.size()) return DEFFILEMODE;
  OBJ_TRY(const std::string tag, files_.read_metadata(file));
  return tag == kExecutableTag ? ACCESSPERMS : DEFFILEMODE;
}

}  // namespace objctl
