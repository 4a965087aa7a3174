// SPDX-License-Identifier: Apache-2.0
// tools/objd/takeover.hh -- what a restart asks of the installed objd.
#pragma once

#include <memory>

#include "node/node.hh"
#include "node/restart/inheritance.hh"
#include "tools/objd/settings.hh"

namespace obj {

// For kCheckRestartFlag. Returns the exit status.
int check_restart(const ObjdCommand& command);

// The command line, or the old settings if a successor has returned the handover.
ObjdCommand command_in_force(int argc, char** argv, const Inheritance* inheritance);

// Returns null if the takeover fails. The failure is then logged, and the inheritance is closed.
std::unique_ptr<Node> take_over(const NodeConfig& config, std::unique_ptr<Inheritance> inheritance);

}  // namespace obj
