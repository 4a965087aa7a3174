// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/socket_address.hh"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <charconv>
#include <cstdint>
#include <cstring>
#include <string_view>
#include <utility>

#include "base/os/unique_fd.hh"

#include "base/host_port.hh"

namespace obj::ucx {
namespace {

constexpr Error kNotAnAddress{ErrorCode::kInvalid, 0,
                              "address: should be HOST:PORT, as in 10.0.0.7:7000"};
constexpr Error kUnknownName{ErrorCode::kInvalid, 0,
                             "address: no such host name; use the numeric address, or mend DNS"};
constexpr Error kIsAName{ErrorCode::kNotFound, 0, "address: a name, not digits"};

bool is_port(std::string_view text) {
  unsigned port = 0;
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), port);
  return problem == std::errc() && end == text.data() + text.size() && port <= 65535;
}

std::string text_of(std::string host, in_port_t port) {
  return (std::move(host) += ':') += std::to_string(ntohs(port));
}

// Without the brackets of an IPv6 address.
std::string_view bare_host(std::string_view host) {
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  return bracketed ? host.substr(1, host.size() - 2) : host;
}

// `flags`: of getaddrinfo().
Result<SocketAddress> look_up(const std::string& text, int flags, const Error& not_found) {
  const size_t colon = text.rfind(':');
  if (colon == std::string::npos || colon == 0) return std::unexpected(kNotAnAddress);
  const std::string host(bare_host(std::string_view(text).substr(0, colon)));
  const std::string port = text.substr(colon + 1);
  if (host.empty() || !is_port(port)) return std::unexpected(kNotAnAddress);

  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | flags;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), port.c_str(), &hints, &found) != 0 || found == nullptr) {
    return std::unexpected(not_found);
  }
  const addrinfo* chosen = found;
  while (chosen != nullptr && chosen->ai_family != AF_INET) chosen = chosen->ai_next;
  if (chosen == nullptr) chosen = found;
  SocketAddress address;
  address.size_bytes = chosen->ai_addrlen;
  std::memcpy(&address.storage, chosen->ai_addr, chosen->ai_addrlen);
  ::freeaddrinfo(found);
  return address;
}

constexpr uint32_t kLookupsMax = 64;
// Together they last from one dial that gets no answer to the next.
constexpr uint64_t kRefreshEveryNs = 500'000'000;
constexpr uint32_t kRefreshes = 10;
constexpr Error kUnderWay{ErrorCode::kTimeout, 0, "address: the name server has not answered yet"};

}  // namespace

SocketAddress SocketAddress::of(const sockaddr& address) {
  SocketAddress copy;
  if (address.sa_family == AF_INET) copy.size_bytes = sizeof(sockaddr_in);
  if (address.sa_family == AF_INET6) copy.size_bytes = sizeof(sockaddr_in6);
  std::memcpy(&copy.storage, &address, copy.size_bytes);
  return copy;
}

std::string SocketAddress::host() const { return host_part(to_string(storage)); }

SocketAddress own_end(int socket) {
  SocketAddress end{.size_bytes = sizeof(sockaddr_storage)};
  ::getsockname(socket, reinterpret_cast<sockaddr*>(&end.storage), &end.size_bytes);
  return end;
}

SocketAddress peer_end(int socket) {
  SocketAddress end{.size_bytes = sizeof(sockaddr_storage)};
  ::getpeername(socket, reinterpret_cast<sockaddr*>(&end.storage), &end.size_bytes);
  return end;
}

// The port is at the same place in both families.
uint16_t SocketAddress::port() const {
  return ntohs(reinterpret_cast<const sockaddr_in&>(storage).sin_port);
}

SocketAddress SocketAddress::with_port(uint16_t port) const {
  SocketAddress changed = *this;
  reinterpret_cast<sockaddr_in&>(changed.storage).sin_port = htons(port);
  return changed;
}

bool SocketAddress::is_loopback() const {
  if (!is_ipv6()) {
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(storage);
    return ntohl(v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
  }
  return IN6_IS_ADDR_LOOPBACK(&reinterpret_cast<const sockaddr_in6&>(storage).sin6_addr);
}

bool SocketAddress::is_global() const {
  const in6_addr& ip = reinterpret_cast<const sockaddr_in6&>(storage).sin6_addr;
  return !is_loopback() && !IN6_IS_ADDR_UNSPECIFIED(&ip) && !IN6_IS_ADDR_LINKLOCAL(&ip);
}

Result<SocketAddress> parse_socket_address(const std::string& text) {
  return look_up(text, 0, kUnknownName);
}

Result<SocketAddress> parse_numeric_address(const std::string& text) {
  return look_up(text, AI_NUMERICHOST, kIsAName);
}

std::vector<InterfaceAddress> interface_addresses() {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return {};
  std::vector<InterfaceAddress> found;
  for (const ifaddrs* each = all; each != nullptr; each = each->ifa_next) {
    const int family = each->ifa_addr != nullptr ? each->ifa_addr->sa_family : AF_UNSPEC;
    if (family != AF_INET && family != AF_INET6) continue;
    found.push_back({std::string(each->ifa_name, std::strcspn(each->ifa_name, ":")),
                     SocketAddress::of(*each->ifa_addr), (each->ifa_flags & IFF_RUNNING) != 0,
                     Subnet::of(*each->ifa_addr, *each->ifa_netmask)});
  }
  ::freeifaddrs(all);
  return found;
}

// A tap device claims to be Ethernet.
bool is_tunnel(const std::string& interface) {
  const UniqueFd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ifreq request{};
  interface.copy(request.ifr_name, IFNAMSIZ - 1);
  if (::ioctl(socket.get(), SIOCGIFHWADDR, &request) != 0) return false;
  const auto kind = request.ifr_hwaddr.sa_family;
  if (kind != ARPHRD_ETHER) return kind != ARPHRD_INFINIBAND && kind != ARPHRD_LOOPBACK;
  return ::access(("/sys/class/net/" + interface + "/tun_flags").c_str(), F_OK) == 0;
}

std::string interface_of(const SocketAddress& address) {
  const std::string wanted = to_string(address.with_port(0).storage);
  for (const InterfaceAddress& each : interface_addresses()) {
    if (to_string(each.address.storage) == wanted) return each.interface;
  }
  return {};
}

std::string to_string(const sockaddr_storage& address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address.ss_family == AF_INET) {
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(address);
    ::inet_ntop(AF_INET, &v4.sin_addr, text, sizeof(text));
    return text_of(text, v4.sin_port);
  }
  if (address.ss_family == AF_INET6) {
    const auto& v6 = reinterpret_cast<const sockaddr_in6&>(address);
    ::inet_ntop(AF_INET6, &v6.sin6_addr, text, sizeof(text));
    return text_of((std::string("[") += text) += ']', v6.sin6_port);
  }
  return "?";
}

Result<void> NameLookup::open_queue() {
  if (queue_ != nullptr) return {};
  if (workers_ == nullptr) {
    OBJ_TRY(own_pool_, WorkerPool::create(0));
    workers_ = own_pool_.get();
  }
  queue_ = workers_->open(JobKind::kMayHang, kLookupsMax);
  return {};
}

void NameLookup::look_up(const std::string& text, Name& name) {
  const auto found = std::make_shared<Result<SocketAddress>>(std::unexpected(kUnderWay));
  name.is_looked_up = true;
  queue_->post([found, text] { *found = parse_socket_address(text); },
               [found, &name] {
                 // A name server that has forgotten the name is no reason to forget the address.
                 if (*found || !name.known) name.known = *found;
                 name.is_looked_up = false;
               });
}

Result<SocketAddress> NameLookup::find(const std::string& text) {
  const auto digits = parse_numeric_address(text);
  if (digits || digits.error().code != ErrorCode::kNotFound) return digits;
  if (const auto opened = open_queue(); !opened) return std::unexpected(opened.error());
  // Only this call needs the answers, so its own pool needs no reactor.
  if (own_pool_ != nullptr) own_pool_->progress(kLookupsMax);
  Name& name = names_.try_emplace(text, Name{std::unexpected(kUnderWay)}).first->second;
  if (!name.is_looked_up) look_up(text, name);
  name.refreshes_left = kRefreshes;
  return name.known;
}

bool NameLookup::refresh(uint64_t now_ns) {
  if (own_pool_ != nullptr) own_pool_->progress(kLookupsMax);
  const bool is_due = now_ns >= refresh_ns_;
  if (is_due) refresh_ns_ = now_ns + kRefreshEveryNs;
  bool has_any = false;
  for (auto& [text, name] : names_) {
    has_any = has_any || name.refreshes_left > 0;
    if (!is_due || name.refreshes_left == 0) continue;
    name.refreshes_left--;
    if (!name.is_looked_up) look_up(text, name);
  }
  return has_any;
}

bool NameLookup::has_moved(const std::string& text, const SocketAddress& from) const {
  const auto name = names_.find(text);
  return name != names_.end() && name->second.known && name->second.known->host() != from.host();
}

}  // namespace obj::ucx
