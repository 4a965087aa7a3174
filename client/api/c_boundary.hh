// SPDX-License-Identifier: Apache-2.0
// client/api/c_boundary.hh -- what every function of obj.h does first and last: check, call, catch.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <new>

#include "client/api/client.hh"
#include "client/calls/get_calls.hh"
#include "client/calls/put_calls.hh"
#include "client/last_error.hh"

namespace obj::client {

inline int out_of_memory() { return fail(OBJ_ENOMEM, "this process has no memory left"); }

inline int null_argument(const char* call) {
  return fail(OBJ_EINVAL, "%s: an argument that must not be NULL is", call);
}

template <class... Pointers>
bool any_null(const Pointers*... pointers) {
  return (... || (pointers == nullptr));
}

// The session for a new call. It reconnects if the daemon is gone.
inline OrStatus<Client*> current_session(obj_client* client) {
  Client& latest = client->sessions.latest();
  if (const SessionUsers::Visit visit(latest.users(), &reconnect_began_ns);
      visit && latest.is_current()) [[likely]] {
    return &latest;
  }
  return client->sessions.recover();
}

// REQUIRES: the thread has a Visit to the session.
template <class Call>
int call_inside(Client& session, Call&& call) {
  if (!session.liveness().is_own()) [[unlikely]]
    return session.why_unusable();
  try {
    const int status = call(session);
    reconnect_began_ns = 0;
    if (!session.liveness().usable()) [[unlikely]]
      session.let_go();
    return status;
  } catch (const std::bad_alloc&) {
    reconnect_began_ns = 0;
    return out_of_memory();
  }
}

// Calls `call` with a session, also after its daemon is gone, unless the session is retired or the
// process has forked.
template <class Call>
int with_dead_or_alive(Client& session, Call&& call) {
  const SessionUsers::Visit visit(session.users(), &reconnect_began_ns);
  if (!visit) [[unlikely]]
    return session.why_unusable();
  return call_inside(session, call);
}

// Calls `call` with the client's current session, if it has one. The usual case takes one Visit.
template <class Call>
int with(obj_client* client, Call&& call) {
  Client& latest = client->sessions.latest();
  if (const SessionUsers::Visit visit(latest.users(), &reconnect_began_ns);
      visit && latest.is_current()) [[likely]] {
    return call_inside(latest, call);
  }
  const OrStatus<Client*> session = current_session(client);
  return session ? with_dead_or_alive(**session, call) : session.error();
}

// The session that has made it.
inline Client& session_of(obj_client* client, const obj_buffer& buffer) {
  return client->sessions.owner_of(static_cast<uint32_t>(buffer.private_[1] >> 32));
}
inline Client& session_of(obj_client* client, const obj_view& view) {
  return client->sessions.owner_of(static_cast<uint32_t>(view.private_[1] >> 32));
}
inline Client& session_of(obj_client* client, const obj_request* request) {
  // In a forked child the request may be gone.
  const bool is_known = request != nullptr && client->liveness().is_own();
  return client->sessions.owner_of(is_known ? request->client_serial : 0);
}

// The same for a call that starts a request.
template <class Call>
int start(obj_client* client, obj_request** request, Call&& call) {
  return with(client, [&](Client& session) -> int {
    session.direct().connections.keep_house();
    const OrStatus<obj_request*> started = call(session);
    if (!started) return started.error();
    *request = *started;
    return OBJ_OK;
  });
}

inline NewObject new_object(const obj_id* id, const void* data, uint64_t data_bytes,
                            const void* metadata, uint64_t metadata_bytes) {
  return {id_of(*id), data_bytes, metadata_bytes, data, metadata};
}

// Completes `object` with its id and options, and returns what `call` makes of it.
template <class Call>
int with_options(obj_client* client, NewObject object, const obj_id* id,
                 const obj_put_options* options, Call&& call) {
  return with(client, [&](Client& session) -> int {
    const auto encoded = encode_options(session, options, id);
    if (!encoded) return encoded.error();
    object.id = encoded->id;
    object.options = &*encoded;
    return call(session, object);
  });
}

// The same without options. Only a scope then needs any encoding.
template <class Call>
int with_defaults(obj_client* client, const NewObject& object, Call&& call) {
  if (std::getenv("OBJD_SCOPE") == nullptr)
    return with(client, [&](Client& session) -> int { return call(session, object); });
  const auto id = std::bit_cast<obj_id>(object.id);
  return with_options(client, object, &id, nullptr, call);
}

inline bool lacks_bytes(const void* bytes, uint64_t size_bytes) {
  return bytes == nullptr && size_bytes != 0;
}

}  // namespace obj::client
