// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/daemon_binary.hh"

#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "tools/child_process.hh"

namespace objbench {

Outcome<std::string> find_daemon_binary(const std::string& chosen) {
  if (chosen.empty()) {
    if (const auto found = objtool::find_own_program("objd")) return *found;
    return std::unexpected(
        "there is no objd beside this program nor in $PATH; name it with --objd");
  }
  std::error_code ignored;
  if (std::filesystem::is_regular_file(chosen, ignored) && ::access(chosen.c_str(), X_OK) == 0)
    return chosen;
  return std::unexpected("--objd: '" + chosen + "' is not a program");
}

}  // namespace objbench
