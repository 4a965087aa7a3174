// SPDX-License-Identifier: Apache-2.0
// tools/daemon/rdma_settings.hh -- the rdma_ settings that objd and objdir share.
#pragma once

#include <charconv>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.hh"
#include "fabric/verbs/port_settings.hh"
#include "tools/daemon/setting.hh"

namespace obj {

inline Problem apply_rdma_address(const std::string& text,
                                  std::optional<verbs::GidPrefix>& target) {
  target = verbs::parse_prefix(text);
  if (target || trimmed(text).empty()) return {};
  return "must be an address or a subnet in digits, such as 10.1.0.0/16 or 2001:db8::/32";
}

// Tools print keys in hexadecimal with and without 0x, so "8001" could mean either.
inline Problem apply_pkey(const std::string& text, std::optional<uint16_t>& target) {
  const std::string value = lower_case(trimmed(text));
  target.reset();
  if (value == "auto" || value.empty()) return {};
  const char* const end = value.data() + value.size();
  uint16_t pkey = 0;
  if (value.starts_with("0x")) {
    const auto [stop, error] = std::from_chars(value.data() + 2, end, pkey, 16);
    if (error == std::errc{} && stop == end && verbs::partition_of(pkey) != 0) target = pkey;
  }
  if (target) return {};
  return "must be auto, or the key itself (not its index) in hexadecimal with 0x, such as 0x8001";
}

inline Problem apply_traffic_class(const std::string& text, std::optional<uint8_t>& target) {
  target.reset();
  if (lower_case(trimmed(text)) == "auto") return {};
  uint32_t number = 0;
  if (const Problem problem = apply_number(text, 0, UINT8_MAX, number))
    return *problem + ", or auto";
  target = static_cast<uint8_t>(number);
  return {};
}

// They apply to `rdma`, which must outlive them.
inline std::vector<Setting> rdma_settings_of(verbs::PortSettings& rdma) {
  return {
      {"rdma_messages", "busy connections send their messages by RDMA: auto or off", "auto",
       [&](const std::string& value) {
         return apply_choice(value, {{"auto", true}, {"off", false}}, rdma.sends_messages);
       }},
      {"rdma_device",
       "ports for verbs: mlx5_0, mlx5_0:1, several with commas, all; empty: the fastest ones", "",
       [&](const std::string& value) { return apply_names(value, rdma.devices); }},
      {"rdma_address", "subnet of the RoCE addresses to use, as 10.1.0.0/16; empty: any", "",
       [&](const std::string& value) { return apply_rdma_address(value, rdma.within); }},
      {"rdma_pkey", "InfiniBand partition key, as 0x8001; auto: the first with full membership",
       "auto", [&](const std::string& value) { return apply_pkey(value, rdma.pkey); }},
      {"rdma_service_level", "InfiniBand service level; on RoCE, the Ethernet priority", "0",
       [&](const std::string& value) { return apply_number(value, 0, 15, rdma.service_level); }},
      {"rdma_traffic_class",
       "traffic class of RoCEv2 packets (DSCP << 2); auto: the port's, NCCL's or UCX's", "auto",
       [&](const std::string& value) { return apply_traffic_class(value, rdma.traffic_class); }},
      {"rdma_timeout", "a queue pair resends after 4.096 us times 2 to this power", "16",
       [&](const std::string& value) { return apply_number(value, 8, 22, rdma.timeout_exponent); }},
      {"rdma_retries", "how often a queue pair resends before it fails", "6",
       [&](const std::string& value) { return apply_number(value, 0, 7, rdma.retries); }},
      {"rdma_mtu", "the largest packet: 256, 512, 1024, 2048 or 4096; auto: what the path carries",
       "auto",
       [&](const std::string& value) {
         static const std::map<std::string, uint32_t> kMtus{{"auto", 4096}, {"256", 256},
                                                            {"512", 512},   {"1024", 1024},
                                                            {"2048", 2048}, {"4096", 4096}};
         return apply_choice(value, kMtus, rdma.mtu_bytes_max);
       }},
  };
}

}  // namespace obj
