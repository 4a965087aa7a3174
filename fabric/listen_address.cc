// SPDX-License-Identifier: Apache-2.0
#include "fabric/listen_address.hh"

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>

#include "base/os/unique_fd.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj {

std::string why_address_is_late(const std::string& address) {
  const std::string host = address.substr(0, address.rfind(':'));
  const auto numeric = ucx::parse_numeric_address(address);
  if (!numeric && numeric.error().code != ErrorCode::kNotFound) return "";
  const auto found = ucx::parse_socket_address(host + ":0");
  if (!found)
    return "the host name " + host +
           " is unknown: add it to DNS or /etc/hosts, or listen on a numeric address";
  // Only bind() knows that an IPv6 address is still being checked for duplicates.
  const UniqueFd probe(::socket(found->storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (::bind(probe.get(), found->get(), found->size_bytes) != 0 && errno == EADDRNOTAVAIL) {
    return "no interface has the address of " + address +
           ": bring it up, or give an address of this machine";
  }
  const std::string name = ucx::interface_of(*found);
  ifreq request{};
  name.copy(request.ifr_name, sizeof request.ifr_name - 1);
  const bool is_down = !name.empty() && ::ioctl(probe.get(), SIOCGIFFLAGS, &request) == 0 &&
                       (request.ifr_flags & IFF_RUNNING) == 0;
  return is_down
             ? "the interface " + name + " of " + address + " is down or has no link: bring it up"
             : "";
}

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
