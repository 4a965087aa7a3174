// SPDX-License-Identifier: Apache-2.0
// tools/daemon/etcd_settings.hh -- the settings that say how a directory reaches etcd.
#pragma once

#include <vector>

#include "directory/etcd/etcd_options.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// They apply to `etcd`, which must outlive them.
std::vector<Setting> etcd_settings_of(EtcdOptions& etcd);

}  // namespace obj
