// SPDX-License-Identifier: Apache-2.0
// client/files/c_api_files.cc -- the functions of obj.h that write, read and rename one file.

#include <obj/obj.h>

#include <cstring>
#include <memory>
#include <span>
#include <string>

#include "client/api/c_boundary.hh"
#include "client/api/put_options.hh"
#include "client/files/file_reads.hh"
#include "client/files/file_writer.hh"
#include "client/options_struct.hh"

struct obj_file : obj::client::FileWriter {
  using FileWriter::FileWriter;
};

namespace obj::client {
namespace {

template <class Call>
int catching(Call call) try {
  return call();
} catch (const std::bad_alloc&) {
  return out_of_memory();
}

FileVersion version_of_item(const obj_item& item) {
  const obj_entry& entry = item.entry;
  return {entry.info.id,
          item.version,
          entry.info.data_bytes,
          item.part_bytes,
          {entry.scope, ::strnlen(entry.scope, sizeof entry.scope)}};
}

}  // namespace
}  // namespace obj::client

using namespace obj::client;

int obj_file_create(obj_client* client, const obj_put_options* put, const obj_file_options* options,
                    obj_file** file) {
  if (any_null(client, put, file)) return null_argument("obj_file_create");
  const obj_file_options defaults = OBJ_FILE_OPTIONS_INIT;
  const auto known = known_part(options != nullptr ? *options : defaults, defaults, sizeof defaults,
                                "obj_file_create", "OBJ_FILE_OPTIONS_INIT");
  if (!known) return known.error();
  const auto checked = checked_put_options(put);
  if (!checked) return checked.error();
  if (checked->name == nullptr || lacks_bytes(known->metadata, known->metadata_bytes))
    return fail(OBJ_EINVAL, "obj_file_create: the name or the metadata is NULL");
  return with(client, [&](Client& session) -> int {
    if (session.is_read_only())
      return fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY");
    if (const auto id = id_of_put(checked->name, nullptr); !id) return id.error();
    *file = std::make_unique<obj_file>(client, *checked, *known).release();
    return OBJ_OK;
  });
}

int obj_file_write(obj_file* file, const void* data, uint64_t size_bytes, int32_t timeout_ms) {
  if (file == nullptr || lacks_bytes(data, size_bytes)) return null_argument("obj_file_write");
  return catching(
      [&] { return file->write({static_cast<const std::byte*>(data), size_bytes}, timeout_ms); });
}

int obj_file_extend(obj_file* file, uint64_t wanted_bytes, int32_t timeout_ms, iovec* room) {
  if (any_null(file, room)) return null_argument("obj_file_extend");
  return catching([&]() -> int {
    const auto added = file->extend(wanted_bytes, timeout_ms);
    if (added) *room = {added->data(), added->size()};
    return added ? OBJ_OK : added.error();
  });
}

uint64_t obj_file_size(const obj_file* file) { return file != nullptr ? file->size_bytes() : 0; }

int obj_file_set_replicas(obj_file* file, uint32_t replicas) {
  if (file == nullptr) return null_argument("obj_file_set_replicas");
  if (replicas == 0 || replicas > OBJ_REPLICAS_MAX)
    return fail(OBJ_EINVAL, "%u replicas are not 1 to %d", replicas, OBJ_REPLICAS_MAX);
  file->set_replicas(replicas);
  return OBJ_OK;
}

int obj_file_close(obj_file* file, int32_t timeout_ms, uint64_t* version) {
  if (file == nullptr) return null_argument("obj_file_close");
  const int status = catching([&] { return file->close(timeout_ms, version); });
  if (status == OBJ_OK) obj_file_abort(file);
  return status;
}

void obj_file_abort(obj_file* file) { const std::unique_ptr<obj_file> owner(file); }

int obj_file_read(obj_client* client, const obj_item* file, uint64_t offset, void* buffer,
                  uint64_t size_bytes, int32_t timeout_ms, const obj_range_options* options) {
  if (any_null(client, file) || lacks_bytes(buffer, size_bytes))
    return null_argument("obj_file_read");
  const obj_range_options defaults = OBJ_RANGE_OPTIONS_INIT;
  auto known = known_part(options != nullptr ? *options : defaults, defaults, sizeof defaults,
                          "obj_file_read", "OBJ_RANGE_OPTIONS_INIT");
  if (!known) return known.error();
  known->flags = 0;
  if (file->entry.info.state == OBJ_STATE_LOST)
    return fail(OBJ_ELOST, "the file is lost: put it again, or remove it");
  if (file->version == 0) return fail(OBJ_EINVAL, "obj_file_read: the item is no file");
  return with(client, [&](Client& session) -> int {
    obj_range range{file->entry.info.id, offset, size_bytes, buffer, 0, 0, 0};
    const std::array ranges{&range};
    const Status status =
        read_version(session, version_of_item(*file), ranges, deadline_of_call(timeout_ms), *known);
    if (status != OBJ_OK || range.status == OBJ_OK) return status;
    return fail(OBJ_ERANGE, "the file has only %s bytes",
                std::to_string(range.object_bytes).c_str());
  });
}

int obj_file_part(const obj_item* file, uint64_t index, obj_id* id) {
  if (any_null(file, id)) return null_argument("obj_file_part");
  const FileVersion known = version_of_item(*file);
  if (known.part_bytes == 0 || known.size_bytes == 0 ||
      index > (known.size_bytes - 1) / known.part_bytes)
    return fail(OBJ_EINVAL, "obj_file_part: the file has no such part");
  return catching([&] {
    *id = part_id(known.scope, index);
    return OBJ_OK;
  });
}

int obj_rename(obj_client* client, const char* source, const char* target, int32_t timeout_ms,
               const obj_put_options* options) {
  if (any_null(client, source, target)) return null_argument("obj_rename");
  const auto checked = checked_put_options(options);
  if (!checked) return checked.error();
  if (const auto id = id_of_put(target, nullptr); !id) return id.error();
  return catching([&] { return rename_file(client, source, target, timeout_ms, *checked); });
}
