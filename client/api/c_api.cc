// SPDX-License-Identifier: Apache-2.0
// client/api/c_api.cc -- the blocking functions of obj.h: each checks its arguments and calls.

#include "client/api/c_boundary.hh"

#include <algorithm>
#include <cstring>
#include <new>

#include "base/object_id.hh"
#include "client/api/client.hh"
#include "client/files/file_reads.hh"
#include "client/calls/cluster_calls.hh"
#include "client/calls/fallback_calls.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/object_calls.hh"
#include "client/calls/put_calls.hh"
#include "client/calls/wait_calls.hh"
#include "client/connect/open_request.hh"
#include "client/session/hello.hh"

using namespace obj::client;

// ---- open and close ----------------------------------------------------------------------------

int obj_open(const char* socket_path, const obj_open_options* options, obj_client** client) {
  if (client == nullptr) return null_argument("obj_open");
  try {
    const auto request = obj::client::make_open_request(socket_path, options);
    if (!request) return request.error();
    auto session = Client::open(*request);
    if (!session) return session.error();
    *client = session->release();
    return OBJ_OK;
  } catch (const std::bad_alloc&) {
    return out_of_memory();
  }
}

void obj_close(obj_client* client) {
  if (client == nullptr) return;
  if (client->liveness().is_own()) {
    // A forked child may hold a copy of the socket, so that closing ours alone would end nothing.
    client->sessions.latest().progress().end();
    delete client;
  } else {
    // Its locks may be held by threads that this process does not have, so it is not destroyed.
    client->sessions.find([](Client& each) {
      each.leave_in_child();
      return false;
    });
  }
}

// ---- put ---------------------------------------------------------------------------------------

int obj_put(obj_client* client, const obj_id* id, const void* data, uint64_t data_bytes,
            const void* metadata, uint64_t metadata_bytes, int32_t timeout_ms) {
  if (any_null(client, id) || lacks_bytes(data, data_bytes) ||
      lacks_bytes(metadata, metadata_bytes)) {
    return null_argument("obj_put");
  }
  return with_defaults(client, new_object(id, data, data_bytes, metadata, metadata_bytes),
                       [&](Client& session, const NewObject& object) {
                         return obj::client::put(session, object, timeout_ms);
                       });
}

int obj_create(obj_client* client, const obj_id* id, uint64_t data_bytes, uint64_t metadata_bytes,
               int32_t timeout_ms, obj_buffer* buffer) {
  if (any_null(client, id, buffer)) return null_argument("obj_create");
  return with_defaults(client, new_object(id, nullptr, data_bytes, nullptr, metadata_bytes),
                       [&](Client& session, const NewObject& object) {
                         return obj::client::create(session, object, timeout_ms, *buffer);
                       });
}

int obj_put_with(obj_client* client, const obj_id* id, const void* data, uint64_t data_bytes,
                 const void* metadata, uint64_t metadata_bytes, int32_t timeout_ms,
                 const obj_put_options* options) {
  if (client == nullptr || lacks_bytes(data, data_bytes) || lacks_bytes(metadata, metadata_bytes)) {
    return null_argument("obj_put_with");
  }
  return with_options(client, {{}, data_bytes, metadata_bytes, data, metadata}, id, options,
                      [&](Client& session, const NewObject& object) {
                        return obj::client::put(session, object, timeout_ms);
                      });
}

int obj_create_with(obj_client* client, const obj_id* id, uint64_t data_bytes,
                    uint64_t metadata_bytes, int32_t timeout_ms, const obj_put_options* options,
                    obj_buffer* buffer) {
  if (any_null(client, buffer)) return null_argument("obj_create_with");
  return with_options(client, {{}, data_bytes, metadata_bytes, nullptr, nullptr}, id, options,
                      [&](Client& session, const NewObject& object) {
                        return obj::client::create(session, object, timeout_ms, *buffer);
                      });
}

static int end_buffer(obj_client* client, Order::Kind kind, obj_buffer* buffer) {
  return with_dead_or_alive(session_of(client, *buffer), [&](Client& session) {
    const Status status = session.liveness().usable()
                              ? obj::client::end_buffer(session, kind, *buffer)
                              : session.why_unusable();
    // With objd its objects under construction are gone.
    if (status == OBJ_EDISCONNECTED) close_buffer(session, *buffer);
    return status;
  });
}

int obj_seal(obj_client* client, obj_buffer* buffer) {
  if (any_null(client, buffer)) return null_argument("obj_seal");
  return end_buffer(client, Order::Kind::kSeal, buffer);
}

int obj_abort(obj_client* client, obj_buffer* buffer) {
  if (any_null(client, buffer)) return null_argument("obj_abort");
  return end_buffer(client, Order::Kind::kAbort, buffer);
}

// ---- get ---------------------------------------------------------------------------------------

[[gnu::noinline]] static int get_after_miss(obj_client* client, const obj_id* id,
                                            int32_t timeout_ms, obj_view* view) {
  return with(client,
              [&](Client& session) { return obj::client::get(session, *id, timeout_ms, *view); });
}

// All in one piece. With so few instructions the CPU reaches the next get while this one waits for
// memory.
[[gnu::flatten]] int obj_get(obj_client* client, const obj_id* id, int32_t timeout_ms,
                             obj_view* view) {
  if (any_null(client, id, view)) [[unlikely]]
    return null_argument("obj_get");
  try {
    if (client->liveness().usable() &&
        client->reader().try_view(id_of(*id), *view) == LocalReader::Attempt::kViewed) [[likely]]
      return OBJ_OK;
  } catch (const std::bad_alloc&) {
    return out_of_memory();
  }
  return get_after_miss(client, id, timeout_ms, view);
}

[[gnu::noinline]] static int release_slowly(obj_client* client, obj_view* view) {
  return with_dead_or_alive(session_of(client, *view), [&](Client& session) -> int {
    if (session.reader().release(*view) || release_in_file(session, *view)) return OBJ_OK;
    return fail(OBJ_EINVAL,
                "obj_release: the view is empty, released already, or another client's");
  });
}

int obj_release(obj_client* client, obj_view* view) {
  if (any_null(client, view)) [[unlikely]]
    return null_argument("obj_release");
  if (client->liveness().usable() && client->reader().release(*view)) [[likely]]
    return OBJ_OK;
  return release_slowly(client, view);
}

int obj_release_many(obj_client* client, obj_view* views, size_t count) {
  if (client == nullptr || lacks_bytes(views, count)) return null_argument("obj_release_many");
  Client& latest = client->sessions.latest();
  for (obj_view& view : std::span(views, client->sessions.has_reconnected() ? count : 0)) {
    if (&session_of(client, view) != &latest) release_slowly(client, &view);
  }
  return with_dead_or_alive(
      latest, [&](Client& session) { return obj::client::release_many(session, {views, count}); });
}

int obj_is_connected(obj_client* client) {
  if (client == nullptr) return 0;
  Client& latest = client->sessions.latest();
  const SessionUsers::Visit visit(latest.users(), &reconnect_began_ns);
  return visit && latest.is_current() ? 1 : 0;
}

int obj_contains(obj_client* client, const obj_id* id, int* present) {
  if (any_null(client, id, present)) return null_argument("obj_contains");
  return with(client, [&](Client& session) {
    return obj::client::contains(session, id_of(*id), *present);
  });
}

int obj_wait(obj_client* client, const obj_id* ids, size_t count, size_t wanted, int32_t timeout_ms,
             uint8_t* ready, size_t* ready_count) {
  if (any_null(client, ready_count) || (count != 0 && any_null(ids, ready))) {
    return null_argument("obj_wait");
  }
  if (wanted > count) return fail(OBJ_EINVAL, "obj_wait: %zu wanted of only %zu", wanted, count);
  // Stands if the call does not get to look at them.
  std::fill_n(ready, count, uint8_t{0});
  *ready_count = 0;
  return with(client, [&](Client& session) {
    return obj::client::wait_for(session, {ids, count}, wanted, timeout_ms, {ready, count},
                                 *ready_count);
  });
}

// ---- delete, pin -------------------------------------------------------------------------------

int obj_delete(obj_client* client, const obj_id* id) {
  if (any_null(client, id)) return null_argument("obj_delete");
  return with(client, [&](Client& session) { return obj::client::remove(session, id_of(*id)); });
}

int obj_prefetch(obj_client* client, const obj_id* ids, size_t count, int32_t timeout_ms) {
  if (client == nullptr || (ids == nullptr && count != 0)) return null_argument("obj_prefetch");
  return with(client, [&](Client& session) {
    return obj::client::prefetch(session, {ids, count}, timeout_ms);
  });
}

int obj_push(obj_client* client, const obj_id* id, uint32_t node) {
  if (any_null(client, id)) return null_argument("obj_push");
  if (node == 0) return fail(OBJ_EINVAL, "obj_push: no node has the number 0");
  return with(client, [&](Client& session) {
    if (is_file_in_parts(session, *id)) return fail(OBJ_ETOOLARGE, "%s", obj::kFileInPartsText);
    return obj::client::push(session, id_of(*id), node);
  });
}

int obj_forget_node(obj_client* client, uint32_t node) {
  if (client == nullptr) return null_argument("obj_forget_node");
  if (node == 0) return fail(OBJ_EINVAL, "obj_forget_node: no node has the number 0");
  return with(client, [&](Client& session) { return obj::client::forget_node(session, node); });
}

int obj_restart(obj_client* client, int32_t timeout_ms) {
  if (client == nullptr) return null_argument("obj_restart");
  return with(client, [&](Client& session) { return obj::client::restart(session, timeout_ms); });
}

int obj_drain_start(obj_client* client) {
  return client == nullptr ? null_argument("obj_drain_start") : obj_drain_start_with(client, 0);
}

int obj_drain_start_with(obj_client* client, uint32_t flags) {
  using obj::session::DrainAction;
  if (client == nullptr) return null_argument("obj_drain_start_with");
  if ((flags & ~OBJ_DRAIN_EVICT) != 0) {
    return fail(OBJ_EINVAL, "obj_drain_start_with: unknown flags 0x%x", flags & ~OBJ_DRAIN_EVICT);
  }
  return with(client, [&](Client& session) {
    const auto action = flags == 0 ? DrainAction::kStart : DrainAction::kStartEvicting;
    return obj::client::drain(session, action, 0);
  });
}

int obj_drain_wait(obj_client* client, int32_t timeout_ms) {
  if (client == nullptr) return null_argument("obj_drain_wait");
  return with(client, [&](Client& session) {
    return obj::client::drain(session, obj::session::DrainAction::kWait, timeout_ms);
  });
}

int obj_drain_cancel(obj_client* client) {
  if (client == nullptr) return null_argument("obj_drain_cancel");
  return with(client, [&](Client& session) {
    return obj::client::drain(session, obj::session::DrainAction::kCancel, 0);
  });
}

int obj_spill(obj_client* client, const obj_id* id) {
  if (any_null(client, id)) return null_argument("obj_spill");
  return with(client, [&](Client& session) { return obj::client::spill(session, id_of(*id)); });
}

int obj_restore(obj_client* client, const obj_id* id, int32_t timeout_ms) {
  if (any_null(client, id)) return null_argument("obj_restore");
  return with(client, [&](Client& session) {
    return obj::client::restore(session, id_of(*id), timeout_ms);
  });
}

static int pin_or_unpin(obj_client* client, const obj_id* id, const char* owner, Order::Kind kind) {
  const size_t length = ::strnlen(owner, OBJ_OWNER_BYTES_MAX + 1);
  if (length == 0 || length > OBJ_OWNER_BYTES_MAX) {
    return fail(OBJ_EINVAL, "an owner name has 1 to %d bytes", OBJ_OWNER_BYTES_MAX);
  }
  return with(client, [&](Client& session) {
    return obj::client::pin(session, kind, id_of(*id), {owner, length});
  });
}

int obj_pin(obj_client* client, const obj_id* id, const char* owner) {
  if (any_null(client, id, owner)) return null_argument("obj_pin");
  return pin_or_unpin(client, id, owner, Order::Kind::kPin);
}

int obj_unpin(obj_client* client, const obj_id* id, const char* owner) {
  if (any_null(client, id, owner)) return null_argument("obj_unpin");
  return pin_or_unpin(client, id, owner, Order::Kind::kUnpin);
}

// ---- looking around ----------------------------------------------------------------------------

int obj_stat(obj_client* client, const obj_id* id, obj_info* info) {
  if (any_null(client, id, info)) return null_argument("obj_stat");
  return with(client, [&](Client& session) {
    const Status status = obj::client::stat(session, id_of(*id), *info);
    if (status != OBJ_OK || info->data_bytes != obj::kManifestBytes) return status;
    const auto page = fetch_page(session, {.id = id_of(*id)});
    if (page && !page->objects.empty()) info->data_bytes = page->objects.front().data_bytes;
    return page ? OBJ_OK : page.error();
  });
}

int obj_list(obj_client* client, uint64_t* cursor, obj_info* infos, size_t capacity,
             size_t* count) {
  if (any_null(client, cursor, count) || lacks_bytes(infos, capacity))
    return null_argument("obj_list");
  constexpr int kTableIsOld = 1;  // a restart has emptied it meanwhile
  const auto list = [&](Client& session) -> int {
    if (*cursor > session.table().slot_count()) {
      return fail(OBJ_EINVAL, "obj_list: the cursor is not one that obj_list() returned");
    }
    const uint64_t incarnation = session.table().header().incarnation;
    uint64_t next = *cursor;
    const size_t listed = obj::client::list_objects(session.table(), next, {infos, capacity});
    if (!session.table().is_served() || session.table().header().incarnation != incarnation) {
      return kTableIsOld;
    }
    *cursor = next;
    *count = listed;
    return OBJ_OK;
  };
  int status = with(client, list);
  if (status == kTableIsOld) status = with(client, list);
  if (status != kTableIsOld) return status;
  return fail(OBJ_ETIMEOUT, "obj_list: objd is restarting: try again");
}

// Who hears on the socket that objd is gone lets the others of the session know.
static int ended_by(Client& session, Status status) {
  if (status == OBJ_EDISCONNECTED) session.progress().end();
  return status;
}

int obj_list_stored(obj_client* client, uint64_t* cursor, obj_info* infos, size_t capacity,
                    size_t* count) {
  if (any_null(client, cursor, count) || lacks_bytes(infos, capacity))
    return null_argument("obj_list_stored");
  return with(client, [&](Client& session) -> int {
    const auto listed = session.status_channel().list_stored(*cursor, {infos, capacity});
    if (listed) *count = *listed;
    return listed ? int{OBJ_OK} : ended_by(session, listed.error());
  });
}

static int ask_status(obj_client* client, const obj::session::StatusQuery& query, char* text,
                      size_t capacity, size_t* needed_bytes) {
  return with(client, [&](Client& session) {
    return ended_by(session, session.status_channel().query(query, text, capacity, *needed_bytes));
  });
}

int obj_status(obj_client* client, uint32_t topic, char* text, size_t capacity,
               size_t* needed_bytes) {
  if (any_null(client, needed_bytes) || lacks_bytes(text, capacity))
    return null_argument("obj_status");
  if (topic > OBJ_STATUS_NODES && topic != OBJ_STATUS_SCOPES) {
    return fail(OBJ_EINVAL, "obj_status: there is no topic %u", topic);
  }
  const obj::session::StatusQuery query{
      obj::session::kStatusMagic, obj::session::StatusTopic{topic}, {}};
  return ask_status(client, query, text, capacity, needed_bytes);
}

static obj::session::StatusQuery query_about(const obj_id& id, obj::session::StatusTopic topic) {
  obj::session::StatusQuery query{obj::session::kStatusMagic, topic, {}};
  std::memcpy(query.id, id.bytes, sizeof query.id);
  return query;
}

int obj_locate(obj_client* client, const obj_id* id, char* text, size_t capacity,
               size_t* needed_bytes) {
  if (any_null(client, id, needed_bytes) || lacks_bytes(text, capacity))
    return null_argument("obj_locate");
  return ask_status(client, query_about(*id, obj::session::StatusTopic::kWhere), text, capacity,
                    needed_bytes);
}

int obj_record_url(obj_client* client, const obj_id* id, char* text, size_t capacity,
                   size_t* needed_bytes) {
  if (any_null(client, id, needed_bytes) || lacks_bytes(text, capacity))
    return null_argument("obj_record_url");
  return ask_status(client, query_about(*id, obj::session::StatusTopic::kRecordUrl), text, capacity,
                    needed_bytes);
}

int obj_test_peer(obj_client* client, const char* address, char* text, size_t capacity,
                  size_t* needed_bytes) {
  if (any_null(client, address, needed_bytes) || lacks_bytes(text, capacity))
    return null_argument("obj_test_peer");
  obj::session::PeerQuery query{obj::session::kPeerMagic, {}};
  const size_t length = ::strnlen(address, sizeof query.address);
  if (length == sizeof query.address) {
    return fail(OBJ_EINVAL, "obj_test_peer: the address is too long for a numeric HOST:PORT");
  }
  std::memcpy(query.address, address, length);
  return with(client, [&](Client& session) {
    return ended_by(session, session.status_channel().query(query, text, capacity, *needed_bytes));
  });
}
