// SPDX-License-Identifier: Apache-2.0
#include "node/restart/fixed_settings.hh"

#include <algorithm>
#include <array>
#include <string_view>

namespace obj {
namespace {

// Those up to node_id shape what is handed over. A mistake in the others shows only when the old
// daemon has given up its ports and files, and cannot go on.
constexpr auto kFixedKeys = std::to_array<std::string_view>(
    {"socket", "object_store_memory", "huge_pages", "objects_max", "fallback_directory",
     "fallback_capacity", "node_id", "listen", "directory_listen", "embedded_directory",
     "transport", "rdma_device", "state_directory"});

constexpr const char* kFixedMend = ": undo that, or stop objd and start it";

}  // namespace

manifest::Settings fixed_settings_of(const NodeConfig& config) {
  manifest::Settings settings{.has_storage = config.spill.is_wanted()};
  for (const ShownSetting& each : config.shown) {
    if (std::ranges::find(kFixedKeys, each.key) == kFixedKeys.end()) continue;
    settings.fixed.push_back({each.key, each.value, each.origin == "default"});
  }
  return settings;
}

// A default may differ between releases. The successor then keeps what it is handed.
std::string why_no_takeover(const manifest::Settings& running, const NodeConfig& config) {
  const manifest::Settings wanted = fixed_settings_of(config);
  for (const manifest::Setting& next : wanted.fixed) {
    const auto known = std::ranges::find(running.fixed, next.key, &manifest::Setting::key);
    if (known == running.fixed.end() || known->value == next.value) continue;
    if (known->is_default && next.is_default) continue;
    return "a restart cannot change " + next.key + " from '" + known->value + "' to '" +
           next.value + "'" + kFixedMend;
  }
  if (wanted.has_storage == running.has_storage) return {};
  return std::string("a restart cannot add the first spill_directory or remove the last") +
         kFixedMend;
}

}  // namespace obj
