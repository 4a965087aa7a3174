// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/port_choice.hh -- which ports carry the reads of this node. Pure.
#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "fabric/verbs/device/device_info.hh"

namespace obj::verbs {

struct PortName {
  std::string device;
  uint8_t port = 0;

  friend bool operator==(const PortName&, const PortName&) = default;
};

struct PortWishes {
  // "mlx5_0", "mlx5_0:1", the prefix "mlx5", the pattern "mlx5_[0-3]" or "all", in any case, and
  // several with commas. After a leading "^": all but those. Empty: the fastest ports.
  std::string devices;
  // The address of `listen`. Among equal ports the one that has it comes first.
  std::optional<Gid> address;
  // The port that the kernel says it is on: for addresses that are no GID, as those of IPoIB.
  std::optional<PortName> has_address{};
  // rdma_address: the subnet of the RoCE addresses that may be used.
  std::optional<GidPrefix> within{};
  // rdma_pkey: the InfiniBand partition. The membership bit is ignored.
  std::optional<uint16_t> pkey{};
};

struct ChosenPort {
  std::string device;
  uint8_t port = 0;
  std::string why{};       // it was chosen, for people
  std::string obstacle{};  // why it cannot be used yet; empty: it can
  // Stands in for a faster port, and carries reads only where that one cannot.
  bool is_spare = false;
  // Nobody has named it: it was added to the first port as one of the same kind and speed.
  bool is_further = false;
  bool is_replaceable = false;  // by any port that is at least as fast, except for its spare
  std::string spare{};          // the name of its spare, if it has one
  bool has_link = false;
  uint64_t bits_per_s = 0;  // its own; without a link, the least that a replacement must have
  PortWishes wishes{};      // that it was chosen by

  // Its device was not there. `device` is then what rdma_device calls it.
  bool is_absent() const { return port == 0; }
  std::string name() const { return is_absent() ? device : device + ":" + std::to_string(port); }
};

inline constexpr size_t kPortsMax = 16;

// The ports to use, including those that may become usable later: ports that are down, lack an
// address or the partition, or whose device is absent. Without named devices, these are:
//  - the fastest port, InfiniBand before RoCE, and then the one with the address;
//  - the further ports of its link layer that are as fast, or have no link yet;
//  - a spare: the port with the address, which all nodes are likely to reach, or else a port that
//    is ready while the fastest is not.
// Unless each device is named in full, ports that are slower than the fastest ready one are spares.
// On failure: a sentence that names each candidate with what is wrong with it.
std::expected<std::vector<ChosenPort>, std::string> choose_ports(
    std::span<const DeviceInfo> devices, const PortWishes& wishes);

// The port to open for `port` now; an error while there is none. That is the same port, except that
// another may stand in for a replaceable one.
std::expected<ChosenPort, std::string> choose_again(std::span<const DeviceInfo> devices,
                                                    const ChosenPort& port);

// A warning if a usable port is faster than all that were chosen.
std::optional<std::string> faster_port_unused(std::span<const DeviceInfo> devices,
                                              std::span<const ChosenPort> chosen);

// The index of the partition `wanted` in a port's table, or else of the first partition. Full
// membership comes first, since two limited members cannot reach each other.
std::optional<uint16_t> pkey_index(std::span<const uint16_t> pkeys, std::optional<uint16_t> wanted);
std::string pkey_text(uint16_t pkey);  // "0x8001"

// One of their ports has this GID.
bool has_gid(std::span<const DeviceInfo> devices, const std::optional<Gid>& gid);

// What keeps this port from being used; empty: nothing does.
std::string obstacle(const DeviceInfo& device, const PortInfo& port, const PortWishes& wishes = {});
// The same for a port of a device that objd supports.
std::string obstacle(const PortInfo& port, const PortWishes& wishes);

}  // namespace obj::verbs
