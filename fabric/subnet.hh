// SPDX-License-Identifier: Apache-2.0
// fabric/subnet.hh -- a range of IPv4 or IPv6 addresses with a common prefix.
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>

namespace obj {

struct Subnet {
  // An address in host byte order, the leading bits first. IPv4 uses the first word.
  using Words = std::array<uint32_t, 4>;

  sa_family_t family = AF_INET;
  Words prefix{};  // has no bit outside of the mask
  Words mask{};

  // Of an interface's address and netmask.
  static Subnet of(const sockaddr& address, const sockaddr& netmask);
  // `address` is a whole socket address of its family.
  [[nodiscard]] bool contains(const sockaddr& address) const;
};

// Reads "10.1.0.0/16", "2001:db8::/32" or one address, with or without brackets. Returns nothing
// for any other text.
std::optional<Subnet> parse_subnet(std::string text);

}  // namespace obj
