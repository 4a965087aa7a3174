// SPDX-License-Identifier: Apache-2.0
// tools/objd/reload.hh -- what a running objd makes of a changed configuration file.
#pragma once

#include "node/node.hh"
#include "tools/daemon/service_status.hh"
#include "tools/objd/settings.hh"

namespace obj {

// Takes over what can change while it runs and logs each such key; what needs a restart is logged
// and stays. False: a file or value is wrong, and nothing was changed; the reason is logged.
// `status` shows both.
// Threads: the reactor thread.
bool reload(const ObjdCommand& changed, Node& node, ServiceStatus& status);

}  // namespace obj
