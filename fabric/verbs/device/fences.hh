// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/fences.hh -- which devices are known to honour IBV_SEND_FENCE on a READ.
// Pure.
//
// No verb reports it, and a device that ignores the flag gives no error. On any other device the
// reader posts a check only after it has polled the completion of the data.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>
#include <utility>

namespace obj::verbs {

// `release` is as uname(2) gives it: "6.1.0-13-amd64".
inline bool is_linux_at_least(std::string_view release, unsigned major, unsigned minor) {
  std::pair<unsigned, unsigned> found;
  const char* const end = release.data() + release.size();
  const char* const dot = std::from_chars(release.begin(), end, found.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, found.second);
  return found >= std::pair(major, minor);
}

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
