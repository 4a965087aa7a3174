// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/device_list.hh"

#include <endian.h>
#include <netdb.h>
#include <rdma/rdma_cma.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/log.hh"
#include "base/parse.hh"
#include "fabric/verbs/device/own_addresses.hh"
#include "fabric/verbs/device/rdma_core.hh"
#include "fabric/verbs/device/status.hh"

namespace obj::verbs {
namespace {

constexpr uint32_t kAmazonVendor = 0x1d0f;
// As sysfs writes them. All of NVIDIA's (Mellanox's) network cards have RDMA.
constexpr std::string_view kInfinibandClass = "0x0207";
constexpr std::string_view kNvidiaVendor = "0x15b3";

struct ListDeleter {
  void operator()(ibv_device** list) const { ibv().free_device_list(list); }
};
using DeviceListHandle = std::unique_ptr<ibv_device*, ListDeleter>;

DeviceListHandle get_list(int& count) {
  count = 0;
  return DeviceListHandle(ibv().is_whole() ? ibv().get_device_list(&count) : nullptr);
}

std::vector<uint16_t> pkeys_of(ibv_context& context, uint8_t port, uint16_t count) {
  std::vector<uint16_t> pkeys(count);
  for (uint16_t i = 0; i < count; i++) {
    __be16 pkey = 0;
    if (ibv().query_pkey(&context, port, i, &pkey) == 0) pkeys[i] = be16toh(pkey);
  }
  return pkeys;
}

// The first line of FOLDER/PORT/NAME in the device's sysfs folder; empty if there is no such file.
std::string port_file(const ibv_context& context, const char* folder, uint8_t port,
                      const char* name) {
  std::ifstream file(std::string(context.device->ibdev_path) + "/" + folder + "/" +
                     std::to_string(port) + "/" + name);
  std::string line;
  std::getline(file, line);
  return line;
}

// NVIDIA's driver says "Global tclass=106".
std::optional<uint8_t> traffic_class_of(const ibv_context& context, uint8_t port) {
  const std::string line = port_file(context, "tc", port, "traffic_class");
  constexpr std::string_view kLabel = "Global tclass=";
  if (!line.starts_with(kLabel)) return std::nullopt;
  const auto number = parse_count(std::string_view(line).substr(kLabel.size()));
  if (!number || *number > UINT8_MAX) return std::nullopt;
  return static_cast<uint8_t>(*number);
}

uint64_t bits_per_s_of(const ibv_port_attr& attributes) {
  // The units of the InfiniBand specification: lanes by coded speed.
  const auto lanes = [&]() -> uint64_t {
    switch (attributes.active_width) {
      case 1: return 1;
      case 2: return 4;
      case 4: return 8;
      case 8: return 12;
      case 16: return 2;
      default: return 1;
    }
  }();
  const auto lane_mbit = [&]() -> uint64_t {
    switch (attributes.active_speed) {
      case 1: return 2'500;
      case 2: return 5'000;
      case 4:
      case 8: return 10'000;
      case 16: return 14'000;
      case 32: return 25'000;
      case 64: return 50'000;
      case 128: return 100'000;
      default: return 2'500;
    }
  }();
  return lanes * lane_mbit * 1'000'000;
}

PortInfo port_of(ibv_context& context, uint8_t number, const OwnAddresses& own) {
  PortInfo port;
  port.number = number;
  ibv_port_attr attributes{};
  if (query_port(context, number, attributes) != 0) {
    port.state = "cannot be queried";
    return port;
  }
  port.is_active = attributes.state == IBV_PORT_ACTIVE;
  port.is_ethernet = attributes.link_layer == IBV_LINK_LAYER_ETHERNET;
  port.state = ibv().port_state_str(attributes.state);
  port.lid = attributes.lid;
  port.mtu_bytes = 128u << attributes.active_mtu;
  port.message_bytes_max = attributes.max_msg_sz;
  // "800 Gb/sec (4X XDR)". The speed code in the attributes ends at NDR.
  const uint64_t gbit =
      std::strtoul(port_file(context, "ports", number, "rate").c_str(), nullptr, 10);
  port.bits_per_s = std::max(bits_per_s_of(attributes), gbit * 1'000'000'000);
  add_gids(context, attributes.gid_tbl_len, own, port);
  port.awaits_subnet_manager =
      attributes.state == IBV_PORT_INIT || attributes.state == IBV_PORT_ARMED;
  if (port.is_ethernet) {
    port.traffic_class = traffic_class_of(context, number);
  } else if (port.is_active) {
    port.pkeys = pkeys_of(context, number, attributes.pkey_tbl_len);
  }
  return port;
}

DeviceFamily family_of(const ibv_device& device, uint32_t vendor) {
  if (device.transport_type == IBV_TRANSPORT_IB) return DeviceFamily::kInfinibandOrRoce;
  if (device.transport_type == IBV_TRANSPORT_IWARP) return DeviceFamily::kIwarp;
  return vendor == kAmazonVendor ? DeviceFamily::kEfa : DeviceFamily::kOther;
}

// Such as "0000:3b:00.0"; empty for a software device.
std::string bus_address_of(const ibv_device& device) {
  std::error_code error;
  return std::filesystem::read_symlink(std::string(device.ibdev_path) + "/device", error)
      .filename();
}

DeviceInfo device_of(ibv_device& device, const OwnAddresses& own) {
  DeviceInfo info;
  info.name = ibv().get_device_name(&device);
  const ContextHandle context(ibv().open_device(&device));
  ibv_device_attr attributes{};
  if (context == nullptr || ibv().query_device(context.get(), &attributes) != 0) {
    info.problem = std::string("cannot be opened: ") + std::strerror(errno) +
                   " (is /dev/infiniband/uverbs* readable and writable?)";
    return info;
  }
  info.family = family_of(device, attributes.vendor_id);
  const auto positive = [](int value) { return static_cast<uint32_t>(std::max(value, 0)); };
  info.region_bytes_max = attributes.max_mr_size;
  info.regions_max = positive(attributes.max_mr);
  info.completions_max = positive(attributes.max_cqe);
  info.queue_pairs_max = positive(attributes.max_qp);
  info.works_max = positive(attributes.max_qp_wr);
  info.reads_out_max = positive(attributes.max_qp_init_rd_atom);
  info.reads_in_max = positive(attributes.max_qp_rd_atom);
  // A device in switchdev mode can have 255 ports, so the counter must be wider than a port number.
  for (unsigned number = 1; number <= attributes.phys_port_cnt; number++) {
    info.ports.push_back(port_of(*context, static_cast<uint8_t>(number), own));
  }
  return info;
}

struct Destroyer {
  void operator()(addrinfo* address) const { ::freeaddrinfo(address); }
  void operator()(rdma_event_channel* events) const { rdmacm().destroy_event_channel(events); }
  void operator()(rdma_cm_id* id) const { rdmacm().destroy_id(id); }
};
using AddressHandle = std::unique_ptr<addrinfo, Destroyer>;
using EventsHandle = std::unique_ptr<rdma_event_channel, Destroyer>;
using IdHandle = std::unique_ptr<rdma_cm_id, Destroyer>;

// Digits only: a name would have to be asked for elsewhere, for as long as that takes.
AddressHandle parse(const std::string& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  addrinfo* found = nullptr;
  const bool is_bracketed = address.starts_with('[') && address.ends_with(']');
  const std::string digits = is_bracketed ? address.substr(1, address.size() - 2) : address;
  if (::getaddrinfo(digits.c_str(), nullptr, &hints, &found) != 0) return nullptr;
  return AddressHandle(found);
}

}  // namespace

std::vector<DeviceInfo> list_devices() {
  int count = 0;
  const DeviceListHandle list = get_list(count);
  if (!ibv().is_whole() && may_get_device()) {
    log::remind(log::Level::kWarn, "rdma_core_too_old",
                {{"note", "objd uses no RDMA device"}, {"mend", "install rdma-core 32 or later"}});
    return {};
  }
  std::vector<DeviceInfo> devices;
  const OwnAddresses own = count > 0 ? own_addresses() : OwnAddresses();
  // libibverbs promises no order, and equal hosts must choose the same among equal cards.
  std::vector<ibv_device*> sorted(list.get(), list.get() + count);
  std::ranges::sort(sorted, {}, [](ibv_device* device) {
    return std::pair(bus_address_of(*device), std::string(ibv().get_device_name(device)));
  });
  devices.reserve(sorted.size());
  for (ibv_device* const device : sorted) devices.push_back(device_of(*device, own));
  return devices;
}

bool may_get_device(const std::filesystem::path& sysfs) {
  std::error_code error;
  if (std::filesystem::exists(sysfs / "class/infiniband_verbs", error)) return true;
  std::filesystem::directory_iterator each(sysfs / "bus/pci/devices", error);
  for (; !error && each != std::filesystem::directory_iterator(); each.increment(error)) {
    std::string kind;
    std::string vendor;
    std::ifstream(each->path() / "class") >> kind;
    std::ifstream(each->path() / "vendor") >> vendor;
    const bool is_network = kind.starts_with("0x02");
    if (kind.starts_with(kInfinibandClass) || (is_network && vendor == kNvidiaVendor)) return true;
  }
  return false;
}

bool expects_devices(const std::string& named) {
  return !named.empty() || may_get_device() || !list_devices().empty();
}

PortWishes with_address(PortWishes wishes, const std::string& listen,
                        std::span<const DeviceInfo> devices) {
  const std::string host = listen.substr(0, listen.rfind(':'));
  wishes.address = gid_of_address(host);
  // Only if no GID says it: librdmacm keeps the device open for as long as the process lives, and
  // soft-RoCE could not be removed.
  if (!has_gid(devices, wishes.address)) wishes.has_address = port_of_address(host);
  return wishes;
}

PortInfo describe_port(ibv_context& context, uint8_t number) {
  return port_of(context, number, own_addresses());
}

Result<ContextHandle> open_device(const std::string& name) {
  int count = 0;
  const DeviceListHandle list = get_list(count);
  for (int i = 0; i < count; i++) {
    if (name != ibv().get_device_name(list.get()[i])) continue;
    ContextHandle context(ibv().open_device(list.get()[i]));
    if (context == nullptr) return std::unexpected(verbs_error(errno, "ibv_open_device"));
    return context;
  }
  return std::unexpected(Error{ErrorCode::kNotFound, 0, "ibv_get_device_list"});
}

std::optional<PortName> port_of_address(const std::string& address) {
  const AddressHandle parsed = parse(address);
  if (parsed == nullptr || !ibv().is_whole() || !rdmacm().is_whole()) return std::nullopt;
  const EventsHandle events(rdmacm().create_event_channel());
  if (events == nullptr) return std::nullopt;
  rdma_cm_id* created = nullptr;
  if (rdmacm().create_id(events.get(), &created, nullptr, RDMA_PS_TCP) != 0) return std::nullopt;
  const IdHandle id(created);
  // The port number is 0, so no port of the network is taken from anybody.
  if (rdmacm().bind_addr(id.get(), parsed->ai_addr) != 0 || id->verbs == nullptr)
    return std::nullopt;
  return PortName{ibv().get_device_name(id->verbs->device), id->port_num};
}

}  // namespace obj::verbs
