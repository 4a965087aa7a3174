// SPDX-License-Identifier: Apache-2.0
// tools/daemon/ucx_settings.hh -- the settings that say what UCX may use.
#pragma once

#include <string>

#include "base/parse.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// It applies to `target`, which must outlive it.
inline Setting net_devices_setting(std::string& target) {
  return {"net_devices",
          "devices that UCX may use, with commas; empty: chosen by address and route", "",
          [&target](const std::string& value) { return apply_names(value, target); }};
}

}  // namespace obj
