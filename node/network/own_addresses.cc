// SPDX-License-Identifier: Apache-2.0
#include "node/network/own_addresses.hh"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/host_port.hh"
#include "base/parse.hh"
#include "fabric/listen_address.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj {
namespace {

uint16_t port_number_of(const std::string& address) {
  return static_cast<uint16_t>(parse_count(port_part(address)).value_or(0));
}

// A name that is unknown counts as another host's, since a directory that is down may have none.
std::expected<bool, std::string> lists_address(const std::vector<std::string>& directories,
                                               const std::string& address) {
  bool knows_any = false;
  for (const std::string& each : directories) {
    const auto found = ucx::parse_socket_address(each);
    if (!found) continue;
    knows_any = true;
    if (ucx::to_string(found->storage) == address) return true;
    if (const auto trouble = hidden_loopback(each))
      return std::unexpected("directory: " + *trouble);
  }
  if (knows_any) return false;
  return std::unexpected(
      "directory: none of its host names is known, so objd cannot tell whether to run one: add "
      "them to DNS or /etc/hosts, or give numeric addresses");
}

std::expected<void, std::string> place_directory(ClusterConfig& config) {
  const std::string written = config.directory_listen;
  const auto own = own_address(written, config.directories);
  if (!own) return std::unexpected("directory_listen: " + own.error());
  config.directory_listen = *own;
  const std::vector<std::string>& all = config.directories;
  if (written.empty() || all.empty() || std::ranges::count(all, written) > 0) return {};
  if (*own == written) {
    return std::unexpected("directory_listen = " + written +
                           " names no interface, and is not in the list `directory`: add it there");
  }
  OBJ_TRY(const bool is_listed, lists_address(all, *own));
  if (!is_listed) config.directory_listen.clear();
  return {};
}

}  // namespace

std::expected<ClusterConfig, std::string> on_this_host(ClusterConfig config) {
  if (config.is_alone()) return config;
  auto listen = own_address(config.listen, config.directories);
  if (!listen) return std::unexpected("listen: " + listen.error());
  config.listen = std::move(*listen);
  if (const auto placed = place_directory(config); !placed) return std::unexpected(placed.error());
  config.ports.named = {port_number_of(config.listen)};
  if (config.runs_directory()) {
    config.ports.named.push_back(port_number_of(own_directory_address(config)));
  }
  return config;
}

std::string own_directory_address(const ClusterConfig& config) {
  if (!config.directory_listen.empty()) return config.directory_listen;
  const uint16_t port = port_number_of(config.listen);
  return host_part(config.listen) + ':' + std::to_string(port == 0 ? 0 : port + 1);
}

// The node and its directory each have a data port of UCX, and the node has one for its streams.
uint32_t ports_needed(const ClusterConfig& config) {
  const auto with_data_port = [](const std::string& address) {
    return port_number_of(address) == 0 ? 2U : 1U;
  };
  return with_data_port(config.listen) + 1 +
         (config.runs_directory() ? with_data_port(own_directory_address(config)) : 0);
}

}  // namespace obj
