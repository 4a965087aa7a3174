// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/port_choice.hh"

#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/parse.hh"
#include "fabric/verbs/device/gid.hh"

namespace obj::verbs {
namespace {

constexpr size_t kListedMax = 24;  // ports in an error message

struct Candidate {
  const DeviceInfo* device;
  const PortInfo* port;
};

std::string name_of(const Candidate& candidate) {
  return candidate.device->name + ":" + std::to_string(candidate.port->number);
}

std::vector<Candidate> candidates_of(std::span<const DeviceInfo> devices) {
  std::vector<Candidate> all;
  for (const DeviceInfo& device : devices) {
    for (const PortInfo& port : device.ports) all.push_back({&device, &port});
  }
  return all;
}

bool has_address(const Candidate& candidate, const PortWishes& wishes) {
  if (wishes.has_address == PortName{candidate.device->name, candidate.port->number}) return true;
  return wishes.address &&
         std::ranges::count(candidate.port->gids, *wishes.address, &GidEntry::gid) > 0;
}

bool is_usable(const Candidate& candidate, const PortWishes& wishes) {
  return obstacle(*candidate.device, *candidate.port, wishes).empty();
}

bool has_routed_gid(const Candidate& candidate, const PortWishes& wishes) {
  return std::ranges::any_of(
      ranked(candidate.port->gids, std::nullopt, wishes.within),
      [](const GidEntry& gid) { return is_routed(gid.kind) && !gid.is_foreign; });
}

// A RoCE port without an IP address of ours is usable, but may well reach nobody.
bool is_ready(const Candidate& candidate, const PortWishes& wishes) {
  return is_usable(candidate, wishes) &&
         (!candidate.port->is_ethernet || has_routed_gid(candidate, wishes));
}

// A port without a link reports a speed that means nothing.
uint64_t link_speed(const Candidate& candidate) {
  const PortInfo& port = *candidate.port;
  return port.is_active || port.awaits_subnet_manager ? port.bits_per_s : 0;
}

constexpr std::string_view kAnyCard = "all";

// One item of rdma_device.
class PortPattern {
 public:
  // A name that no device has is a prefix. It ends with its number: while mlx5_1 is absent, it must
  // not stand for mlx5_10.
  PortPattern(const std::string& name, std::span<const DeviceInfo> devices)
      : device_(name.substr(0, name.find(':'))), port_(name.substr(device_.size())) {
    if (lower_case(device_) == kAnyCard) device_ = "*";
    if (device_.empty() || device_.find_first_of("*?[") != std::string::npos) return;
    is_whole_name_ = is_among(devices);
    if (is_whole_name_) return;
    device_ += std::isdigit(static_cast<uint8_t>(device_.back())) != 0 ? "[!0-9]*" : "*";
  }

  bool is_whole_name() const { return is_whole_name_; }
  bool is_among(std::span<const DeviceInfo> devices) const {
    return std::ranges::any_of(devices, [this](const DeviceInfo& each) { return matches(each); });
  }
  bool matches(const Candidate& candidate) const {
    return matches(*candidate.device) && (port_.empty() || name_of(candidate).ends_with(port_));
  }

 private:
  bool matches(const DeviceInfo& device) const {
    return ::fnmatch(device_.c_str(), device.name.c_str(), FNM_CASEFOLD) == 0;
  }

  std::string device_;  // for fnmatch(3)
  std::string port_;    // with its colon; empty: any
  bool is_whole_name_ = false;
};

bool excludes(const PortWishes& wishes) { return wishes.devices.starts_with('^'); }

// The ports of supported devices that are not excluded, best first.
std::vector<Candidate> ranked_ports(std::span<const DeviceInfo> devices, const PortWishes& wishes) {
  std::vector<Candidate> all = candidates_of(devices);
  std::erase_if(all, [](const Candidate& candidate) {
    return candidate.device->family != DeviceFamily::kInfinibandOrRoce;
  });
  for (const std::string& name : split_list(excludes(wishes) ? wishes.devices.substr(1) : "")) {
    const PortPattern pattern(name, devices);
    std::erase_if(all, [&](const Candidate& candidate) { return pattern.matches(candidate); });
  }
  std::ranges::stable_sort(all, std::greater(), [&](const Candidate& candidate) {
    const bool is_ethernet = candidate.port->is_ethernet;
    // Each of these two settings says which kind of network is meant.
    const bool is_meant = is_ethernet ? wishes.within && is_usable(candidate, wishes)
                                      : wishes.pkey && is_usable(candidate, wishes);
    return std::tuple(is_meant, link_speed(candidate), is_ready(candidate, wishes), !is_ethernet,
                      has_address(candidate, wishes));
  });
  return all;
}

ChosenPort chosen(const Candidate& candidate, const PortWishes& wishes) {
  const char* const why = !wishes.devices.empty() ? "named by rdma_device"
                          : has_address(candidate, wishes)
                              ? "the fastest; has the address of listen"
                              : "the fastest";
  return {.device = candidate.device->name,
          .port = candidate.port->number,
          .why = why,
          .obstacle = obstacle(*candidate.device, *candidate.port, wishes),
          .has_link = link_speed(candidate) > 0,
          .bits_per_s = link_speed(candidate),
          .wishes = wishes};
}

// What was looked at, for an error.
std::string all_of(std::span<const DeviceInfo> devices, const PortWishes& wishes) {
  if (devices.empty()) return "this machine has no RDMA device";
  std::string text = "candidates: ";
  size_t count = 0;
  const auto add = [&](const std::string& name, const std::string& what) {
    if (count < kListedMax) text += (count > 0 ? ", " : "") + name + " (" + what + ")";
    count++;
  };
  for (const DeviceInfo& device : devices) {
    if (!device.problem.empty()) add(device.name, device.problem);
  }
  for (const Candidate& candidate : candidates_of(devices)) {
    const std::string wrong = obstacle(*candidate.device, *candidate.port, wishes);
    add(name_of(candidate), wrong.empty() ? "usable" : wrong);
  }
  if (count > kListedMax) text += " and " + std::to_string(count - kListedMax) + " more";
  return text;
}

// Drivers load in the background, so a card may come after objd.
ChosenPort absent_port(const std::string& name, std::span<const DeviceInfo> devices,
                       const PortWishes& wishes) {
  return {.device = name,
          .obstacle = "no usable port of that name; " + all_of(devices, wishes),
          .is_replaceable = wishes.devices.empty(),
          .wishes = wishes};
}

// Null: there is none. `ports` are ranked.
const Candidate* spare_for_best(std::span<const Candidate> ports, const PortWishes& wishes) {
  const auto first_other = [&](const auto& is_good) -> const Candidate* {
    const auto found = std::find_if(ports.begin() + 1, ports.end(), is_good);
    return found == ports.end() ? nullptr : &*found;
  };
  const Candidate* spare =
      first_other([&](auto& each) { return has_address(each, wishes) && is_ready(each, wishes); });
  if (spare != nullptr || is_ready(ports.front(), wishes)) return spare;
  spare = first_other([&](auto& each) { return is_ready(each, wishes); });
  if (spare != nullptr || is_usable(ports.front(), wishes)) return spare;
  return first_other([&](auto& each) { return is_usable(each, wishes); });
}

uint64_t fastest_ready(std::span<const Candidate> ports, const PortWishes& wishes) {
  uint64_t fastest = 0;
  for (const Candidate& each : ports) {
    if (is_ready(each, wishes)) fastest = std::max(fastest, link_speed(each));
  }
  return fastest;
}

// At boot, the ports of a host get their links one after the other.
bool is_further(const Candidate& candidate, const Candidate& best, const PortWishes& wishes) {
  const uint64_t speed = link_speed(candidate);
  const bool is_excluded =
      candidate.port->is_active && (wishes.within || wishes.pkey) && !is_usable(candidate, wishes);
  return candidate.port->is_ethernet == best.port->is_ethernet && !is_excluded &&
         (speed == 0 || speed == link_speed(best));
}

// Why a further port stays closed; empty: it may open. A slow rail would get its share of the
// clients, and one without an address may reach nobody.
std::string further_obstacle(const Candidate& candidate, const ChosenPort& port,
                             std::span<const Candidate> ports) {
  std::string why = obstacle(*candidate.device, *candidate.port, port.wishes);
  if (!why.empty()) return why;
  // A container without an address on any fast port uses the host's.
  const bool takes_foreign = fastest_ready(ports, port.wishes) < link_speed(candidate) &&
                             std::ranges::any_of(candidate.port->gids, is_routed, &GidEntry::kind);
  if (!is_ready(candidate, port.wishes) && !takes_foreign) return "its interface has no IP address";
  return link_speed(candidate) < port.bits_per_s ? "it is slower than the other ports" : "";
}

ChosenPort further(const Candidate& candidate, const ChosenPort& first,
                   std::span<const Candidate> ports) {
  ChosenPort port = chosen(candidate, first.wishes);
  port.is_further = true;
  port.bits_per_s = first.bits_per_s;
  port.obstacle = further_obstacle(candidate, port, ports);
  return port;
}

std::vector<ChosenPort> default_ports(std::span<const Candidate> ports, const PortWishes& wishes) {
  const Candidate* best = &ports.front();
  const Candidate* spare = spare_for_best(ports, wishes);
  // At boot, InfiniBand may get its link later than the management card.
  const auto infiniband =
      std::ranges::find(ports, false, [](auto& each) { return each.port->is_ethernet; });
  const bool awaits_infiniband = infiniband != ports.end() && link_speed(*infiniband) == 0 &&
                                 !wishes.within && is_ready(*best, wishes) &&
                                 has_address(*best, wishes);
  if (awaits_infiniband) spare = std::exchange(best, &*infiniband);
  ChosenPort first = chosen(*best, wishes);
  // An equally fast port serves as well as one that is not usable.
  if (spare != nullptr && !awaits_infiniband && !is_usable(*best, wishes) &&
      link_speed(*spare) >= first.bits_per_s) {
    best = std::exchange(spare, nullptr);
    first = chosen(*best, wishes);
  }
  if (awaits_infiniband) first.bits_per_s = link_speed(*spare) + 1;
  // The setting says which port is meant, whatever its speed will be.
  const bool is_awaited = !is_usable(*best, wishes) && (wishes.within || wishes.pkey);
  if (spare == nullptr && is_awaited) first.bits_per_s = 0;
  std::vector<ChosenPort> result{first};
  for (const Candidate& each : ports) {
    if (&each == best || &each == spare || is_awaited || result.size() + 1 == kPortsMax) continue;
    if (is_further(each, *best, wishes)) result.push_back(further(each, first, ports));
  }
  result[0].is_replaceable = result.size() == 1;
  if (spare == nullptr) return result;
  result.push_back(chosen(*spare, wishes));
  result.back().is_spare = true;
  result[0].spare = result.back().name();
  return result;
}

// A port without a link may get a fast one.
void make_slower_ports_spares(std::vector<Candidate> ports, const PortWishes& wishes,
                              std::vector<ChosenPort>& result) {
  std::erase_if(ports, [&](const Candidate& each) {
    return std::ranges::count(result, name_of(each), &ChosenPort::name) == 0;
  });
  const uint64_t fastest = fastest_ready(ports, wishes);
  for (ChosenPort& port : result) port.is_spare = port.has_link && port.bits_per_s < fastest;
}

std::string gbit_text(uint64_t bits_per_s) {
  return std::to_string(bits_per_s / 1'000'000'000) + " Gbit/s";
}

}  // namespace

bool has_gid(std::span<const DeviceInfo> devices, const std::optional<Gid>& gid) {
  return std::ranges::any_of(candidates_of(devices), [&](const Candidate& candidate) {
    return gid && std::ranges::count(candidate.port->gids, *gid, &GidEntry::gid) > 0;
  });
}

std::optional<uint16_t> pkey_index(std::span<const uint16_t> pkeys,
                                   std::optional<uint16_t> wanted) {
  std::optional<uint16_t> limited;
  for (size_t i = 0; i < pkeys.size(); i++) {
    const int partition = partition_of(pkeys[i]);
    if (partition == 0 || (wanted && partition != partition_of(*wanted))) continue;
    if (is_full_member(pkeys[i])) return static_cast<uint16_t>(i);
    if (!limited) limited = static_cast<uint16_t>(i);
  }
  return limited;
}

std::string pkey_text(uint16_t pkey) {
  char text[8];
  std::snprintf(text, sizeof text, "0x%04x", unsigned{pkey});
  return text;
}

std::string obstacle(const PortInfo& port, const PortWishes& wishes) {
  if (!port.is_active) {
    return "port is not active: " + port.state +
           (port.awaits_subnet_manager ? "; is a subnet manager running?" : "");
  }
  if (port.gids.empty()) return "no GID: its interface has no address";
  if (ranked(port.gids, std::nullopt, wishes.within).empty()) {
    return "none of its addresses is within rdma_address";
  }
  if (!port.is_ethernet && wishes.pkey && !pkey_index(port.pkeys, wishes.pkey)) {
    return "it is no member of partition " + pkey_text(*wishes.pkey) + ", which rdma_pkey names";
  }
  return {};
}

std::string obstacle(const DeviceInfo& device, const PortInfo& port, const PortWishes& wishes) {
  if (!device.problem.empty()) return device.problem;
  switch (device.family) {
    case DeviceFamily::kInfinibandOrRoce: break;
    case DeviceFamily::kIwarp: return "iWARP, which objd does not use";
    case DeviceFamily::kEfa:
      return "AWS EFA, which has no reliable connected queue pairs; objd does not support it";
    case DeviceFamily::kOther: return "neither InfiniBand nor RoCE, so objd does not use it";
  }
  return obstacle(port, wishes);
}

std::expected<std::vector<ChosenPort>, std::string> choose_ports(
    std::span<const DeviceInfo> devices, const PortWishes& wishes) {
  const std::vector<Candidate> ports = ranked_ports(devices, wishes);
  if (wishes.devices.empty()) {
    if (devices.empty()) return std::vector{absent_port(std::string(kAnyCard), devices, wishes)};
    if (ports.empty()) return std::unexpected("no usable RDMA port; " + all_of(devices, wishes));
    return default_ports(ports, wishes);
  }
  std::vector<ChosenPort> result;
  bool has_spares = false;
  for (const std::string& name : split_list(excludes(wishes) ? kAnyCard : wishes.devices)) {
    const PortPattern pattern(name, devices);
    bool is_there = false;
    for (const Candidate& candidate : ports) {
      if (!pattern.matches(candidate)) continue;
      has_spares |= !pattern.is_whole_name();
      is_there = true;
      if (std::ranges::count(result, name_of(candidate), &ChosenPort::name) == 0) {
        result.push_back(chosen(candidate, wishes));
      }
    }
    // The excluded cards may have come first.
    if (!pattern.is_among(devices) || (excludes(wishes) && !is_there)) {
      result.push_back(absent_port(name, devices, wishes));
    } else if (!is_there) {
      return std::unexpected("rdma_device = " + name + ": no usable port of that name; " +
                             all_of(devices, wishes));
    }
  }
  if (has_spares) make_slower_ports_spares(ports, wishes, result);
  // Usable ports first. Those that must be waited for take the places that are left.
  const auto waiting =
      std::ranges::stable_partition(result, [](auto& port) { return port.obstacle.empty(); });
  if (const size_t usable = result.size() - waiting.size(); usable > kPortsMax) {
    return std::unexpected("rdma_device = " + wishes.devices + ": names " + std::to_string(usable) +
                           " ports; at most " + std::to_string(kPortsMax) + " can be used");
  }
  if (result.size() > kPortsMax) result.resize(kPortsMax);
  return result;
}

std::expected<ChosenPort, std::string> choose_again(std::span<const DeviceInfo> devices,
                                                    const ChosenPort& port) {
  const PortWishes& wishes = port.wishes;
  std::optional<ChosenPort> other;
  std::string why = port.is_absent() ? all_of(devices, wishes) : "the device is gone";
  const std::vector<Candidate> ports = ranked_ports(devices, wishes);
  const PortPattern awaited(port.name(), devices);
  for (const Candidate& candidate : ports) {
    ChosenPort now = chosen(candidate, wishes);
    if (port.is_absent() ? awaited.matches(candidate) : now.name() == port.name()) {
      if (port.is_further) now.obstacle = further_obstacle(candidate, port, ports);
      if (now.obstacle.empty()) return now;
      why = now.obstacle;
    } else if (port.is_replaceable && !other && now.obstacle.empty() &&
               now.bits_per_s >= port.bits_per_s && now.name() != port.spare) {
      other = std::move(now);
    }
  }
  if (other) return *other;
  return std::unexpected(why + " (" + port.name() + ")");
}

std::optional<std::string> faster_port_unused(std::span<const DeviceInfo> devices,
                                              std::span<const ChosenPort> chosen) {
  const ChosenPort& best = *std::ranges::max_element(chosen, {}, &ChosenPort::bits_per_s);
  if (best.is_absent()) return std::nullopt;
  for (const Candidate& candidate : ranked_ports(devices, {})) {
    if (!is_ready(candidate, {}) || link_speed(candidate) <= best.bits_per_s) continue;
    return name_of(candidate) + " has " + gbit_text(link_speed(candidate)) +
           " and is not used, while " + best.name() + " has " + gbit_text(best.bits_per_s) +
           "; to use it, set rdma_device = " + name_of(candidate);
  }
  return std::nullopt;
}

}  // namespace obj::verbs
