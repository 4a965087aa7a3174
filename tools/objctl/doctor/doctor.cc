// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/doctor.cc -- `objctl doctor`: what is wrong here, and the line that mends it.
#include "tools/argument_values.hh"
#include "tools/objctl/cli/command_table.hh"
#include "tools/objctl/commands/commands.hh"
#include "tools/objctl/doctor/examination.hh"
#include "tools/objctl/doctor/gathering.hh"
#include "tools/objctl/doctor/peer_checks.hh"
#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/session.hh"

namespace objctl {
namespace {

// `nodes` stays null if the directory does not list them.
Outcome<Json> ask(const GlobalOptions& global, Json& nodes) {
  OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
  OBJ_TRY(Json status, status_report(session, 0));
  // One that is alone, or whose directory does not answer, has none to tell of.
  if (auto listed = cluster_report(session, OBJ_STATUS_NODES, "doctor")) nodes = std::move(*listed);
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

Outcome<std::vector<Finding>> examine_peer(const std::string& peer, const GlobalOptions& global,
                                           const Json& status, const Json& nodes,
                                           const MachineFacts& facts) {
  if (!facts.daemon_absent.empty()) return std::vector{check_daemon(facts)};
  if (facts.is_alone) return std::vector{alone_finding()};
  std::vector<Finding> findings;
  if (const auto address = peer_address(peer, facts.listen.address, nodes, numeric_host)) {
    OBJ_TRY(const Session session, Session::open(global, Session::Access::kRead));
    OBJ_TRY(const Json report, peer_report(session, *address));
    findings = check_peer(report, status, nodes);
  } else {
    findings.push_back(address.error());
  }
  findings.push_back(check_directory(facts));
  return findings;
}

// That no objd answers is a finding like others, not a failure of the examination.
Outcome<int> run_doctor(const DoctorOptions& options, const GlobalOptions& global) {
  MachineFacts facts;
  facts.socket = global.socket;
  Json nodes;
  const Outcome<Json> status = ask(global, nodes);
  if (status.has_value() && is_plan(options)) return cannot_plan();
  if (status.has_value()) {
    gather_daemon(*status, facts);
    gather_ways(nodes, facts);
  } else {
    facts.daemon_absent = status.error().cause;
    facts.is_daemon_there = status.error().status != OBJ_EDISCONNECTED;
    if (facts.is_daemon_there) facts.refusal = socket_refusal(global.socket);
  }
  std::vector<Finding> findings;
  if (options.peer.empty()) {
    gather_machine(status.has_value() ? process_of(*status) : std::nullopt, facts);
    gather_plan(options, facts);
    findings = examine(facts);
  } else {
    OBJ_TRY(findings, examine_peer(options.peer, global, status.value_or(Json()), nodes, facts));
  }
  OBJ_DO(print(global.json ? examination_json(findings) : examination_page(findings)));
  return has_problem(findings) ? kExitFailed : kExitOk;
}

}  // namespace

void add_doctor_command(CommandTable& table) {
  const auto [app, options] =
      table.add({"doctor", "Examine this machine and its objd; exit code 1 if there is a problem",
                 "  objctl doctor\n"
                 "  objctl doctor --peer 10.0.0.8:7461\n"
                 "  objctl doctor --memory 64G --listen 10.0.0.7:7461 --directory 10.0.0.1:7462\n"},
                run_doctor);
  app.add_option("--memory", options.memory_bytes,
                 "How large the arena of an objd that is not running shall be")
      ->transform(obj::size_argument())
      ->type_name("SIZE");
  app.add_option("--listen", options.listen, "Where an objd that is not running shall listen")
      ->transform(is_address())
      ->type_name("HOST:PORT");
  app.add_option("--directory", options.directories,
                 "The directory that it shall find there; several: with commas")
      ->delimiter(',')
      ->transform(is_address())
      ->type_name("HOST:PORT");
  app.add_option("--peer", options.peer,
                 "Test objd's path to another node instead: its id, host or HOST:PORT")
      ->check(is_not_empty())
      ->excludes("--memory", "--listen", "--directory")
      ->type_name("NODE");
}

}  // namespace objctl
