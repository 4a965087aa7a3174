// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/failure.hh -- why a command failed, and how that is told.
#pragma once

#include <obj/obj.h>

#include <expected>
#include <string>

#include "tools/outcome.hh"

namespace objctl {

// Part of the interface: scripts depend on these. See EXIT STATUS in docs/man/objctl.1.scd.
enum ExitCode : int { kExitOk = 0, kExitFailed = 1, kExitUsage = 2, kExitNoDaemon = 3 };

struct Failure {
  int status;                     // enum obj_error
  std::string what;               // what was being done, e.g. "get name:model"
  std::string cause;              // a sentence
  bool may_have_changed = false;  // as obj_outcome_unknown(); only writes set it
};

// A status goes with the text, because the exit code and the JSON of an error depend on it.
template <class T>
using Outcome = objtool::Outcome<T, Failure>;

// Of the call into libobj that just failed with `status` on this thread.
std::unexpected<Failure> library_failure(int status, std::string what);
// Of the system call that just failed with `system_errno`.
std::unexpected<Failure> system_failure(int system_errno, std::string what);

// OBJ_ETIMEOUT: objd is there and says nothing.
std::unexpected<Failure> unanswered(std::string what);

ExitCode exit_code(const Failure& failure);

// One line: "objctl: WHAT: CAUSE", or {"error":"WHAT: CAUSE","status":"OBJ_E..."}.
std::string failure_line(const Failure& failure, bool as_json);

}  // namespace objctl
