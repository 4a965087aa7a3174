// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/network.hh"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <set>
#include <tuple>

#include "base/parse.hh"
#include "tools/objrun/channel.hh"
#include "tools/objrun/process.hh"

namespace objrun {
namespace {

bool is_in_subnet(const std::string& address, const std::string& subnet) {
  const int family = address.contains(':') ? AF_INET6 : AF_INET;
  const uint64_t bits_max = family == AF_INET ? 32 : 128;
  const size_t slash = subnet.find('/');
  const uint64_t bits = slash == subnet.npos
                            ? bits_max
                            : obj::parse_count(subnet.substr(slash + 1)).value_or(UINT64_MAX);
  std::array<uint8_t, 16> own{};
  std::array<uint8_t, 16> net{};
  if (bits > bits_max || ::inet_pton(family, address.c_str(), own.data()) != 1 ||
      ::inet_pton(family, subnet.substr(0, slash).c_str(), net.data()) != 1) {
    return false;
  }
  for (size_t bit = 0; bit < bits; bit++) {
    if (((own[bit / 8] ^ net[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
  }
  return true;
}

bool is_loopback(const HostAddress& own) {
  return own.address.starts_with("127.") || own.address == "::1";
}

// Such networks have the same address on every host, or lead to no other host.
bool is_host_internal(const HostAddress& own) {
  const std::array prefixes{"docker", "br-", "virbr", "lxcbr", "lxdbr", "podman", "cni", "idrac"};
  return is_loopback(own) || own.address.starts_with("169.254.") ||
         std::ranges::any_of(prefixes, [&](auto name) { return own.interface.starts_with(name); });
}

auto preference(const HostAddress& own) {
  return std::tuple(!is_loopback(own), !is_host_internal(own), !own.address.contains(':'),
                    own.interface.starts_with("ib"), own.has_host_name, own.has_default_route);
}

void mark_host_name(std::vector<HostAddress>& addresses) {
  char name[256] = "";
  if (::gethostname(name, sizeof name - 1) != 0) return;
  for (const std::string& address : resolve_host(name).value_or(std::vector<std::string>{})) {
    for (HostAddress& own : addresses) own.has_host_name |= own.address == address;
  }
}

}  // namespace

Outcome<std::string> choose_address(const std::vector<HostAddress>& addresses,
                                    const std::string& wanted) {
  const HostAddress* best = nullptr;
  std::string all;
  for (const HostAddress& own : addresses) {
    all += (all.empty() ? "" : ", ") + own.interface + " " + own.address;
    const bool fits =
        wanted.empty() || own.interface == wanted || is_in_subnet(own.address, wanted);
    if (fits && (best == nullptr || preference(own) > preference(*best))) best = &own;
  }
  if (best != nullptr) return best->address;
  if (addresses.empty()) return std::unexpected("no network interface is up");
  return std::unexpected("--interface " + wanted + " matches none of " + all);
}

std::vector<HostAddress> host_addresses(bool resolves) {
  std::vector<HostAddress> addresses;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return addresses;
  const std::string routes = read_file("/proc/net/route");
  std::set<std::string> networks;
  for (const ifaddrs* entry = list; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || (entry->ifa_flags & IFF_RUNNING) == 0) continue;
    HostAddress own{entry->ifa_name, numeric_endpoint(entry->ifa_addr).address};
    if (own.address.empty() || own.address.starts_with("fe80:")) continue;
    own.has_default_route = routes.contains("\n" + own.interface + "\t00000000\t");
    if (!is_host_internal(own)) networks.insert(own.interface);
    addresses.push_back(own);
  }
  ::freeifaddrs(list);
  if (resolves && networks.size() > 1) mark_host_name(addresses);
  return addresses;
}

Outcome<std::vector<std::string>> resolve_host(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int cause = ::getaddrinfo(host.c_str(), nullptr, &hints, &found); cause != 0) {
    return std::unexpected(::gai_strerror(cause));
  }
  std::vector<std::string> addresses;
  for (const int family : {AF_INET, AF_INET6}) {
    for (const addrinfo* entry = found; entry != nullptr; entry = entry->ai_next) {
      if (entry->ai_family == family) addresses.push_back(numeric_endpoint(entry->ai_addr).address);
    }
  }
  ::freeaddrinfo(found);
  return addresses;
}

MeetingPlace find_meeting_place(const std::string& host, const std::vector<std::string>& resolved,
                                const std::vector<HostAddress>& own) {
  for (const std::string& address : resolved) {
    if (is_loopback({"", address})) {
      if (host == address || host == "localhost") return {{address}, address};
      // Debian maps a host's own name to 127.0.1.1, while the others know its real address.
      const std::string best = choose_address(own, "").value_or(address);
      return {{best}, best.contains(':') ? "::" : "0.0.0.0"};
    }
    if (std::ranges::count(own, address, &HostAddress::address) > 0) return {{address}, address};
  }
  return {resolved, ""};
}

}  // namespace objrun
