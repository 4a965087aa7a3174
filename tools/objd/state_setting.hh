// SPDX-License-Identifier: Apache-2.0
// tools/objd/state_setting.hh -- the key state_directory of a node, and its default.
// See "The place of the state" in docs/internals/decision_stores.md.
#pragma once

#include "node/base/config.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// Apply it after socket, listen and spill_directory. `node` must outlive the result.
Setting state_setting(NodeConfig& node);

}  // namespace obj
