// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/address_port.hh -- which port of an RDMA device an address of this machine is
// on.
#pragma once

#include <optional>
#include <string>

#include "fabric/verbs/device/port_choice.hh"

namespace obj::verbs {

// As the kernel's connection manager has it, which also knows the addresses of IPoIB: they are in
// no GID table. Asks the kernel only, and at once; connects to nobody.
//
// Nothing: the address is on no such port, is not in digits, or there is no /dev/infiniband/rdma_cm
// to ask.
std::optional<PortName> port_of_address(const std::string& address);

}  // namespace obj::verbs
