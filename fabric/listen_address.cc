// SPDX-License-Identifier: Apache-2.0
#include "fabric/listen_address.hh"

#include "fabric/ucx/socket_address.hh"

namespace obj {

std::optional<std::string> hidden_loopback(const std::string& address) {
  const bool says_so =
      address.contains("localhost") || ucx::parse_numeric_address(address).has_value();
  if (says_so) return std::nullopt;
  const auto found = ucx::parse_socket_address(address);
  if (!found || !found->is_loopback()) return std::nullopt;
  return "cannot listen on " + address + ": the name leads to " + ucx::to_string(found->storage) +
         ", where no other machine can connect; give it its real address in /etc/hosts, or listen "
         "on a numeric address";
}

}  // namespace obj
