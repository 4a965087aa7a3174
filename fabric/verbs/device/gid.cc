// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/gid.hh"

#include <arpa/inet.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <tuple>

#include "base/parse.hh"

namespace obj::verbs {
namespace {

constexpr std::array<uint8_t, 12> kIpv4Prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

bool is_ipv4(const Gid& gid) {
  return std::equal(kIpv4Prefix.begin(), kIpv4Prefix.end(), gid.begin());
}

bool is_link_local(const Gid& gid) { return gid[0] == 0xfe && (gid[1] & 0xc0) == 0x80; }

}  // namespace

const char* to_string(GidKind kind) {
  switch (kind) {
    case GidKind::kInfiniband: return "InfiniBand";
    case GidKind::kRoceV2Ipv4: return "RoCEv2 IPv4";
    case GidKind::kRoceV2Ipv6: return "RoCEv2 IPv6";
    case GidKind::kRoceV2LinkLocal: return "RoCEv2 link-local";
    case GidKind::kRoceV1: return "RoCEv1";
  }
  return "unknown kind";
}

std::optional<GidKind> kind_of(const Gid& gid, GidTable table) {
  if (gid == Gid{}) return std::nullopt;
  switch (table) {
    case GidTable::kInfiniband: return GidKind::kInfiniband;
    case GidTable::kRoceV1: return GidKind::kRoceV1;
    case GidTable::kRoceV2: break;
  }
  if (is_ipv4(gid)) return GidKind::kRoceV2Ipv4;
  return is_link_local(gid) ? GidKind::kRoceV2LinkLocal : GidKind::kRoceV2Ipv6;
}

std::string to_text(const Gid& gid) {
  char text[INET6_ADDRSTRLEN] = "";
  if (is_ipv4(gid)) {
    ::inet_ntop(AF_INET, gid.data() + kIpv4Prefix.size(), text, sizeof text);
  } else {
    ::inet_ntop(AF_INET6, gid.data(), text, sizeof text);
  }
  return text;
}

std::optional<Gid> gid_of_address(const std::string& address) {
  Gid gid{};
  std::ranges::copy(kIpv4Prefix, gid.begin());
  if (::inet_pton(AF_INET, address.c_str(), gid.data() + kIpv4Prefix.size()) == 1) return gid;
  const bool is_bracketed = address.starts_with('[') && address.ends_with(']');
  const std::string digits = is_bracketed ? address.substr(1, address.size() - 2) : address;
  if (::inet_pton(AF_INET6, digits.c_str(), gid.data()) == 1) return gid;
  return {};
}

uint32_t common_bits(const Gid& left, const Gid& right) {
  uint32_t bits = 0;
  for (size_t i = 0; i < left.size() && bits == 8 * i; i++) {
    bits += static_cast<uint32_t>(std::countl_zero(static_cast<uint8_t>(left[i] ^ right[i])));
  }
  return bits;
}

bool GidPrefix::contains(const Gid& other) const { return common_bits(gid, other) >= bits; }

std::optional<GidPrefix> parse_prefix(const std::string& text) {
  const size_t slash = text.find('/');
  const std::string address(trimmed(std::string_view(text).substr(0, slash)));
  const auto gid = gid_of_address(address);
  if (!gid) return std::nullopt;
  if (slash == std::string::npos) return GidPrefix{*gid, 128};
  const uint32_t implied = address.find(':') == std::string::npos ? 96 : 0;
  const auto bits = parse_count(std::string_view(text).substr(slash + 1));
  if (!bits || *bits > 128 - implied) return std::nullopt;
  return GidPrefix{*gid, implied + static_cast<uint32_t>(*bits)};
}

std::optional<GidEntry> own_gid_for(std::span<const GidEntry> gids, uint32_t index,
                                    const Gid& partner) {
  const auto given = std::ranges::find(gids, index, &GidEntry::index);
  if (given == gids.end()) return std::nullopt;
  GidEntry best = *given;
  for (const GidEntry& each : gids) {
    if (!given->is_foreign || each.is_foreign || each.kind != given->kind) continue;
    if (best.is_foreign || common_bits(each.gid, partner) > common_bits(best.gid, partner)) {
      best = each;
    }
  }
  return best;
}

std::vector<GidEntry> ranked(std::span<const GidEntry> gids, const std::optional<Gid>& preferred,
                             const std::optional<GidPrefix>& within) {
  std::vector<GidEntry> all(gids.begin(), gids.end());
  std::erase_if(all, [&](const GidEntry& entry) {
    return within && entry.kind != GidKind::kInfiniband && !within->contains(entry.gid);
  });
  // A container that shares the host's device has no address on it, and uses the host's.
  if (!std::ranges::all_of(all, &GidEntry::is_foreign)) {
    std::erase_if(all, [](const GidEntry& entry) { return entry.is_foreign; });
  }
  std::ranges::sort(all, {}, [&](const GidEntry& entry) {
    return std::tuple(entry.kind, entry.gid != preferred, entry.index);
  });
  std::vector<GidEntry> result;
  for (const GidEntry& entry : all) {
    const auto taken = std::ranges::count(result, entry.kind, &GidEntry::kind);
    if (taken < (is_routed(entry.kind) ? 3 : 1)) result.push_back(entry);
  }
  return result;
}

}  // namespace obj::verbs
