// SPDX-License-Identifier: Apache-2.0
// node/restart/fixed_settings.hh -- the settings that only a stop and a start can change.
#pragma once

#include <string>

#include "node/base/config.hh"
#include "node/restart/manifest.hh"

namespace obj {

[[nodiscard]] manifest::Settings fixed_settings_of(const NodeConfig& config);

// Why a daemon with `config` cannot take over from one with these settings. Empty: it can.
[[nodiscard]] std::string why_no_takeover(const manifest::Settings& running,
                                          const NodeConfig& config);

}  // namespace obj
