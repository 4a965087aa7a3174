// SPDX-License-Identifier: Apache-2.0
// tools/objctl/exporter/http_server.hh -- listens on HOST:PORT and answers GET and HEAD, whatever
// other clients do.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/unique_fd.hh"
#include "tools/objctl/io/failure.hh"

namespace objctl {

struct ListenSockets {
  std::vector<obj::UniqueFd> sockets;  // non-blocking; at least one
  std::string address;                 // HOST:PORT, with the port that the kernel chose for 0
};

// Listens on every address of HOST that this machine has. [::] accepts IPv4 too.
// REQUIRES: obj::host_port_from() accepts `address`.
Outcome<ListenSockets> listen_on(const std::string& address);

struct HttpResponse {
  const char* status;  // such as "200 OK"
  std::string text;
};
// `path` has no query.
using HttpHandler = std::function<HttpResponse(std::string_view path)>;

// Serves one request on each connection, in a thread of its own, until `stop_fd` is readable. Then
// closes all connections and waits for their threads. Several threads may call `handler` at once.
//
// Limits: a request has 16 KiB and 10 s to arrive, and the response 10 s to leave. Beyond 64 open
// connections a new one displaces the oldest, so idle clients cannot keep Prometheus out.
void serve_http(std::span<const obj::UniqueFd> listeners, int stop_fd, const HttpHandler& handler);

}  // namespace objctl
