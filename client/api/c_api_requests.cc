// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_requests.cc -- the non-blocking functions of obj.h.

#include "client/api/c_boundary.hh"

#include <algorithm>
#include <span>
#include <vector>

#include "client/calls/async_calls.hh"

using namespace obj::client;

int obj_put_async(obj_client* client, const obj_id* id, const void* data, uint64_t data_bytes,
                  const void* metadata, uint64_t metadata_bytes, int32_t timeout_ms,
                  obj_request** request) {
  if (any_null(client, id, request) || lacks_bytes(data, data_bytes) ||
      lacks_bytes(metadata, metadata_bytes)) {
    return null_argument("obj_put_async");
  }
  return obj_put_with_async(client, id, data, data_bytes, metadata, metadata_bytes, timeout_ms,
                            nullptr, request);
}

int obj_create_async(obj_client* client, const obj_id* id, uint64_t data_bytes,
                     uint64_t metadata_bytes, int32_t timeout_ms, obj_buffer* buffer,
                     obj_request** request) {
  if (any_null(client, id, buffer, request)) return null_argument("obj_create_async");
  return obj_create_with_async(client, id, data_bytes, metadata_bytes, timeout_ms, nullptr, buffer,
                               request);
}

int obj_put_with_async(obj_client* client, const obj_id* id, const void* data, uint64_t data_bytes,
                       const void* metadata, uint64_t metadata_bytes, int32_t timeout_ms,
                       const obj_put_options* options, obj_request** request) {
  if (any_null(client, request) || lacks_bytes(data, data_bytes) ||
      lacks_bytes(metadata, metadata_bytes)) {
    return null_argument("obj_put_with_async");
  }
  const auto begin = [&](Client&, const NewObject& object) {
    return start(client, request,
                 [&](Client& session) { return start_put(session, object, timeout_ms); });
  };
  return with_options(client, {{}, data_bytes, metadata_bytes, data, metadata}, id, options, begin);
}

int obj_create_with_async(obj_client* client, const obj_id* id, uint64_t data_bytes,
                          uint64_t metadata_bytes, int32_t timeout_ms,
                          const obj_put_options* options, obj_buffer* buffer,
                          obj_request** request) {
  if (any_null(client, buffer, request)) return null_argument("obj_create_with_async");
  const auto begin = [&](Client&, const NewObject& object) {
    return start(client, request, [&](Client& session) {
      return start_create(session, object, timeout_ms, *buffer);
    });
  };
  return with_options(client, {{}, data_bytes, metadata_bytes, nullptr, nullptr}, id, options,
                      begin);
}

int obj_seal_async(obj_client* client, obj_buffer* buffer, obj_request** request) {
  if (any_null(client, buffer, request)) return null_argument("obj_seal_async");
  return obj_seal_version_async(client, buffer, nullptr, request);
}

int obj_seal_version_async(obj_client* client, obj_buffer* buffer, uint64_t* version,
                           obj_request** request) {
  if (any_null(client, buffer, request)) return null_argument("obj_seal_version_async");
  return with_dead_or_alive(session_of(client, *buffer), [&](Client& session) -> int {
    if (!session.liveness().usable()) return session.why_unusable();
    const auto started = start_seal(session, *buffer, version);
    if (!started) return started.error();
    *request = *started;
    return OBJ_OK;
  });
}

int obj_get_async(obj_client* client, const obj_id* id, int32_t timeout_ms, obj_view* view,
                  obj_request** request) {
  if (any_null(client, id, view, request)) return null_argument("obj_get_async");
  return start(client, request,
               [&](Client& session) { return start_get(session, id_of(*id), timeout_ms, *view); });
}

int obj_delete_async(obj_client* client, const obj_id* id, obj_request** request) {
  if (any_null(client, id, request)) return null_argument("obj_delete_async");
  return start(client, request, [&](Client& session) { return start_remove(session, id_of(*id)); });
}

int obj_spill_async(obj_client* client, const obj_id* id, obj_request** request) {
  if (any_null(client, id, request)) return null_argument("obj_spill_async");
  return start(client, request, [&](Client& session) { return start_spill(session, id_of(*id)); });
}

int obj_restore_async(obj_client* client, const obj_id* id, int32_t timeout_ms,
                      obj_request** request) {
  if (any_null(client, id, request)) return null_argument("obj_restore_async");
  return start(client, request,
               [&](Client& session) { return start_restore(session, id_of(*id), timeout_ms); });
}

int obj_test(obj_client* client, obj_request** request, int* done, int* status) {
  if (any_null(client, request, done)) return null_argument("obj_test");
  return with_dead_or_alive(session_of(client, *request), [&](Client& session) {
    return test(session, *request, *done, status);
  });
}

// Calls `wait` with the requests of one session, and null in the places of the others.
template <class Wait>
static int wait_in(obj_client* client, Client& session, std::span<obj_request*> requests,
                   Wait wait) {
  return with_dead_or_alive(session, [&](Client&) -> int {
    if (!client->sessions.has_reconnected()) return wait(session, requests);
    std::vector<obj_request*> own(requests.size());
    const auto is_own = [&](size_t i) { return &session_of(client, requests[i]) == &session; };
    for (size_t i = 0; i < own.size(); i++) own[i] = is_own(i) ? requests[i] : nullptr;
    const int status = wait(session, own);
    for (size_t i = 0; i < own.size(); i++) requests[i] = is_own(i) ? own[i] : requests[i];
    return status;
  });
}

// The requests of earlier sessions have ended. They stay while one of the latest is pending, so
// that OBJ_ETIMEOUT hides no failure.
int obj_wait_all(obj_client* client, obj_request** requests, size_t count, int32_t timeout_ms,
                 int* statuses) {
  if (client == nullptr || lacks_bytes(requests, count)) return null_argument("obj_wait_all");
  int result = OBJ_OK;
  client->sessions.find([&](Client& each) {
    bool is_pending = false;
    const auto wait = [&](Client& session, std::span<obj_request*> own) {
      const int status = wait_all(session, own, timeout_ms, statuses);
      is_pending =
          std::ranges::any_of(own, [](const obj_request* left) { return left != nullptr; });
      return status;
    };
    const int status = wait_in(client, each, {requests, count}, wait);
    if (status != OBJ_OK) result = status;
    return is_pending;
  });
  return result;
}

int obj_wait_any(obj_client* client, obj_request** requests, size_t count, int32_t timeout_ms,
                 size_t* index, int* status) {
  if (any_null(client, index) || lacks_bytes(requests, count)) {
    return null_argument("obj_wait_any");
  }
  Client* const latest = &client->sessions.latest();
  Client* oldest = latest;
  for (const obj_request* each :
       std::span(requests, client->sessions.has_reconnected() ? count : 0)) {
    if (oldest == latest && each != nullptr) oldest = &session_of(client, each);
  }
  return wait_in(client, *oldest, {requests, count},
                 [&](Client& session, std::span<obj_request*> own) {
                   return wait_any(session, own, timeout_ms, *index, status);
                 });
}

int obj_cancel(obj_client* client, obj_request* request) {
  if (any_null(client, request)) return null_argument("obj_cancel");
  return with_dead_or_alive(session_of(client, request),
                            [&](Client& session) { return cancel(session, *request); });
}
