// SPDX-License-Identifier: Apache-2.0
// tools/objdir/settings.hh -- the settings of objdir.
#pragma once

#include <string>

#include "base/log.hh"
#include "directory/host/directory_host.hh"
#include "tools/daemon/command_line.hh"

namespace obj {

// What the command line asks objdir to do.
struct ObjdirCommand {
  CommandLine line;
  DirectoryHostOptions host;
  std::string default_state_directory;  // empty: somebody has chosen one, or there is none
  uint64_t memory_limit_bytes = 0;      // 0: the control group's, or the machine's memory
  uint32_t start_wait_s = 0;
  log::Level log_level = log::Level::kInfo;
  std::string log_file;
};

ObjdirCommand read_objdir_command_line(int argc, char** argv);

}  // namespace obj
