// SPDX-License-Identifier: Apache-2.0
// client/api/c_api_scopes.cc -- the functions of obj.h for scopes and their loss events.

#include <obj/obj.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <span>
#include <string_view>

#include "base/attributes.hh"
#include "client/api/c_boundary.hh"
#include "client/calls/answers.hh"
#include "client/calls/blocking_run.hh"
#include "client/options_struct.hh"
#include "client/session/hello.hh"

namespace obj::client {
namespace {

// The size with which struct obj_scope_options was first published.
constexpr size_t kScopeOptionsBytesFirst = 24;

OrStatus<std::string_view> checked_scope_name(const char* call, const char* name) {
  const std::string_view text(name, ::strnlen(name, kScopeNameBytesMax + 1));
  if (is_scope_name(text)) return text;
  return std::unexpected(fail(OBJ_EINVAL,
                              "%s: a scope's name has 1 to %d bytes, and is not \"id:\" with 16 "
                              "hex digits",
                              call, OBJ_SCOPE_BYTES_MAX));
}

OrStatus<session::Request::Scope> scope_settings(const obj_scope_options* given) {
  obj_scope_options options = OBJ_SCOPE_OPTIONS_INIT;
  if (given != nullptr) {
    OBJ_TRY(options, known_part(*given, options, kScopeOptionsBytesFirst, "obj_scope_open",
                                "OBJ_SCOPE_OPTIONS_INIT"));
  }
  if (options.lasting < -1 || options.lasting > 1 || options.quota_bytes < -1 ||
      options.grace_ms < -1 || options.grace_ms > static_cast<int64_t>(kScopeGraceMsMax)) {
    return std::unexpected(fail(OBJ_EINVAL,
                                "obj_scope_open: lasting must be 0 or 1, the grace period 0 to 365 "
                                "days, and the quota not negative; -1 leaves a setting as it is"));
  }
  return session::Request::Scope{.id = kNoScope,
                                 .grace_ms = options.grace_ms,
                                 .quota_bytes = options.quota_bytes,
                                 .lasting = options.lasting,
                                 .name_bytes = 0};
}

Status run_scope_order(Client& client, const Order& order) {
  if (client.is_read_only()) {
    return fail(OBJ_EREADONLY, "this client is read-only: open one without OBJ_READ_ONLY");
  }
  const auto finished = run_to_end(client, order);
  if (!finished) {
    if (finished.error() != OBJ_ETIMEOUT) return finished.error();
    (void)fail(OBJ_ETIMEOUT,
               "objd does not answer (stopped or overloaded?); the change of the scope may still "
               "happen");
    set_outcome_unknown(order.is_change());
    return OBJ_ETIMEOUT;
  }
  const Operation& operation = **finished;
  const Status status = status_of(operation);
  if (status == OBJ_OK || operation.detail == nullptr) return report(operation);
  (void)fail(status, "%s", operation.detail.get());
  set_outcome_unknown(operation.is_outcome_unknown());
  return status;
}

Status open_scope(Client& client, const char* name, const obj_scope_options* options) {
  const auto text = checked_scope_name("obj_scope_open", name);
  if (!text) return text.error();
  const auto settings = scope_settings(options);
  if (!settings) return settings.error();
  Order order{Order::Kind::kOpenScope};
  order.scope = *settings;
  order.options = std::as_bytes(std::span(*text)).data();
  order.scope_bytes = static_cast<uint16_t>(text->size());
  order.scope.name_bytes = order.scope_bytes;
  client.open_scopes()->add(scope_id_of(*text));
  return run_scope_order(client, order);
}

OrStatus<ScopeId> named_scope(const char* call, const char* name) {
  if (const auto id = parse_scope_id(name)) return *id;
  OBJ_TRY(const std::string_view text, checked_scope_name(call, name));
  return scope_id_of(text);
}

int close_or_end_scope(obj_client* client, Order::Kind kind, ScopeId scope) {
  Order order{kind};
  order.scope.id = scope;
  return with(client, [&](Client& session) { return run_scope_order(session, order); });
}

}  // namespace
}  // namespace obj::client

using namespace obj::client;

int obj_scope_open(obj_client* client, const char* name, const obj_scope_options* options) {
  if (any_null(client, name)) return null_argument("obj_scope_open");
  return with(client, [&](Client& session) { return open_scope(session, name, options); });
}

int obj_scope_close(obj_client* client, const char* name) {
  if (any_null(client, name)) return null_argument("obj_scope_close");
  if (!client->liveness().is_own()) return client->why_unusable();
  const auto id = named_scope("obj_scope_close", name);
  if (!id) return id.error();
  // Also if there is no daemon now.
  client->open_scopes()->remove(*id);
  return close_or_end_scope(client, Order::Kind::kCloseScope, *id);
}

int obj_scope_end(obj_client* client, const char* name) {
  if (any_null(client, name)) return null_argument("obj_scope_end");
  const auto id = named_scope("obj_scope_end", name);
  return id ? close_or_end_scope(client, Order::Kind::kEndScope, *id) : id.error();
}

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
  return with(client, [&](Client& session) -> int {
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
