// SPDX-License-Identifier: Apache-2.0
// tools/daemon/ucx_settings.hh -- the settings that say what UCX may use.
#pragma once

#include <string>

#include "base/parse.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// They apply to `target`, which must outlive them.
inline Setting net_devices_setting(std::string& target) {
  return {"net_devices",
          "devices that UCX may use, with commas; empty: chosen by address and route", "",
          [&target](const std::string& value) { return apply_names(value, target); }};
}
inline Setting ucx_transports_setting(std::string& target) {
  return {"ucx_transports", "UCX's transports, the same on all nodes, such as tcp,rc; empty: tcp",
          "", [&target](const std::string& value) -> Problem {
            if (value.contains('^')) return "must name the transports to use, without ^";
            return apply_names(lower_case(value), target);
          }};
}

}  // namespace obj
