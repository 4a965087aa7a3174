// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_losses.cc -- the functions of obj.h for loss events.
#include <obj/obj.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "base/attributes.hh"
#include "client/api/c_boundary.hh"
#include "client/session/hello.hh"

using obj::client::any_null;
using obj::client::Client;
using obj::client::fail;
using obj::client::null_argument;

int obj_subscribe_losses(obj_client* client, const char* scope, int* fd) {
  if (any_null(client, fd)) return null_argument("obj_subscribe_losses");
  if (scope == nullptr) scope = std::getenv("OBJD_SCOPE");
  const std::string_view name = scope != nullptr ? scope : "";
  if (name.size() > OBJ_SCOPE_BYTES_MAX) {
    return fail(OBJ_EINVAL, "the name of a scope has at most %d bytes", OBJ_SCOPE_BYTES_MAX);
  }
  const obj::ScopeId id = name.empty() ? obj::kNoScope : obj::scope_id_of(name);
  obj::session::StatusQuery query{
      obj::session::kStatusMagic, obj::session::StatusTopic::kLosses, {}};
  std::memcpy(query.id, &id, sizeof id);
  return obj::client::with(client, [&](Client& session) -> int {
    auto socket = session.status_channel().subscribe(query);
    if (!socket) return socket.error();
    *fd = socket->release();
    return OBJ_OK;
  });
}

int obj_read_loss(int fd, obj_loss* loss) {
  if (any_null(loss)) return null_argument("obj_read_loss");
  obj::session::LossPacket packet{};
  const ssize_t bytes = ::recv(fd, &packet, sizeof packet, MSG_DONTWAIT);
  if (bytes < 0 && errno == EAGAIN) return fail(OBJ_ENOTFOUND, "no loss event is waiting");
  if (bytes == 0 || (bytes < 0 && errno == ECONNRESET)) {
    return fail(OBJ_EDISCONNECTED, "the subscription ended with its client or with objd");
  }
  if (bytes < static_cast<ssize_t>(offsetof(obj::session::LossPacket, name))) {
    return fail(OBJ_EINVAL, "obj_read_loss: %d is no descriptor of obj_subscribe_losses()", fd);
  }
  *loss = {};
  std::memcpy(loss->id.bytes, packet.id, sizeof packet.id);
  loss->node = packet.node;
  std::memcpy(loss->name, packet.name, sizeof packet.name);
  return OBJ_OK;
}
