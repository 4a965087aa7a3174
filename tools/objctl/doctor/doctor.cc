// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/doctor.cc -- `objctl doctor`: what is wrong here, and the line that mends it.
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/doctor/gathering.hh"
#include "tools/objctl/doctor/socket_access.hh"
#include "tools/objctl/io/status_report.hh"

namespace objctl {
namespace {

Outcome<Json> ask(const GlobalOptions& global, MachineFacts& facts) {
  OBJCTL_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJCTL_TRY(Json status, status_report(session, 0));
  // One that is alone, or whose directory does not answer, has none to tell of.
  if (const auto nodes = cluster_report(session, OBJ_STATUS_NODES, "doctor")) {
    gather_ways(*nodes, facts);
  }
  return status;
}

std::optional<pid_t> process_of(const Json& status) {
  const auto pid = as_count(field(status, "pid"));
  if (!pid || *pid > INT32_MAX) return std::nullopt;
  return static_cast<pid_t>(*pid);
}

bool is_plan(const DoctorOptions& options) {
  return options.memory_bytes || !options.listen.empty() || !options.directories.empty();
}

// The running one has memory and ports that the planned one would miss.
std::unexpected<Failure> cannot_plan() {
  return std::unexpected(Failure{OBJ_EINVAL, "doctor",
                                 "--memory, --listen and --directory judge for an objd that is to "
                                 "be started, and one runs here: stop it, or leave them out"});
}

}  // namespace

// That no objd answers is a finding like others, not a failure of the examination.
Outcome<int> run(const DoctorOptions& options, const GlobalOptions& global) {
  MachineFacts facts;
  facts.socket = global.socket;
  const Outcome<Json> status = ask(global, facts);
  if (status.has_value() && is_plan(options)) return cannot_plan();
  if (status.has_value()) {
    gather_daemon(*status, facts);
  } else {
    facts.daemon_absent = status.error().cause;
    facts.is_daemon_there = status.error().status != OBJ_EDISCONNECTED;
    if (facts.is_daemon_there) facts.refusal = socket_refusal(global.socket);
  }
  gather_machine(status.has_value() ? process_of(*status) : std::nullopt, facts);
  gather_plan(options, facts);
  const std::vector<Finding> findings = examine(facts);
  OBJCTL_DO(print(global.json ? examination_json(findings) : examination_page(findings)));
  return has_problem(findings) ? kExitFailed : kExitOk;
}

}  // namespace objctl
