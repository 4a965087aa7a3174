// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/device_list.hh -- the RDMA devices of this machine.
#pragma once

#include <filesystem>
#include <vector>

#include "base/result.hh"
#include "fabric/verbs/device/device_info.hh"
#include "fabric/verbs/device/handles.hh"

namespace obj::verbs {

// All of them, also those that cannot be used (DeviceInfo::problem). Empty: there is none, or the
// kernel has no RDMA. They are sorted by PCI address, and then by name.
std::vector<DeviceInfo> list_devices();

// Whether a machine without devices has an RDMA card or the kernel's part of verbs, so that a
// device may yet come.
bool may_get_device(const std::filesystem::path& sysfs = "/sys");

// One port of an open device, as it is now.
PortInfo describe_port(ibv_context& context, uint8_t number);

// kNotFound: no device of that name (any more).
Result<ContextHandle> open_device(const std::string& name);

}  // namespace obj::verbs
