// SPDX-License-Identifier: Apache-2.0
// tools/objd/rdma_values.hh -- the values of the rdma_ settings that are no plain number.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>

#include "base/parse.hh"
#include "fabric/verbs/device/gid.hh"
#include "node/base/config.hh"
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

}  // namespace obj
