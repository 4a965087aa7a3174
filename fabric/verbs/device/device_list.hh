// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/device_list.hh -- the RDMA devices of this machine, and their addresses.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/result.hh"
#include "fabric/verbs/device/device_info.hh"
#include "fabric/verbs/device/gid.hh"
#include "fabric/verbs/device/handles.hh"
#include "fabric/verbs/device/port_choice.hh"

namespace obj::verbs {

// All of them, also those that cannot be used (DeviceInfo::problem). Empty: there is none, or the
// kernel has no RDMA. They are sorted by PCI address, and then by name.
std::vector<DeviceInfo> list_devices();

// Whether a machine without devices has an RDMA card or the kernel's part of verbs, so that a
// device may yet come.
bool may_get_device(const std::filesystem::path& sysfs = "/sys");

// Whether the machine has a device, may yet get one, or `named` has the name of one.
bool expects_devices(const std::string& named);

// `wishes` with the address of `listen`, which is HOST:PORT.
PortWishes with_address(PortWishes wishes, const std::string& listen,
                        std::span<const DeviceInfo> devices);

// One port of an open device, as it is now.
PortInfo describe_port(ibv_context& context, uint8_t number);

// kNotFound: no device of that name (any more).
Result<ContextHandle> open_device(const std::string& name);

// The port of an RDMA device that an address of this machine is on.
// The kernel's connection manager answers, which also knows the addresses of IPoIB: they are in
// no GID table. Asks the kernel only, and at once; connects to nobody.
//
// Nothing: the address is on no such port, is not in digits, or there is no /dev/infiniband/rdma_cm
// to ask.
std::optional<PortName> port_of_address(const std::string& address);

}  // namespace obj::verbs
