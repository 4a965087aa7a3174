// SPDX-License-Identifier: Apache-2.0
#include "tools/objd/reload.hh"

#include "base/log.hh"

namespace obj {

bool reload(const ObjdCommand& changed, Node& node, ServiceStatus& status) {
  if (changed.what != ObjdCommand::What::kRun) {
    log::error("reload_failed", {{"reason", changed.problem}, {"note", "nothing was changed"}});
    status.set_reload("reload failed: " + changed.problem);
    return false;
  }
  NodeConfig next = changed.node;
  const std::vector<ShownSetting>& present = node.config().shown;
  std::string unchanged;
  for (size_t i = 0; i < next.shown.size(); i++) {
    ShownSetting& setting = next.shown[i];
    const bool has_other_secret =
        next.cluster.secret.differs_in(setting.key, node.config().cluster.secret);
    if (setting.value == present[i].value && !has_other_secret) continue;
    if (changes_live(setting.key)) {
      log::info("setting_changed", {{"key", setting.key}, {"value", setting.value}});
    } else {
      log::warn("setting_needs_restart", {{"key", setting.key}, {"value", setting.value}});
      unchanged += (unchanged.empty() ? "a restart is needed to change " : ", ") + setting.key;
      setting = present[i];
    }
  }
  log::set_level(changed.log_level);
  node.reconfigure(next);
  status.set_reload(unchanged);
  log::info("reloaded");
  return true;
}

}  // namespace obj
