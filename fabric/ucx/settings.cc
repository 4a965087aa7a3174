// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/settings.hh"

#include <ucs/config/global_opts.h>
#include <ucs/debug/log_def.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "base/os/descriptor_limit.hh"

namespace obj::ucx {
namespace {

// Without those that equal `defaults`: an earlier fabric of this process may have set them.
Variables inherited_variables(const Variables& defaults) {
  Variables variables;
  for (char** entry = ::environ; *entry != nullptr; entry++) {
    const std::string_view text = *entry;
    const size_t equals = text.find('=');
    if (!text.starts_with("UCX_") || equals == std::string_view::npos) continue;
    variables.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  std::erase_if(variables,
                [&](const auto& each) { return std::ranges::count(defaults, each) > 0; });
  return variables;
}

void ignore_variable(const std::string& name, const std::string& value, std::string_view reason) {
  ::unsetenv(name.c_str());
  log::warn("ucx_variable_ignored", {{"name", name}, {"value", value}, {"reason", reason}});
}

// Empty if the folder does not exist.
std::vector<std::string> names_in(const std::filesystem::path& folder) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; entry != end;
       entry.increment(error)) {
    names.push_back(entry->path().filename());
  }
  return names;
}

// UCX finds its devices in sysfs too.
HostFacts host_facts(const std::optional<SocketAddress>& listen) {
  HostFacts host;
  if (listen) host.listen_interface = interface_of(*listen);
  host.is_ipv6 = listen && listen->is_ipv6();
  host.interfaces = names_in("/sys/class/net");
  unsigned major = 0;
  unsigned minor = 0;
  unsigned release = 0;
  ::ucp_get_version(&major, &minor, &release);
  host.ucx_version = 100 * major + minor;
  return host;
}

// Sockets that a worker may have: without it 1024, and one more is closed twice (UCX 1.13), which
// may hit a descriptor of somebody else. So it is more than this process may open, within reason: a
// worker has 16 bytes for each.
void allow_many_sockets() {
  constexpr uint64_t kLeast = 1024;
  constexpr uint64_t kMost = 65'536;
  if (std::getenv("UCX_ASYNC_MAX_EVENTS") != nullptr) return;
  const std::string most = std::to_string(std::clamp(descriptors_max(), kLeast, kMost));
  static_cast<void>(::ucs_global_opts_set_value("ASYNC_MAX_EVENTS", most.c_str()));
}

// A complaint is known by the place in UCX's source that it comes from.
ucs_log_func_rc_t on_ucx_message(const char* file, unsigned line, const char* /*function*/,
                                 ucs_log_level_t level,
                                 const ucs_log_component_config_t* /*component*/,
                                 const char* format, va_list arguments) {
  if (level == UCS_LOG_LEVEL_FATAL) return UCS_LOG_FUNC_RC_CONTINUE;
  char text[512];
  std::vsnprintf(text, sizeof(text), format, arguments);
  log::remind(log::Level::kWarn, "ucx_says", {{"text", text}}, file + std::to_string(line));
  return UCS_LOG_FUNC_RC_STOP;
}

}  // namespace

SettingsPlan prepare_settings(const std::string& net_devices,
                              const std::optional<SocketAddress>& listen,
                              std::vector<std::string> route_interfaces) {
  HostFacts host = host_facts(listen);
  host.route_interfaces = std::move(route_interfaces);
  const Variables inherited = inherited_variables({});
  SettingsPlan plan = plan_settings(net_devices, host, inherited);
  for (const auto& [name, reason] : plan.ignored) ignore_variable(name, inherited.at(name), reason);
  std::string kept;
  for (const auto& [name, value] : inherited_variables(plan.defaults)) {
    kept.append(kept.empty() ? "" : " ").append(name).append("=").append(value);
  }
  log::info("ucx_settings", {{"version", ::ucp_get_version_string()},
                             {"net_devices", plan.net_devices.empty() ? "all" : plan.net_devices},
                             {"inherited", kept}});
  return plan;
}

Result<ConfigHandle> read_config(const SettingsPlan& plan) {
  // Transport modules read only the environment; ucp_config_modify() does not reach them.
  for (const auto& [name, value] : plan.defaults) ::setenv(name.c_str(), value.c_str(), 0);
  allow_many_sockets();
  take_over_ucx_log();
  ucp_config_t* read = nullptr;
  if (const ucs_status_t status = ::ucp_config_read(nullptr, nullptr, &read); status != UCS_OK) {
    return std::unexpected(error_of_call(status, "ucp_config_read"));
  }
  ConfigHandle config(read, &::ucp_config_release);
  // For this context alone, so that two fabrics in one process can differ.
  const std::pair<const char*, std::string> settings[] = {
      {"TLS", "tcp"},
      {"NET_DEVICES", plan.net_devices},
      {"CM_USE_ALL_DEVICES", "n"},
  };
  for (const auto& [name, value] : settings) {
    if (value.empty()) continue;
    const ucs_status_t status = ::ucp_config_modify(config.get(), name, value.c_str());
    if (status != UCS_OK) return std::unexpected(error_of_call(status, "ucp_config_modify"));
  }
  return config;
}

bool remove_refused_variables(const SettingsPlan& plan, const std::function<bool()>& starts) {
  const Variables inherited = inherited_variables(plan.defaults);
  if (inherited.empty()) return false;
  for (const auto& [name, value] : inherited) ::unsetenv(name.c_str());
  const bool starts_without = starts();
  for (const auto& [name, value] : inherited) {
    ::setenv(name.c_str(), value.c_str(), 1);
    if (starts_without && !starts()) ignore_variable(name, value, "UCX does not start with it");
  }
  return starts_without;
}

void take_over_ucx_log() {
  const bool is_users =
      std::getenv("UCX_LOG_LEVEL") != nullptr || std::getenv("UCX_LOG_FILE") != nullptr;
  if (is_users) return;
  static std::once_flag taken_over;
  std::call_once(taken_over, [] { ::ucs_log_push_handler(&on_ucx_message); });
}

Error error_of_call(ucs_status_t status, const char* call) {
  log::error("ucx_call_failed", {{"call", call}, {"status", ::ucs_status_string(status)}});
  switch (status) {
    case UCS_ERR_BUSY: return {ErrorCode::kSystem, EADDRINUSE, call};
    case UCS_ERR_NO_MEMORY: return {ErrorCode::kOutOfMemory, 0, call};
    case UCS_ERR_INVALID_ADDR: return {ErrorCode::kInvalid, EADDRNOTAVAIL, call};
    default: return {ErrorCode::kSystem, 0, call};
  }
}

}  // namespace obj::ucx
