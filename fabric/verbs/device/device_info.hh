// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/device_info.hh -- what a device says of itself and its ports, as plain data.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "fabric/verbs/device/gid.hh"

namespace obj::verbs {

struct PortInfo {
  uint8_t number = 0;
  bool is_active = false;
  bool is_ethernet = false;
  std::string state;  // for people, e.g. "PORT_DOWN"
  uint16_t lid = 0;   // InfiniBand only
  uint32_t mtu_bytes = 0;
  uint32_t message_bytes_max = 0;
  uint64_t bits_per_s = 0;  // as reported; soft-RoCE reports 2.5 Gbit/s whatever is below it
  std::vector<GidEntry> gids;
  bool awaits_subnet_manager = false;      // the link is up, so its speed is known
  std::vector<uint16_t> pkeys{};           // InfiniBand only: the partition table
  std::optional<uint8_t> traffic_class{};  // RoCE only: what the site set for the whole port
  std::vector<GidPrefix> subnets{};  // one for each of `gids` that is not foreign, with that GID
};

// Only the first has the reliable queue pairs that objd connects by itself.
enum class DeviceFamily : uint8_t { kInfinibandOrRoce, kIwarp, kEfa, kOther };

struct DeviceInfo {
  std::string name;
  DeviceFamily family = DeviceFamily::kInfinibandOrRoce;
  std::string problem;  // why it could not be looked at; the rest is empty then

  uint64_t region_bytes_max = 0;
  uint32_t regions_max = 0;
  uint32_t completions_max = 0;  // entries of a completion queue
  uint32_t queue_pairs_max = 0;
  uint32_t works_max = 0;      // outstanding on a queue pair
  uint32_t reads_out_max = 0;  // READs that a queue pair may have under way
  uint32_t reads_in_max = 0;   // and may be asked for
  std::vector<PortInfo> ports;
};

// `release` is as uname(2) gives it: "6.1.0-13-amd64".
inline bool is_linux_at_least(std::string_view release, unsigned major, unsigned minor) {
  std::pair<unsigned, unsigned> found;
  const char* const end = release.data() + release.size();
  const char* const dot = std::from_chars(release.begin(), end, found.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, found.second);
  return found >= std::pair(major, minor);
}

// Whether the device is known to honour IBV_SEND_FENCE on a READ. No verb reports it, and a device
// that ignores the flag gives no error. On any other device the reader posts a check only after it
// has polled the completion of the data.
// `vendor` is ibv_device_attr::vendor_id.
inline bool honours_fences(uint32_t vendor, std::string_view kernel_release) {
  constexpr uint32_t kMellanox = 0x02c9;
  constexpr uint32_t kBroadcom = 0x14e4;
  constexpr uint32_t kIntel = 0x8086;
  constexpr uint32_t kSoftRoce = 0xffffff;
  if (vendor == kSoftRoce) return is_linux_at_least(kernel_release, 6, 1);
  return vendor == kMellanox || vendor == kBroadcom || vendor == kIntel;
}

}  // namespace obj::verbs
