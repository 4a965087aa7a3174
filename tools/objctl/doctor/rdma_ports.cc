// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/rdma_ports.cc -- the machine's RDMA ports, judged as objd would judge them.
#include <fmt/format.h>

#include <utility>

#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/locked_memory.hh"
#include "fabric/verbs/device/gid.hh"
#include "fabric/verbs/device/port_choice.hh"
#include "fabric/verbs/device/site_settings.hh"
#include "tools/objctl/doctor/gathering.hh"

namespace objctl {
namespace {

using obj::verbs::DeviceInfo;
using obj::verbs::GidEntry;
using obj::verbs::PortInfo;

std::string link_of(const PortInfo& port) {
  std::string text =
      fmt::format("{}, {:g} Gbit/s, MTU {}", port.is_ethernet ? "RoCE" : "InfiniBand",
                  static_cast<double>(port.bits_per_s) / 1e9, port.mtu_bytes);
  const auto site = obj::verbs::SiteSettings::read();
  if (port.traffic_class) {
    text += fmt::format(", traffic class {}", *port.traffic_class);
  } else if (port.is_ethernet && site.traffic_class) {
    text += fmt::format(", the site's traffic class {}", *site.traffic_class);
  }
  if (site.service_level) text += fmt::format(", the site's service level {}", *site.service_level);
  const char* label = ", partitions";
  for (const uint16_t pkey : port.pkeys) {
    if (obj::verbs::partition_of(pkey) == 0) continue;
    text += fmt::format("{} {}{}", std::exchange(label, ""), obj::verbs::pkey_text(pkey),
                        obj::verbs::is_full_member(pkey) ? "" : " (limited member)");
  }
  return text;
}

RdmaPort port_of(const DeviceInfo& device, const PortInfo& port) {
  RdmaPort result{.device = device.name, .number = port.number};
  result.obstacle = obj::verbs::obstacle(device, port);
  result.link = link_of(port);
  for (const GidEntry& gid : obj::verbs::ranked(port.gids, std::nullopt)) {
    if (!result.gids.empty()) result.gids += ", ";
    result.gids += fmt::format("{} {}", to_string(gid.kind), obj::verbs::to_text(gid.gid));
  }
  result.queue_pairs_max = device.queue_pairs_max;
  result.reads_max = device.reads_out_max;
  result.region_bytes_max = device.region_bytes_max;
  return result;
}

}  // namespace

bool may_lock_all(const std::string& process) {
  return obj::verbs::LockedMemory::read(process).is_unlimited;
}

std::vector<RdmaPort> rdma_ports() {
  std::vector<RdmaPort> ports;
  for (const DeviceInfo& device : obj::verbs::list_devices()) {
    // One that cannot be opened does not tell its ports.
    if (device.ports.empty()) ports.push_back({.device = device.name, .obstacle = device.problem});
    for (const PortInfo& port : device.ports) ports.push_back(port_of(device, port));
  }
  return ports;
}

}  // namespace objctl
