// SPDX-License-Identifier: Apache-2.0
// tools/objrun/launch.hh -- what one objrun process knows when it starts, and the two roles that it
// takes.
#pragma once

#include <optional>
#include <string>

#include "base/object_id.hh"
#include "base/os/unique_fd.hh"
#include "base/parse.hh"
#include "tools/objrun/job.hh"
#include "tools/objrun/meeting_key.hh"
#include "tools/objrun/options.hh"
#include "tools/objrun/process.hh"
#include "tools/outcome.hh"

namespace objrun {

// 32 hex digits that stand for the text in the names of files and sockets.
inline std::string digest(const std::string& text) {
  return obj::to_hex(obj::object_id_from_name(text));
}

// Equal on all ranks of a launch. libobj keeps the runs of a stream apart by it.
inline constexpr const char* kLaunchVariable = "OBJRUN_LAUNCH";

struct Launch {
  Options options;
  Job job;  // its id is a digest
  LauncherProcess launcher;
  // Names the launcher if that is torchrun's agent, which may start its ranks again.
  std::string agent = {};
  bool may_grow = false;               // the agent's job may get further hosts
  std::optional<MeetingKey> key = {};  // with --coordinator

  bool is_guest() const { return options.mode == Options::Mode::kJoin; }
  bool may_restart() const { return !is_guest() && !(agent + options.name).empty(); }

  // Equal for launches that ask for the same daemons.
  std::string store_options() const {
    std::string text = options.interface + "\n" + obj::join_list(options.spill_folders);
    for (const auto& [name, value] : options.settings) {
      text.append("\n").append(name).append("=").append(value);
    }
    return digest(text);
  }
};

// Forks the supervisor, which serves the host's wrappers on `listener` until the job is over. It
// has its own session and none of the caller's descriptors, so a launcher neither waits for its
// output nor kills it with the process group of the rank that happened to start it.
Outcome<void> spawn_supervisor(const Launch& launch, obj::UniqueFd listener);

// Ends this process as the program ends. Returns only if the program could not be started, with
// the reason; that is empty if another rank prints it.
std::string run_wrapped(const Launch& launch);

}  // namespace objrun
