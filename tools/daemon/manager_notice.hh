// SPDX-License-Identifier: Apache-2.0
// tools/daemon/manager_notice.hh -- tells systemd, or whoever set NOTIFY_SOCKET, how the daemon is.
#pragma once

#include <string_view>

namespace obj {

// Sends an assignment of sd_notify(3), such as "READY=1". It does nothing if nobody listens.
void notify_manager(std::string_view assignment);

}  // namespace obj
