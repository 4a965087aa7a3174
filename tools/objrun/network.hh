// SPDX-License-Identifier: Apache-2.0
// tools/objrun/network.hh -- which of this host's addresses the job uses.
#pragma once

#include <string>
#include <vector>

#include "tools/outcome.hh"

namespace objrun {

struct HostAddress {
  std::string interface;
  std::string address;  // numeric
  bool has_default_route = false;
  bool has_host_name = false;  // this host's name resolves to it
};

// The best of the addresses that `wanted` matches: an interface, an address or a subnet; empty
// matches all. The order is InfiniBand, the host's name, the default route, any other network,
// container bridges, loopback; IPv4 comes before IPv6. Pure.
Outcome<std::string> choose_address(const std::vector<HostAddress>& addresses,
                                    const std::string& wanted);

// The addresses of the interfaces that are up, without link-local IPv6 ones. May ask a name server
// if `resolves` and there are several networks.
std::vector<HostAddress> host_addresses(bool resolves);

// The numeric addresses of a name or address, IPv4 first. Asks a name server.
Outcome<std::vector<std::string>> resolve_host(const std::string& host);

// Where the host that --coordinator names is to be found.
struct MeetingPlace {
  std::vector<std::string> addresses;  // to connect to; only one if it is this host
  std::string listen_address;          // empty: it is another host
};

// `resolved` are the addresses of `host`, and `own` those of this host. Pure.
MeetingPlace find_meeting_place(const std::string& host, const std::vector<std::string>& resolved,
                                const std::vector<HostAddress>& own);

}  // namespace objrun
