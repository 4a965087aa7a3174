// SPDX-License-Identifier: Apache-2.0
// tools/daemon/rdma_settings.hh -- the rdma_ settings that objd and objdir share.
#pragma once

#include <net/if.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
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

// objd waits for a device that it does not find, and reads over TCP meanwhile. So this refuses what
// cannot become the name of one.
inline Problem check_rdma_device(const std::string& name) {
  const std::string device = name.substr(0, name.find(':'));
  const bool is_interface = ::if_nametoindex(device.c_str()) != 0 &&
                            ::access(("/sys/class/infiniband/" + device).c_str(), F_OK) != 0;
  if (is_interface) return "names a network interface; `rdma link` shows the RDMA port of each";
  const bool is_name = std::isalpha(static_cast<uint8_t>(name[0])) != 0 || name[0] == '*';
  if (is_name && (device == name || parse_count(name.substr(device.size() + 1)))) return {};
  return "must be auto, all, or RDMA ports such as mlx5_0 or mlx5_0:1; rdma_address takes a subnet";
}

// It takes the values of NCCL_IB_HCA too. Their "=" asks for whole names, which come first anyway.
inline Problem apply_rdma_device(const std::string& text, std::string& target) {
  std::string names;
  if (Problem problem = apply_names(text, names)) return problem;
  const std::string word = lower_case(names);
  const Parsed<bool> is_on = parse_bool(word);
  target.clear();
  if (word == "none" || is_on == false) return "cannot turn RDMA off; transport = ucx does";
  if (word.empty() || word == "auto" || word == "default" || word == "any" || is_on) return {};
  const bool excludes = names.starts_with('^');
  names.erase(0, names.find_first_not_of("^="));
  if (names.empty()) return "must name a port after ^ or =";
  std::ranges::replace(names, '/', ':');  // `rdma link` prints mlx5_0/1
  for (const std::string& name : split_list(names)) {
    if (Problem problem = check_rdma_device(name)) return problem;
  }
  target = (excludes ? "^" : "") + names;
  return {};
}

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

inline Problem apply_number_or_auto(const std::string& text, uint8_t most,
                                    std::optional<uint8_t>& target) {
  target.reset();
  if (lower_case(trimmed(text)) == "auto") return {};
  uint32_t number = 0;
  if (const Problem problem = apply_number(text, 0, most, number)) return *problem + ", or auto";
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
       "ports for verbs, with commas: mlx5_0, mlx5_0:1, a prefix, all; empty: the fastest ones", "",
       [&](const std::string& value) { return apply_rdma_device(value, rdma.devices); }},
      {"rdma_address", "subnet of the RoCE addresses to use, as 10.1.0.0/16; empty: any", "",
       [&](const std::string& value) { return apply_rdma_address(value, rdma.within); }},
      {"rdma_pkey", "InfiniBand partition key, as 0x8001; auto: the first with full membership",
       "auto", [&](const std::string& value) { return apply_pkey(value, rdma.pkey); }},
      {"rdma_service_level",
       "InfiniBand service level; on RoCE, the Ethernet priority; auto: NCCL's or UCX's", "auto",
       [&](const std::string& value) {
         return apply_number_or_auto(value, 15, rdma.service_level);
       }},
      {"rdma_traffic_class",
       "traffic class of RoCEv2 packets (DSCP << 2); auto: the port's, NCCL's or UCX's", "auto",
       [&](const std::string& value) {
         return apply_number_or_auto(value, UINT8_MAX, rdma.traffic_class);
       }},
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
