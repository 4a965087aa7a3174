// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/workarounds/own_sockets.hh -- this process's table of descriptors, and the sockets in
// it: UCX does not tell those of its own.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace obj::ucx {

// In network order.
in_port_t port_of(const sockaddr_storage& address);

// It is bound to that port, in network order.
bool is_at(int fd, in_port_t port);

bool listens(int fd);

// How many descriptors this process may have open.
uint64_t descriptors_max();

// Places in the table, in use or not. 0: it cannot be told, as when there is no place left.
int descriptors_end();

// The port that the socket is bound to, in network order. Nothing: it is no IP socket.
std::optional<in_port_t> bound_port(int fd);

// The descriptors with which this process listens for TCP connections, without `others`.
std::vector<int> listening_sockets(const std::vector<int>& others = {});

// One of this process's TCP connections to that address has received data.
bool has_heard_from(const sockaddr_storage& peer);

// The address as text, without its port.
std::string host_of(sockaddr_storage address);

// The bytes that this process's TCP connections have received or had acknowledged, by host_of()
// their other ends. Connections within this machine are left out.
std::map<std::string, uint64_t> bytes_by_host();

}  // namespace obj::ucx
