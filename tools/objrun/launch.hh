// SPDX-License-Identifier: Apache-2.0
// tools/objrun/launch.hh -- all that one objrun process knows when it starts.
#pragma once

#include <string>

#include "base/object_id.hh"
#include "tools/objrun/job.hh"
#include "tools/objrun/options.hh"
#include "tools/objrun/process.hh"

namespace objrun {

// 32 hex digits that stand for the text in the names of files and sockets.
inline std::string digest(const std::string& text) {
  return obj::to_hex(obj::object_id_from_name(text));
}

struct Launch {
  Options options;
  Job job;  // its id is a digest
  LauncherProcess launcher;

  bool is_guest() const { return options.mode == Options::Mode::kJoin; }
};

}  // namespace objrun
