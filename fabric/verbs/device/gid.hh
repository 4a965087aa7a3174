// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/gid.hh -- the addresses of RDMA ports, and which of a port's several is used
// first. Pure.
//
// A RoCE port has a GID for each address of its interface, and each of those twice: RoCE version 1
// (Ethernet frames of its own, not routed) and version 2 (UDP). Two ports reach each other only
// with GIDs of one kind. Mixing them up is the most reported failure of RoCE set-ups, so nodes tell
// each other the bytes and the kind of a GID and never its index, which means something else
// elsewhere.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace obj::verbs {

// Values are the wire's. In the order in which they are tried on one port.
enum class GidKind : uint8_t {
  kInfiniband = 1,  // an InfiniBand port: the partner is found by its LID
  kRoceV2Ipv4,      // routed like any UDP packet
  kRoceV2Ipv6,
  kRoceV2LinkLocal,  // one Ethernet segment only
  kRoceV1,           // likewise, and switches do not know it for RoCE
  kLast = kRoceV1,
};

const char* to_string(GidKind kind);
inline bool is_routed(GidKind kind) {
  return kind == GidKind::kRoceV2Ipv4 || kind == GidKind::kRoceV2Ipv6;
}

using Gid = std::array<uint8_t, 16>;  // network byte order

struct GidEntry {
  Gid gid{};
  GidKind kind = GidKind::kRoceV1;
  uint32_t index = 0;       // in the port's table, on this node
  bool is_foreign = false;  // the address of an interface in another network namespace

  friend bool operator==(const GidEntry&, const GidEntry&) = default;
};

enum class GidTable : uint8_t {
  kInfiniband,
  kRoceV1,
  kRoceV2
};  // what the kernel says of an entry

// Nothing: the entry is empty.
std::optional<GidKind> kind_of(const Gid& gid, GidTable table);

// "10.99.0.1", or the sixteen bytes as an IPv6 address.
std::string to_text(const Gid& gid);
// The GID that an IPv4 or IPv6 address has; the latter may stand in brackets. Nothing: not an
// address in digits.
std::optional<Gid> gid_of_address(const std::string& address);

// The GIDs of one subnet.
struct GidPrefix {
  Gid gid{};
  uint32_t bits = 0;  // of 128, also for IPv4

  bool contains(const Gid& other) const;
};
// "10.1.0.0/16", "2001:db8::/32", or one address. Empty if the text is none of these.
std::optional<GidPrefix> parse_prefix(const std::string& text);

// How many leading bits the two have in common.
uint32_t common_bits(const Gid& left, const Gid& right);

// The GIDs to try, best first: by kind, then `preferred`, then by index. Leaves out RoCE addresses
// outside of `within`, and foreign addresses if the port has any of our own. Keeps three addresses
// of a routed kind and one of each other kind, since each that leads nowhere costs a timeout.
std::vector<GidEntry> ranked(std::span<const GidEntry> gids, const std::optional<Gid>& preferred,
                             const std::optional<GidPrefix>& within = std::nullopt);

// The GID that a process should use in place of the one at `index`, which another network namespace
// may own: that one, or else its own of that kind that is nearest to `partner`. Nothing: the table
// has no such index.
std::optional<GidEntry> own_gid_for(std::span<const GidEntry> gids, uint32_t index,
                                    const Gid& partner);

// The two parts of an InfiniBand partition key.
// 0: the key is not valid, as in an unused entry of a port's table.
constexpr int partition_of(uint16_t pkey) { return pkey & 0x7fff; }
constexpr bool is_full_member(uint16_t pkey) { return (pkey & 0x8000) != 0; }

}  // namespace obj::verbs
