// SPDX-License-Identifier: Apache-2.0
// tools/daemon/log_settings.hh -- the settings that say what is logged and where.
#pragma once

#include <iostream>
#include <string>

#include "base/log.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// They apply to `target`, which must outlive them.
inline Setting log_level_setting(log::Level& target) {
  return {"log_level", "debug, info, warn or error", "info", [&target](const std::string& value) {
            static const std::map<std::string, log::Level> kLevels{{"debug", log::Level::kDebug},
                                                                   {"info", log::Level::kInfo},
                                                                   {"warn", log::Level::kWarn},
                                                                   {"warning", log::Level::kWarn},
                                                                   {"error", log::Level::kError}};
            return apply_choice(value, kLevels, target);
          }};
}
inline Setting log_file_setting(std::string& target) {
  return {"log_file", "where log lines go; empty: standard error", "",
          [&target](const std::string& value) -> Problem {
            target = value;
            return {};
          }};
}

// At SIGHUP: from now on lines go to a new file of that name, if there is one. It also silences
// std::cerr, whose reader may have stalled: the reload that follows logs what it would print there.
inline void reopen_log(log::Level level, const std::string& log_file) {
  std::cerr.setstate(std::ios::badbit);
  if (log_file.empty()) return;
  if (log::open(level, log_file)) return log::info("log_reopened");
  log::error("log_not_reopened",
             {{"log_file", log_file}, {"note", "lines go on to the file that had this name"}});
}

}  // namespace obj
