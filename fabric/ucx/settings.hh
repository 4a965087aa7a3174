// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/settings.hh -- how UCX is set up before its first use.
//
// Threads: these functions change the environment, so call them before other threads read it.
#pragma once

#include <ucp/api/ucp.h>
#include <ucs/type/status.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.hh"
#include "fabric/ucx/settings_plan.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {

using ConfigHandle = std::unique_ptr<ucp_config_t, decltype(&::ucp_config_release)>;

// Plans the settings for this host. Removes the inherited variables that the plan ignores from the
// environment, and logs each of them, the plan and UCX's version.
SettingsPlan prepare_settings(const std::string& net_devices,
                              const std::optional<SocketAddress>& listen,
                              std::vector<std::string> route_interfaces);

// Puts the plan's defaults into the environment, then reads UCX's configuration.
Result<ConfigHandle> read_config(const SettingsPlan& plan);

// For use after UCX failed to start. Removes and logs the inherited variables with which `starts`
// fails. Returns false, and keeps all of them, if it fails without them too.
bool remove_refused_variables(const SettingsPlan& plan, const std::function<bool()>& starts);

// Turns UCX's messages into lines of our log.
// From now on, for the whole process; otherwise UCX writes to standard output. Without effect if
// the user set UCX_LOG_LEVEL or UCX_LOG_FILE: then he wants UCX's own output, and all of it.
void take_over_ucx_log();

// The Error for a call that has failed at start-up. Logs UCX's own words, once.
Error error_of_call(ucs_status_t status, const char* call);

}  // namespace obj::ucx
