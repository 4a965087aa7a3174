// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/port_settings.hh -- the rdma_ settings that objd and objdir share.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "fabric/verbs/device/gid.hh"

namespace obj::verbs {

struct PortSettings {
  bool sends_messages = true;              // rdma_messages
  std::string devices{};                   // as PortWishes::devices
  std::optional<GidPrefix> within{};       // the RoCE addresses to use; empty: any
  std::optional<uint16_t> pkey{};          // empty: the first with full membership
  std::optional<uint8_t> traffic_class{};  // of RoCEv2 packets; empty: the port's, or the site's
  std::optional<uint8_t> service_level{};  // empty: the site's
  uint32_t timeout_exponent = 16;          // 4.096 us times two to this power
  uint32_t retries = 6;
  uint32_t mtu_bytes_max = 4096;
};

}  // namespace obj::verbs
