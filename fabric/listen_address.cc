// SPDX-License-Identifier: Apache-2.0
#include "fabric/listen_address.hh"

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <set>
#include <tuple>
#include <vector>

#include "base/host_port.hh"
#include "base/os/unique_fd.hh"
#include "fabric/own_routes.hh"
#include "fabric/subnet.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj {

bool names_interface_or_subnet(const std::string& address) {
  const std::string host = host_part(address);
  // The kernel would read the name of an interface only up to a colon.
  return host.contains('/') || (!host.contains(':') && ::if_nametoindex(host.c_str()) != 0);
}

std::expected<std::string, std::string> own_address(const std::string& address,
                                                    const std::vector<std::string>& directories) {
  if (!names_interface_or_subnet(address)) return address;
  const std::string host = host_part(address);
  const std::optional<Subnet> subnet = parse_subnet(host);
  std::vector<ucx::InterfaceAddress> found = ucx::interface_addresses();
  std::erase_if(found, [&](const ucx::InterfaceAddress& each) {
    if (each.address.is_ipv6() && !each.address.is_global()) return true;
    return subnet ? !subnet->contains(*each.address.get()) : each.interface != host;
  });
  if (found.empty()) {
    return std::unexpected((subnet ? "no interface has an address in " + host
                                   : "the interface " + host + " has no address") +
                           ": bring it up, or choose one that `ip address` shows");
  }
  std::set<std::string> near;
  for (const std::string& each : found.size() > 1 ? directories : std::vector<std::string>()) {
    const auto directory = ucx::parse_socket_address(each);
    if (!directory) continue;
    const bool is_own = !ucx::interface_of(*directory).empty();
    if (const auto source = is_own ? *directory : route_source(*directory))
      near.insert(source->host());
  }
  const ucx::InterfaceAddress best = std::ranges::min(found, {}, [&](const auto& each) {
    const std::string own = each.address.host();
    return std::tuple(!each.is_running, !near.contains(own), own.starts_with("169.254."),
                      each.interface == "lo", each.address.is_ipv6());
  });
  return best.address.host() + ':' + port_part(address);
}

std::string why_address_is_late(const std::string& written) {
  const auto own = own_address(written);
  if (!own) return own.error();
  const std::string& address = *own;
  const std::string host = host_part(address);
  const auto numeric = ucx::parse_numeric_address(address);
  if (!numeric && numeric.error().code != ErrorCode::kNotFound) return "";
  const auto found = ucx::parse_socket_address(host + ":0");
  if (!found)
    return "the host name " + host +
           " is unknown, and no interface has that name: add it to DNS or /etc/hosts, or listen on "
           "a numeric address";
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
