// SPDX-License-Identifier: Apache-2.0
// node/restart/way_back.hh -- lets a successor that cannot start return the handover to the old
// program with its old settings. See "The way back" in docs/internals/restart.md.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "node/base/config.hh"
#include "node/restart/bequest.hh"
#include "node/restart/manifest.hh"

namespace obj {

// It travels in the environment, because a successor may fail before it has read the manifest.
struct WayBack {
  manifest::File program{};
  manifest::File settings{};  // a configuration file
  std::string installed{};    // the path of the program for the next restart
  std::string failure{};      // why the successor has given up; empty: this is the successor
  std::vector<std::string> arguments{};  // a wrapper may have changed the successor's

  // Of the running program. The bequest keeps the descriptors.
  static WayBack leave(Bequest& bequest, const std::string& installed,
                       const std::vector<std::string>& arguments,
                       std::span<const ShownSetting> shown);
  // Removes it from the environment.
  static std::optional<WayBack> receive();

  // NAME=VALUE.
  [[nodiscard]] std::string variable() const;
  [[nodiscard]] std::string settings_path() const;
  // Replaces this process by the old program. `handover` is NAME=VALUE. It returns if that fails.
  void follow(const std::string& handover, const std::string& why) const;
};

// execve(2) with more variables. Returns its errno.
int exec_program(const std::string& path, std::vector<std::string> arguments,
                 std::vector<std::string> variables);
// For execve(2). It points into `words`.
std::vector<char*> c_array_of(std::vector<std::string>& words);

}  // namespace obj
