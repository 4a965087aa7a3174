// SPDX-License-Identifier: Apache-2.0
#include "tests/tools/objctl/fake_libobj.hh"

#include <algorithm>
#include <charconv>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

namespace fake_libobj {
namespace {

std::string last_error;

std::string key(const obj_id& id) {
  return {reinterpret_cast<const char*>(id.bytes), OBJ_ID_BYTES};
}

int fail(int status, const std::string& sentence) {
  last_error = sentence;
  return status;
}

// What fail_next holds for `call`, used up; OBJ_OK if nothing.
int planned(const char* call) {
  const auto found = store().fail_next.find(call);
  if (found == store().fail_next.end()) return OBJ_OK;
  const int status = found->second;
  store().fail_next.erase(found);
  return fail(status, std::string("planned failure of ") + call);
}

Object* find_sealed(const obj_id& id) {
  const auto found = store().objects.find(key(id));
  const bool is_here = found != store().objects.end() && found->second.state == OBJ_STATE_SEALED;
  return is_here ? &found->second : nullptr;
}

obj_info describe(const std::string& id, const Object& object) {
  obj_info info = {};
  std::memcpy(info.id.bytes, id.data(), OBJ_ID_BYTES);
  info.state = object.state;
  info.data_bytes = object.data.size();
  info.metadata_bytes = object.metadata.size();
  info.generation = 1;
  return info;
}

// Text as obj_status() and obj_locate() give it.
int give(const std::string& json, char* text, size_t capacity, size_t* needed_bytes) {
  *needed_bytes = json.size() + 1;
  if (capacity > 0) std::snprintf(text, capacity, "%s", json.c_str());
  return OBJ_OK;
}

}  // namespace

Store& store() {
  static Store the_store;
  return the_store;
}

void reset() { store() = Store(); }

Object object(const obj_id& id) {
  const auto found = store().objects.find(key(id));
  return found == store().objects.end() ? Object() : found->second;
}

obj_id id_of(const char* name) {
  obj_id id;
  obj_id_from_name(name, &id);
  return id;
}

std::string key_of(const char* name) { return key(id_of(name)); }

}  // namespace fake_libobj

using namespace fake_libobj;

struct obj_client {};

// How it will end.
struct obj_request {
  int status;
  std::string sentence;
};

static std::map<const obj_request*, std::unique_ptr<obj_request>> in_flight;

static int begin(int status, obj_request** request) {
  auto begun = std::make_unique<obj_request>(status, obj_last_error());
  *request = begun.get();
  in_flight.emplace(*request, std::move(begun));
  store().requests_most = std::max(store().requests_most, in_flight.size());
  return OBJ_OK;
}

extern "C" {

const char* obj_status_name(int status) {
  switch (status) {
    case OBJ_ENOTFOUND: return "OBJ_ENOTFOUND";
    case OBJ_EUNAVAILABLE: return "OBJ_EUNAVAILABLE";
    case OBJ_EDISCONNECTED: return "OBJ_EDISCONNECTED";
    case OBJ_EINVAL: return "OBJ_EINVAL";
    case OBJ_ESYSTEM: return "OBJ_ESYSTEM";
    default: return "OBJ_E_OF_FAKE";
  }
}

const char* obj_last_error(void) { return last_error.c_str(); }
const char* obj_version(void) { return "0.0.0-fake"; }

void obj_id_random(obj_id* id) {
  static uint8_t next = 1;
  std::memset(id->bytes, 0, OBJ_ID_BYTES);
  id->bytes[0] = next++;
}

void obj_id_from_name(const char* name, obj_id* id) {
  const size_t hashed = std::hash<std::string_view>()(name);
  std::memset(id->bytes, 0xee, OBJ_ID_BYTES);
  std::memcpy(id->bytes, &hashed, sizeof hashed);
}

void obj_id_to_hex(const obj_id* id, char text[2 * OBJ_ID_BYTES + 1]) {
  for (size_t i = 0; i < OBJ_ID_BYTES; i++) std::snprintf(text + 2 * i, 3, "%02x", id->bytes[i]);
}

int obj_id_from_hex(const char* text, obj_id* id) {
  if (std::strlen(text) != 2 * OBJ_ID_BYTES) return OBJ_EINVAL;
  for (size_t i = 0; i < OBJ_ID_BYTES; i++) {
    const char* const digits = text + 2 * i;
    const auto [end, error] = std::from_chars(digits, digits + 2, id->bytes[i], 16);
    if (error != std::errc{} || end != digits + 2) return OBJ_EINVAL;
  }
  return OBJ_OK;
}

int obj_open(const char*, const obj_open_options* options, obj_client** client) {
  if (store().daemon_is_absent) return fail(OBJ_EDISCONNECTED, "no objd listens on /fake.sock");
  if (const int status = planned("obj_open")) return status;
  store().open_flags = options->flags;
  store().sessions_open++;
  *client = new obj_client;
  return OBJ_OK;
}

void obj_close(obj_client* client) {
  std::erase_if(store().objects,
                [](const auto& entry) { return entry.second.state == OBJ_STATE_CREATING; });
  store().views_held = 0;
  in_flight.clear();
  store().sessions_open--;
  delete client;
}

static int create(const obj_id* id, uint64_t data_bytes, uint64_t metadata_bytes,
                  obj_buffer* buffer) {
  if (const int status = planned("obj_create")) return status;
  if (store().open_flags & OBJ_READ_ONLY) return fail(OBJ_EREADONLY, "opened read-only");
  if (store().objects.contains(key(*id))) return fail(OBJ_EEXISTS, "that object exists");
  Object& object = store().objects[key(*id)];
  object.data.resize(data_bytes, '?');
  object.metadata.resize(metadata_bytes, '?');
  object.state = OBJ_STATE_CREATING;
  *buffer = {object.data.data(), object.metadata.data(), data_bytes, metadata_bytes, {}};
  return OBJ_OK;
}

int obj_create_with_async(obj_client*, const obj_id* id, uint64_t data_bytes,
                          uint64_t metadata_bytes, int32_t timeout_ms,
                          const obj_put_options* options, obj_buffer* buffer,
                          obj_request** request) {
  const int status = create(id, data_bytes, metadata_bytes, buffer);
  if (status != OBJ_OK) return begin(status, request);
  Object& object = store().objects[key(*id)];
  object.flags = options->flags;
  object.replicas = options->replicas;
  object.ttl_ms = options->ttl_ms;
  object.name = options->name != nullptr ? options->name : "";
  object.scope = options->scope != nullptr ? options->scope : "";
  object.timeout_ms = timeout_ms;
  return begin(status, request);
}

int obj_copy(const obj_copy_part* parts, size_t count, uint32_t) {
  for (size_t i = 0; i < count; i++) {
    std::memcpy(parts[i].destination, parts[i].source, parts[i].size_bytes);
  }
  return OBJ_OK;
}

int obj_seal_async(obj_client*, obj_buffer* buffer, obj_request** request) {
  if (const int status = planned("obj_seal")) return begin(status, request);
  for (auto& [id, object] : store().objects) {
    if (object.data.data() == buffer->data) object.state = OBJ_STATE_SEALED;
  }
  return begin(OBJ_OK, request);
}

int obj_get(obj_client*, const obj_id* id, int32_t, obj_view* view) {
  if (const int status = planned("obj_get")) return status;
  const Object* const object = find_sealed(*id);
  if (object == nullptr) return fail(OBJ_ENOTFOUND, "no object has that id");
  *view = {object->data.data(),
           object->metadata.data(),
           object->data.size(),
           object->metadata.size(),
           {}};
  store().views_held++;
  return OBJ_OK;
}

int obj_get_with(obj_client* client, const obj_id* id, int32_t timeout_ms, uint32_t,
                 obj_view* view) {
  return obj_get(client, id, timeout_ms, view);
}

// tests/python and tests/tools run the commands that need these, with real daemons.
int obj_lookup(obj_client*, const obj_id*, size_t, int32_t, obj_presence*) { return OBJ_EINVAL; }
int obj_lookup_versions(obj_client*, const obj_id*, size_t, int32_t, obj_presence*, uint64_t*) {
  return OBJ_EINVAL;
}
int obj_read_ranges(obj_client*, obj_range*, size_t, int32_t, const obj_range_options*) {
  return OBJ_EINVAL;
}
int obj_put_many(obj_client*, const obj_put_entry*, size_t, int32_t, int*) { return OBJ_EINVAL; }
int obj_get_newer(obj_client*, const obj_id*, uint64_t, int32_t, obj_view*, uint64_t*) {
  return OBJ_EINVAL;
}
int obj_release(obj_client*, obj_view*) { return OBJ_EINVAL; }
int obj_ticket_make(obj_client*, const obj_id*, obj_ticket*) { return OBJ_EINVAL; }
int obj_ticket_id(const obj_ticket*, obj_id*) { return OBJ_EINVAL; }
void obj_ticket_to_text(const obj_ticket*, char* text) { text[0] = '\0'; }
int obj_ticket_from_text(const char*, obj_ticket*) { return OBJ_EINVAL; }
int obj_get_by_ticket(obj_client*, const obj_ticket*, int32_t, uint32_t, obj_view*) {
  return OBJ_EINVAL;
}

int obj_contains(obj_client*, const obj_id* id, int* present) {
  if (const int status = planned("obj_contains")) return status;
  *present = find_sealed(*id) != nullptr ? 1 : 0;
  return OBJ_OK;
}

int obj_wait(obj_client*, const obj_id* ids, size_t count, size_t wanted, int32_t, uint8_t* ready,
             size_t* ready_count) {
  if (const int status = planned("obj_wait")) return status;
  *ready_count = 0;
  for (size_t i = 0; i < count; i++) {
    ready[i] = find_sealed(ids[i]) != nullptr ? 1 : 0;
    *ready_count += ready[i];
  }
  return *ready_count >= wanted ? int{OBJ_OK} : fail(OBJ_ETIMEOUT, "time ran out");
}

int obj_delete(obj_client*, const obj_id* id) {
  if (const int status = planned("obj_delete")) return status;
  store().objects.erase(key(*id));
  return OBJ_OK;
}

int obj_delete_many(obj_client* client, const obj_id* ids, size_t count, int* statuses) {
  int first = OBJ_OK;
  for (size_t i = 0; i < count; i++) {
    statuses[i] = first == OBJ_EDISCONNECTED ? first : obj_delete(client, &ids[i]);
    if (first == OBJ_OK) first = statuses[i];
  }
  return first;
}

int obj_pin(obj_client*, const obj_id* id, const char* owner) {
  Object* const object = find_sealed(*id);
  if (object == nullptr) return fail(OBJ_ENOTFOUND, "no object has that id");
  object->owners.insert(owner);
  return OBJ_OK;
}

int obj_unpin(obj_client*, const obj_id* id, const char* owner) {
  Object* const object = find_sealed(*id);
  if (object == nullptr) return fail(OBJ_ENOTFOUND, "no object has that id");
  return object->owners.erase(owner) == 1 ? int{OBJ_OK} : fail(OBJ_ENOTOWNER, "no such pin");
}

int obj_stat(obj_client*, const obj_id* id, obj_info* info) {
  if (const int status = planned("obj_stat")) return status;
  const auto found = store().objects.find(key(*id));
  if (found == store().objects.end()) return fail(OBJ_ENOTFOUND, "no object has that id");
  *info = describe(found->first, found->second);
  info->owner_pins = static_cast<uint32_t>(found->second.owners.size());
  info->views = 3;
  return OBJ_OK;
}

// One object a call, so that callers have to follow the cursor.
int obj_list(obj_client*, uint64_t* cursor, obj_info* infos, size_t capacity, size_t* count) {
  if (const int status = planned("obj_list")) return status;
  const auto& objects = store().objects;
  *count = 0;
  if (*cursor < objects.size() && capacity > 0) {
    const auto at = std::next(objects.begin(), static_cast<std::ptrdiff_t>(*cursor));
    infos[(*count)++] = describe(at->first, at->second);
    ++*cursor;
  }
  if (*cursor >= objects.size()) *cursor = 0;
  return OBJ_OK;
}

static obj_entry entry_of(const std::string& id, const Object& object) {
  obj_entry entry = {};
  entry.info = describe(id, object);
  entry.flags = object.flags;
  object.name.copy(entry.name, OBJ_NAME_BYTES_MAX);
  return entry;
}

int obj_describe_item(obj_client*, const obj_id* id, uint32_t, obj_item* item) {
  const auto found = store().objects.find(key(*id));
  if (found == store().objects.end()) return fail(OBJ_ENOTFOUND, "no object has that id");
  *item = {};
  item->entry = entry_of(found->first, found->second);
  return OBJ_OK;
}

// One object a call, too; those in storage last.
int obj_list_items(obj_client*, const char* prefix, const char*, uint32_t flags, obj_cursor* cursor,
                   obj_item* items, size_t, size_t* count) {
  if (const int status = planned("obj_list")) return status;
  std::vector<obj_entry> all;
  for (const auto& [id, object] : store().objects) all.push_back(entry_of(id, object));
  for (const obj_info& info : store().stored) all.emplace_back().info = info;
  std::erase_if(all, [&](const obj_entry& each) {
    return prefix != nullptr && !std::string_view(each.name).starts_with(prefix);
  });
  uint64_t& next = cursor->private_[0];
  *count = 0;
  if (next < all.size()) {
    items[*count] = {};
    items[(*count)++].entry = all[next++];
  }
  cursor->private_[1] = (flags & OBJ_CLUSTER) != 0 ? store().gaps : 0;
  cursor->done = next >= all.size() ? 1 : 0;
  return OBJ_OK;
}

// One object a call. A planned failure comes after the first.
int obj_delete_prefix(obj_client*, const char* prefix, uint32_t, obj_cursor* cursor,
                      uint64_t* deleted) {
  auto& objects = store().objects;
  const auto found = std::ranges::find_if(
      objects, [&](const auto& entry) { return entry.second.name.starts_with(prefix); });
  cursor->private_[1] = store().gaps;
  cursor->done = found == objects.end() ? 1 : 0;
  *deleted = 1 - cursor->done;
  if (found != objects.end()) objects.erase(found);
  return planned("obj_delete_prefix");
}

int obj_status(obj_client*, uint32_t topic, char* text, size_t capacity, size_t* needed_bytes) {
  if (const int status = planned("obj_status")) return status;
  const auto found = store().topic_json.find(topic);
  return give(found == store().topic_json.end() ? store().status_json : found->second, text,
              capacity, needed_bytes);
}

int obj_locate(obj_client*, const obj_id* id, char* text, size_t capacity, size_t* needed_bytes) {
  if (const int status = planned("obj_locate")) return status;
  const auto found = store().location.find(key(*id));
  return give(found == store().location.end() ? R"({"copies":[]})" : found->second, text, capacity,
              needed_bytes);
}

int obj_record_url(obj_client*, const obj_id* id, char* text, size_t capacity,
                   size_t* needed_bytes) {
  const auto found = store().record_url.find(key(*id));
  return give(found == store().record_url.end() ? "" : found->second, text, capacity, needed_bytes);
}

int obj_test_peer(obj_client*, const char*, char* text, size_t capacity, size_t* needed_bytes) {
  return give(R"({"error":"the fake has no peers"})", text, capacity, needed_bytes);
}

int obj_prefetch(obj_client*, const obj_id* ids, size_t count, int32_t timeout_ms) {
  if (const int status = planned("obj_prefetch")) return status;
  for (size_t i = 0; i < count; i++) store().prefetched.insert(key(ids[i]));
  store().prefetch_timeout_ms = timeout_ms;
  return OBJ_OK;
}

int obj_scope_open(obj_client*, const char*, const obj_scope_options*) {
  return planned("obj_scope_open");
}

int obj_scope_end(obj_client*, const char*) { return planned("obj_scope_end"); }

int obj_push(obj_client*, const obj_id* id, uint32_t node) {
  if (const int status = planned("obj_push")) return status;
  store().pushed[key(*id)] = node;
  return OBJ_OK;
}

int obj_drain_start(obj_client*) { return planned("obj_drain_start"); }
int obj_drain_wait(obj_client*, int32_t) { return planned("obj_drain_wait"); }
int obj_restart(obj_client*, int32_t) { return planned("obj_restart"); }
int obj_forget_node(obj_client*, uint32_t) { return planned("obj_forget_node"); }
int obj_forget_gaps(obj_client*) { return planned("obj_forget_gaps"); }
uint32_t obj_list_gaps(const obj_cursor* cursor) {
  return static_cast<uint32_t>(cursor->private_[1]);
}
const char* obj_gap_text(uint32_t) { return "a gap"; }
int obj_outcome_unknown(void) { return 0; }
int obj_cancel(obj_client*, obj_request*) { return OBJ_OK; }
int obj_lookup_with(obj_client*, const obj_id*, size_t, int32_t, uint32_t, obj_presence*,
                    uint64_t*) {
  return OBJ_EINVAL;
}
int obj_file_stat(obj_client*, const char*, uint32_t, obj_item*) { return OBJ_ENOTFOUND; }
int obj_file_read(obj_client*, const obj_item*, uint64_t, void*, uint64_t, int32_t,
                  const obj_range_options*) {
  return OBJ_EINVAL;
}
int obj_file_part(const obj_item*, uint64_t, obj_id*) { return OBJ_EINVAL; }
int obj_file_create(obj_client*, const obj_put_options*, const obj_file_options*, obj_file**) {
  return OBJ_ETOOLARGE;
}
int obj_file_extend(obj_file*, uint64_t, int32_t, iovec*) { return OBJ_EINVAL; }
uint64_t obj_file_size(const obj_file*) { return 0; }
int obj_file_close(obj_file*, int32_t, uint64_t*) { return OBJ_EINVAL; }
void obj_file_abort(obj_file*) {}
int obj_delete_with(obj_client*, const obj_id*, size_t, const obj_delete_options*, int*) {
  return OBJ_EINVAL;
}
int obj_put_many_versions_async(obj_client*, const obj_put_entry*, size_t, int32_t, int*, uint64_t*,
                                obj_request**) {
  return OBJ_EINVAL;
}
int obj_get_with_async(obj_client*, const obj_id*, int32_t, uint32_t, obj_view*, obj_request**) {
  return OBJ_EINVAL;
}
int obj_view_version_async(obj_client*, const obj_view*, uint64_t*, obj_request**) {
  return OBJ_EINVAL;
}
int obj_drain_cancel(obj_client*) { return planned("obj_drain_cancel"); }

int obj_spill_async(obj_client*, const obj_id* id, obj_request** request) {
  const int status = planned("obj_spill");
  if (status == OBJ_OK) store().spilled.insert(key(*id));
  return begin(status, request);
}

int obj_restore_async(obj_client*, const obj_id* id, int32_t timeout_ms, obj_request** request) {
  const int status = planned("obj_restore");
  if (status == OBJ_OK) store().restored[key(*id)] = timeout_ms;
  return begin(status, request);
}

int obj_wait_all(obj_client*, obj_request** requests, size_t count, int32_t, int*) {
  if (store().signal != 0) std::raise(std::exchange(store().signal, 0));
  if (store().is_silent) return fail(OBJ_ETIMEOUT, "not complete");
  int first_failure = OBJ_OK;
  for (size_t i = 0; i < count; i++) {
    const auto ended = in_flight.extract(std::exchange(requests[i], nullptr));
    if (ended.empty() || ended.mapped()->status == OBJ_OK || first_failure != OBJ_OK) continue;
    first_failure = fail(ended.mapped()->status, ended.mapped()->sentence);
  }
  return first_failure;
}

}  // extern "C"
