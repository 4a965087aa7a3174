// SPDX-License-Identifier: Apache-2.0
#include "fabric/own_routes.hh"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"

namespace obj {
namespace {

// The hosts from which the kernel would reach them. An empty one stands for those without a route.
std::set<std::string> sources_of(const std::vector<std::string>& peers) {
  constexpr uint64_t kNameServerNs = 300'000'000;
  const uint64_t until_ns = monotonic_ns() + kNameServerNs;
  ucx::NameLookup names;
  std::set<std::string> sources;
  for (const std::string& peer : peers) {
    auto address = names.find(peer);
    while (!address && address.error().code == ErrorCode::kTimeout && monotonic_ns() < until_ns) {
      ::usleep(500);
      address = names.find(peer);
    }
    const auto source = address ? route_source(*address) : std::nullopt;
    sources.insert(source ? source->host() : "");
  }
  return sources;
}

}  // namespace

// Connecting a datagram socket sends nothing.
std::optional<ucx::SocketAddress> route_source(const ucx::SocketAddress& peer) {
  const UniqueFd probe(::socket(peer.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (probe.get() < 0 || ::connect(probe.get(), peer.get(), peer.size_bytes) != 0)
    return std::nullopt;
  return ucx::own_end(probe.get());
}

OwnRoutes::OwnRoutes(const ucx::SocketAddress& listen, const std::vector<std::string>& directories,
                     PortRules rules)
    : rules_(std::move(rules)) {
  constexpr size_t kGuessedMax = 8;
  std::vector<ucx::InterfaceAddress> all = ucx::interface_addresses();
  const auto own =
      std::ranges::find(all, listen.host(), [](auto& each) { return each.address.host(); });
  if (own == all.end()) return;
  add(*own);
  std::erase_if(all, [&](const ucx::InterfaceAddress& each) {
    return !each.is_running || each.address.is_ipv6() != listen.is_ipv6() ||
           (listen.is_ipv6() && !each.address.is_global()) || prefers_listen(each.address);
  });
  const std::set<std::string> sources = sources_of(directories);
  for (const ucx::InterfaceAddress& each : all) {
    if (sources.contains(each.address.host())) add(each);
  }
  // A directory whose name comes late may be on any network. Cards come before virtual devices.
  for (const ucx::InterfaceAddress& each : all) {
    if (sources.contains("") && used_.size() < kGuessedMax) add(each);
  }
}

void OwnRoutes::add(const ucx::InterfaceAddress& address) {
  if (std::ranges::count(used_, address.interface, &ucx::InterfaceAddress::interface) > 0) return;
  if (!uses(*address.address.get())) used_.push_back(address);
}

bool OwnRoutes::prefers_listen(const ucx::SocketAddress& routed) const {
  const ucx::InterfaceAddress& listen = used_.front();
  return !listen.address.is_loopback() && !routed.is_loopback() &&
         (listen.subnet.contains(*routed.get()) || !rules_.allows(*routed.get()));
}

std::vector<std::string> OwnRoutes::further_interfaces() const {
  std::vector<std::string> names;
  for (size_t at = 1; at < used_.size(); at++) names.push_back(used_[at].interface);
  return names;
}

bool OwnRoutes::uses(const sockaddr& address) const {
  const std::string host = ucx::SocketAddress::of(address).host();
  return std::ranges::any_of(used_, [&](const auto& each) { return each.address.host() == host; });
}

void OwnRoutes::bind_source(int socket, const ucx::SocketAddress& peer,
                            const std::function<bool(const ucx::SocketAddress&)>& may_use) const {
  const auto routed = used_.empty() ? std::nullopt : route_source(peer);
  if (!routed || (may_use(*routed) && !prefers_listen(*routed))) return;
  const auto source =
      std::ranges::find(used_, false, [](auto& each) { return each.address.is_loopback(); });
  if (source == used_.end()) return;
  // connect() then chooses the port, and can share one among peers.
  const int on = 1;
  ::setsockopt(socket, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  std::ignore = ::bind(socket, source->address.get(), source->address.size_bytes);
}

}  // namespace obj
