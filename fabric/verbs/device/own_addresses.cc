// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/own_addresses.hh"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netpacket/packet.h>

#include <cstring>
#include <optional>

namespace obj::verbs {
namespace {

std::optional<Gid> gid_of_socket_address(const sockaddr& address) {
  Gid gid{};
  if (address.sa_family == AF_INET) {
    gid[10] = gid[11] = 0xff;
    std::memcpy(&gid[12], &reinterpret_cast<const sockaddr_in&>(address).sin_addr, 4);
    return gid;
  }
  if (address.sa_family == AF_INET6) {
    std::memcpy(gid.data(), &reinterpret_cast<const sockaddr_in6&>(address).sin6_addr, gid.size());
    return gid;
  }
  if (address.sa_family != AF_PACKET) return std::nullopt;
  // Modified EUI-64: RFC 4291, appendix A.
  const unsigned char* const mac = reinterpret_cast<const sockaddr_ll&>(address).sll_addr;
  gid[0] = 0xfe;
  gid[1] = 0x80;
  std::memcpy(&gid[8], mac, 3);
  gid[8] ^= 2;
  gid[11] = 0xff;
  gid[12] = 0xfe;
  std::memcpy(&gid[13], mac + 3, 3);
  return gid;
}

}  // namespace

OwnAddresses own_addresses() {
  OwnAddresses all;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return all;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    const auto gid =
        each->ifa_addr == nullptr ? std::nullopt : gid_of_socket_address(*each->ifa_addr);
    if (gid) all.emplace(::if_nametoindex(each->ifa_name), *gid);
  }
  ::freeifaddrs(list);
  return all;
}

}  // namespace obj::verbs
