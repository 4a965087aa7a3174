// SPDX-License-Identifier: Apache-2.0
// tools/objrun/main.cc -- objrun: runs a program with an object store that belongs to its job.
#include <fcntl.h>
#include <obj/obj.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "base/os/default_socket.hh"
#include "base/os/unique_fd.hh"
#include "base/parse.hh"
#include "tools/objrun/job_scope.hh"
#include "tools/objrun/launch.hh"
#include "tools/objrun/meeting_key.hh"
#include "tools/program_start.hh"
#include "tools/standard_descriptors.hh"

namespace objrun {
namespace {

// Keeps objrun's sockets off the standard descriptors that are closed. They are closed again for
// the program.
void reserve_standard_descriptors() {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(fd, F_GETFD) < 0) static_cast<void>(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  }
}

// objrun passes every signal on to the program.
void prepare_start() {
  reserve_standard_descriptors();
  sigset_t all;
  ::sigfillset(&all);
  obj::save_start_state(all);
}

// sbatch passes on all variables of the process that submits a job, which may be the worker of
// another launcher. Slurm's task then has those variables from its start, but a task that runs a
// launcher does not.
bool is_in_submitted_job(const Environment& environment) {
  const auto task = environment.find("SLURM_TASK_PID");
  if (task == environment.end() || launcher_kind(environment) == LauncherKind::kSlurm) return false;
  const auto pid = obj::parse_count(task->second);
  if (!pid || *pid > INT32_MAX) return false;
  const Environment of_task = LauncherProcess::find(launcher_marks(environment))
                                  .environment_below(static_cast<pid_t>(*pid));
  // A torchrun inside the task may have the same run id as the outer one, but not the same files.
  const auto own = environment.find("TORCHELASTIC_ERROR_FILE");
  return !of_task.empty() && (own == environment.end() || std::ranges::count(of_task, *own) > 0);
}

// The shell of "srun -n 4 --pty bash" is task 0 of 4, but no other task runs what is typed there.
// A task itself has no terminal or, with --pty, leads the terminal's session.
Environment job_environment(const JobOptions& options) {
  Environment environment = current_environment();
  if (options.rank.empty() && is_in_submitted_job(environment)) {
    environment = without_outer_launchers(environment);
  }
  if (launcher_kind(environment) == LauncherKind::kSlurm && ::getpgrp() != ::getsid(0) &&
      obj::UniqueFd(::open("/dev/tty", O_RDONLY | O_CLOEXEC)).get() >= 0) {
    for (const char* name :
         {"SLURM_STEP_ID", "PMI_RANK", "PMIX_RANK", "PALS_RANKID", "ALPS_APP_PE"}) {
      environment.erase(name);
    }
  }
  return environment;
}

// Nothing says that this process is a rank, but there are signs of a larger job.
Outcome<void> check_solitude(const Options& options, const Environment& environment,
                             const Job& job) {
  if (options.mode != Options::Mode::kRun || !options.job.ranks.empty()) return {};
  if (launches_part_of_job(options.command, environment)) {
    return std::unexpected(
        "this command is one host's part of a job, and each host would get a separate store; put "
        "objrun after the launcher, as in 'torchrun --no-python objrun python3 train.py', or "
        "number "
        "the hosts with --rank and --ranks");
  }
  if (job.launcher != LauncherKind::kNone) return {};
  if (options.has_coordinator() && options.name.empty()) {
    return std::unexpected(
        "--coordinator is for several hosts, but no launcher names other ranks; give --rank and "
        "--ranks, or --ranks 1");
  }
  // The pods of an indexed job of Kubernetes may well be independent.
  if (environment.contains("JOB_COMPLETION_INDEX")) {
    complain(
        "this pod gets a store of its own; give --rank JOB_COMPLETION_INDEX and --ranks to share "
        "one, or --ranks 1 to keep it");
  }
  return {};
}

// Empty unless an agent of torchrun has started this rank.
std::string name_agent(const Job& job, const LauncherProcess& launcher, Environment environment) {
  const std::string restarts = environment["TORCHELASTIC_RESTART_COUNT"];
  if (job.launcher != LauncherKind::kTorchrun || restarts.empty()) return "";
  // A user's systemd inherits the workers of a killed agent, and would keep their store forever.
  const auto command = launcher.command();
  if (!command.empty() && !command.front().ends_with("systemd")) {
    return digest(job.host + " " + launcher.identity() + environment["TORCHELASTIC_RUN_ID"]);
  }
  if (restarts != "0" && job.rank == 0) {
    complain(
        "the objects of earlier attempts may be gone, because objrun cannot see torchrun's "
        "process; run both in one container");
  }
  return "";
}

Outcome<Launch> describe_launch(const Options& options) {
  const Environment environment = job_environment(options.job);
  const auto launcher = LauncherProcess::find(launcher_marks(environment));
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  OBJ_TRY(Job job,
          identify_job(environment, host, launcher.command(), options.job, launcher.environment()));
  const std::string agent =
      options.mode == Options::Mode::kJoin ? "" : name_agent(job, launcher, environment);
  if (job.ranks == 1) {
    job.id = agent.empty() ? obj::to_hex(obj::random_object_id()) : agent;
    const auto checked = check_solitude(options, environment, job);
    if (!checked) return std::unexpected(checked.error());
  }
  if (job.id.empty()) job.id = options.name;
  if (job.id.empty()) {
    return std::unexpected(
        "the launcher does not say which job this is; name it with --job, or give --coordinator");
  }
  job.id = digest(job.id);
  return Launch{options, job, launcher, agent,
                !agent.empty() && launches_part_of_job(launcher.command(), environment)};
}

void export_rank(const Job& job) {
  ::setenv("OBJRUN_RANK", std::to_string(job.rank).c_str(), 1);
  ::setenv("OBJRUN_RANKS", std::to_string(job.ranks).c_str(), 1);
}

// Ranks that cannot tell their job would each get a scope, and lose each other's objects.
void export_attached_scope(const Outcome<Launch>& launch, const char* socket) {
  if (is_scope_declined()) return;
  const char* const given = std::getenv("OBJD_SCOPE");
  if (given == nullptr && !launch) return;
  const std::string name = given != nullptr ? given : "job-" + launch->job.id.substr(0, 16);
  const auto held = launch && !launch->agent.empty() ? hold_scope_for_agent(socket, name, *launch)
                                                     : hold_scope_until_exit(socket, name);
  if (!held) {
    return complain("the job runs without holding the scope " + name + ": " + held.error());
  }
  if (given == nullptr) export_chosen_scope(*held);
}

// No coordinator numbers these launches, so it takes what all hosts are sure to agree on.
std::string name_attached_launch(const Launch& launch) {
  const Job& job = launch.job;
  Environment environment = current_environment();
  if (!launch.agent.empty() && job.local_ranks == job.ranks) {
    return launch.agent + environment["TORCHELASTIC_RESTART_COUNT"];
  }
  const bool has_master =
      job.ranks > 1 && environment.contains("MASTER_PORT") &&
      (job.launcher == LauncherKind::kTorchrun || job.launcher == LauncherKind::kOther);
  // The job's id has the master's address too, which hosts may spell differently.
  return has_master ? environment["TORCHELASTIC_RUN_ID"] + " " + environment["MASTER_PORT"]
                    : job.id;
}

// Returns only on failure.
std::string run_attached(const Options& options) {
  std::string socket = obj::kMachineSocketPath;
  for (const std::string& own : {obj::own_socket_path(), obj::other_socket_path()}) {
    if (::access(socket.c_str(), F_OK) != 0 && ::access(own.c_str(), F_OK) == 0) socket = own;
  }
  socket = obj::chosen_socket_path().value_or(socket);
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  obj_client* client = nullptr;
  // Without a path libobj checks who owns a socket that the user has not named.
  const bool is_own = socket == obj::own_socket_path() || socket == obj::other_socket_path();
  if (obj_open(is_own ? nullptr : socket.c_str(), nullptr, &client) != OBJ_OK) {
    return std::string("host ") + host + ": --attach: " + obj_last_error();
  }
  obj_close(client);
  ::setenv("OBJD_SOCKET", socket.c_str(), 1);
  // The machine's daemon works under any launcher, also one that objrun does not know.
  if (const auto job = identify_job(job_environment({}), host, {})) export_rank(*job);
  const auto launch = describe_launch(options);
  export_attached_scope(launch, is_own ? nullptr : socket.c_str());
  if (launch) ::setenv(kLaunchVariable, digest(name_attached_launch(*launch)).c_str(), 1);
  execute(options.command);
}

// Returns only on failure.
std::string run(const Options& options) {
  if (options.mode == Options::Mode::kAttach) return run_attached(options);
  auto launch = describe_launch(options);
  if (!launch) return launch.error();
  if (options.has_coordinator()) {
    const auto key = MeetingKey::of_user();
    if (!key) return key.error();
    launch->key = *key;
  }
  export_rank(launch->job);
  return run_wrapped(*launch);
}

}  // namespace
}  // namespace objrun

OBJ_BEFORE_LIBRARIES(objrun::prepare_start);

int main(int argc, char** argv) {
  using Mode = objrun::Options::Mode;
  obj::restore_start_signals();
  const auto options = objrun::parse_options({argv + 1, argv + argc});
  if (options && (options->mode == Mode::kHelp || options->mode == Mode::kVersion)) {
    std::fputs(options->mode == Mode::kHelp ? objrun::help_text() : "objrun " OBJRUN_VERSION "\n",
               stdout);
    return obj::status_after_printing("objrun", 0);
  }
  const std::string problem = options ? objrun::run(*options) : options.error();
  if (!problem.empty()) objrun::complain(problem);
  return objrun::kExitFailure;
}
