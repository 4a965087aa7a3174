// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/listener.hh"

#include <cerrno>

#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "fabric/listening_port.hh"
#include "fabric/ucx/settings.hh"

namespace obj::ucx {
namespace {

// UCX keeps the errno of a bind(2) that failed to itself, so it is tried once more.
int bind_errno(const SocketAddress& where) {
  const UniqueFd socket(::socket(where.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket.get() < 0) return errno;
  return ::bind(socket.get(), where.get(), where.size_bytes) == 0 ? 0 : errno;
}

}  // namespace

Result<std::unique_ptr<Listener>> Listener::create(Worker& worker, const std::string& address,
                                                   const PortRules& rules) {
  OBJ_TRY(const SocketAddress where, parse_socket_address(address));
  std::unique_ptr<Listener> listener(new Listener);
  const auto listen = [&](uint16_t port) {
    return listener->listen(worker, where.with_port(port));
  };
  const auto done = where.port() != 0 ? listen(where.port()) : on_free_port(rules, listen);
  if (!done) {
    log::error("cannot_listen", {{"address", address}, {"error", done.error()}});
    return std::unexpected(done.error());
  }
  return listener;
}

Result<void> Listener::listen(Worker& worker, const SocketAddress& where) {
  ucp_listener_params_t params{};
  params.field_mask = UCP_LISTENER_PARAM_FIELD_SOCK_ADDR | UCP_LISTENER_PARAM_FIELD_CONN_HANDLER;
  params.sockaddr = {where.get(), where.size_bytes};
  params.conn_handler = {&Listener::on_request, this};
  ucp_listener_h created = nullptr;
  ucs_status_t status = ::ucp_listener_create(worker.get(), &params, &created);
  if (status != UCS_OK) {
    Error error = error_of_call(status, "ucp_listener_create");
    if (error.system_errno == 0) error.system_errno = bind_errno(where);
    return std::unexpected(error);
  }
  listener_.reset(created);

  ucp_listener_attr_t attributes{};
  attributes.field_mask = UCP_LISTENER_ATTR_FIELD_SOCKADDR;
  status = ::ucp_listener_query(created, &attributes);
  if (status != UCS_OK) return std::unexpected(error_of_call(status, "ucp_listener_query"));
  is_ipv6_ = attributes.sockaddr.ss_family == AF_INET6;
  address_ = to_string(attributes.sockaddr);
  return {};
}

sockaddr_storage Listener::dialler_of(ucp_conn_request_h request) {
  ucp_conn_request_attr_t attributes{};
  attributes.field_mask = UCP_CONN_REQUEST_ATTR_FIELD_CLIENT_ADDR;
  const bool is_told = ::ucp_conn_request_query(request, &attributes) == UCS_OK;
  return is_told ? attributes.client_address : sockaddr_storage{};
}

// Inside UCX's own loop: the request is only noted here.
void Listener::on_request(ucp_conn_request_h request, void* self) {
  static_cast<Listener*>(self)->requests_.push_back(request);
}

}  // namespace obj::ucx
