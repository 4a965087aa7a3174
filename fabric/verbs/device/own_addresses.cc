// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/own_addresses.hh"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netpacket/packet.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "fabric/verbs/device/rdma_core.hh"

namespace obj::verbs {

namespace {

constexpr int kGidsMax = 256;  // of a port: an address handle has eight bits for the index
constexpr uint32_t kGidPrefixBits = 64;  // of an InfiniBand subnet, and of link-local addresses

GidTable table_of(uint32_t gid_type) {
  switch (gid_type) {
    case IBV_GID_TYPE_ROCE_V2: return GidTable::kRoceV2;
    case IBV_GID_TYPE_ROCE_V1: return GidTable::kRoceV1;
    default: return GidTable::kInfiniband;
  }
}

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

uint32_t prefix_bits_of(const ifaddrs& address) {
  auto mask =
      address.ifa_netmask == nullptr ? std::nullopt : gid_of_socket_address(*address.ifa_netmask);
  if (!mask || address.ifa_addr->sa_family == AF_PACKET) return kGidPrefixBits;
  // All IPv4 GIDs begin with the same twelve bytes.
  if (address.ifa_addr->sa_family == AF_INET) std::fill_n(mask->begin(), 12, 0xff);
  Gid ones{};
  ones.fill(0xff);
  return common_bits(*mask, ones);
}

}  // namespace

OwnAddresses own_addresses() {
  OwnAddresses all;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return all;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    const auto gid =
        each->ifa_addr == nullptr ? std::nullopt : gid_of_socket_address(*each->ifa_addr);
    if (gid) all[{::if_nametoindex(each->ifa_name), *gid}] = prefix_bits_of(*each);
  }
  ::freeifaddrs(list);
  return all;
}

// One by one: ibv_query_gid_table() fails for a device with more than about 2,000 entries.
void add_gids(ibv_context& context, int count, const OwnAddresses& own, PortInfo& port) {
  for (int index = 0; index < std::min(count, kGidsMax); index++) {
    ibv_gid_entry entry{};
    const auto place = static_cast<uint32_t>(index);
    if (ibv().query_gid_ex(&context, port.number, place, &entry, 0, sizeof entry) != 0) {
      continue;
    }
    GidEntry gid{.gid = {}, .kind = {}, .index = entry.gid_index};
    std::memcpy(gid.gid.data(), entry.gid.raw, sizeof entry.gid.raw);
    const auto kind = kind_of(gid.gid, table_of(entry.gid_type));
    if (!kind) continue;
    gid.kind = *kind;
    if (*kind == GidKind::kInfiniband) {
      port.subnets.push_back({gid.gid, kGidPrefixBits});
    } else if (const auto found = own.find({entry.ndev_ifindex, gid.gid}); found != own.end()) {
      port.subnets.push_back({gid.gid, found->second});
    } else {
      gid.is_foreign = true;
    }
    port.gids.push_back(gid);
  }
}

}  // namespace obj::verbs
