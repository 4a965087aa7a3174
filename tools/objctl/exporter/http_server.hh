// SPDX-License-Identifier: Apache-2.0
// tools/objctl/exporter/http_server.hh -- answers GET /metrics, whatever other clients do.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "base/os/unique_fd.hh"

namespace objctl {

// Serves one request on each connection, in a thread of its own, until `stop_fd` is readable. Then
// closes all connections and waits for their threads. Several threads may call `page` at once.
//
// Limits: a request has 16 KiB and 10 s to arrive, and the response 10 s to leave. Beyond 64 open
// connections a new one displaces the oldest, so idle clients cannot keep Prometheus out.
void serve_metrics(std::span<const obj::UniqueFd> listeners, int stop_fd,
                   const std::function<std::string()>& page);

}  // namespace objctl
