// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/peer_address.cc -- the address that the argument of --peer means.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netdb.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>
#include <utility>
#include <vector>

#include "base/host_port.hh"
#include "base/parse.hh"
#include "tools/objctl/doctor/peer_checks.hh"
#include "tools/objctl/term/printable.hh"

namespace objctl {
namespace {

constexpr const char* kListNodes = "objctl nodes   # lists ids and addresses; or give HOST:PORT";

std::optional<std::string> blocking_numeric_host(const std::string& host) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0 || found == nullptr) return {};
  const addrinfo* chosen = found;
  while (chosen != nullptr && chosen->ai_family != AF_INET) chosen = chosen->ai_next;
  const bool is_ipv4 = chosen != nullptr;
  if (!is_ipv4) chosen = found;
  char digits[NI_MAXHOST];
  const int status = ::getnameinfo(chosen->ai_addr, chosen->ai_addrlen, digits, sizeof digits,
                                   nullptr, 0, NI_NUMERICHOST);
  ::freeaddrinfo(found);
  if (status != 0) return {};
  return is_ipv4 ? std::string(digits) : fmt::format("[{}]", digits);
}

std::unexpected<Finding> no_address(std::string says, std::string fix) {
  return std::unexpected(Finding{"peer", Verdict::kProblem, std::move(says), std::move(fix)});
}

std::expected<std::string, Finding> address_of_id(uint64_t id, const Json& nodes) {
  if (nodes.is_null()) {
    return no_address(fmt::format("the directory does not answer, so node {} has no address", id),
                      "objctl doctor --peer HOST:PORT   # that node's `listen`");
  }
  for (const Json& node : field(nodes, "nodes")) {
    if (as_count(field(node, "node")) == id) return as_text(field(node, "address"));
  }
  return no_address(fmt::format("the directory knows no node {}", id), kListNodes);
}

// Live nodes go before dead ones.
std::expected<std::string, Finding> address_on_host(const std::string& host,
                                                    const std::string& own_address,
                                                    const Json& nodes) {
  std::vector<std::string> alive;
  std::string fallback = host + ":" + obj::port_part(own_address);
  for (const Json& node : field(nodes, "nodes")) {
    std::string address = as_text(field(node, "address"));
    if (address == own_address || !address.starts_with(host + ":")) continue;
    if (field(node, "status") == "alive") {
      alive.push_back(std::move(address));
    } else {
      fallback = std::move(address);
    }
  }
  if (alive.size() <= 1) return alive.empty() ? fallback : alive.front();
  return no_address(fmt::format("{} has several nodes: {}", host, fmt::join(alive, ", ")),
                    "objctl doctor --peer " + alive.front());
}

}  // namespace

// getaddrinfo() has no timeout, so a detached thread calls it.
std::optional<std::string> numeric_host(const std::string& host) {
  std::packaged_task lookup([host] { return blocking_numeric_host(host); });
  auto answer = lookup.get_future();
  std::thread(std::move(lookup)).detach();
  if (answer.wait_for(std::chrono::seconds(5)) != std::future_status::ready) return {};
  return answer.get();
}

std::expected<std::string, Finding> peer_address(
    const std::string& typed, const std::string& own_address, const Json& nodes,
    const std::function<std::optional<std::string>(const std::string&)>& resolve) {
  const std::string text(obj::trimmed(typed));
  if (const auto id = obj::parse_count(text)) return address_of_id(*id, nodes);

  const auto parts = obj::host_port_from(text);
  const std::string name = obj::without_brackets(parts ? parts->host : text);
  // A host without a port has no colon, or several if it is an IPv6 address.
  const bool has_bad_port = parts ? parts->port == 0 : std::ranges::count(name, ':') == 1;
  if (name.empty() || has_bad_port) {
    return no_address("`" + printable(text) + "` is no node id, host or HOST:PORT", kListNodes);
  }
  const auto host = resolve(name);
  if (!host) {
    return no_address("the host " + printable(name) + " has no address",
                      "getent hosts " + printable(name) + "   # or see `objctl nodes`");
  }
  if (parts) return fmt::format("{}:{}", *host, parts->port);
  return address_on_host(*host, own_address, nodes);
}

}  // namespace objctl
