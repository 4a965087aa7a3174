// SPDX-License-Identifier: Apache-2.0
// base/host_port.hh -- takes an address of the form HOST:PORT or [V6]:PORT apart.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace obj {

// The text before the last colon, with its brackets. Without a colon it is the whole address.
inline std::string host_part(std::string_view address) {
  return std::string(address.substr(0, address.rfind(':')));
}

// The text after the last colon. Without a colon it is empty.
inline std::string port_part(std::string_view address) {
  const size_t colon = address.rfind(':');
  return colon == std::string_view::npos ? "" : std::string(address.substr(colon + 1));
}

// "::1" for "[::1]". Any other host is returned as it is.
inline std::string without_brackets(std::string_view host) {
  const bool has_brackets = host.starts_with('[') && host.ends_with(']');
  return std::string(has_brackets ? host.substr(1, host.size() - 2) : host);
}

struct HostPort {
  std::string host;  // without brackets
  uint16_t port;
};

// Returns nothing unless `address` has a host and a port of plain digits. A host with colons must
// stand in brackets.
inline std::optional<HostPort> host_port_from(std::string_view address) {
  const std::string written = host_part(address);
  const std::string host = without_brackets(written);
  if (host.empty() || (host == written && host.contains(':'))) return std::nullopt;
  const std::string digits = port_part(address);
  uint16_t port = 0;
  const char* const end = digits.data() + digits.size();
  const auto [rest, error] = std::from_chars(digits.data(), end, port);
  if (error != std::errc{} || rest != end) return std::nullopt;
  return HostPort{host, port};
}

}  // namespace obj
