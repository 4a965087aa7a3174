// SPDX-License-Identifier: Apache-2.0
// tools/objrun/wrapper.cc -- one rank's objrun: gets the store, runs the program, and leaves.
#include <poll.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>

#include "base/clock.hh"
#include "tools/objrun/channel.hh"
#include "tools/objrun/job_scope.hh"
#include "tools/objrun/launch.hh"
#include "tools/objrun/missing_hosts.hh"
#include "tools/objrun/program.hh"
#include "tools/objrun/rendezvous.hh"
#include "tools/objrun/scratch_folder.hh"

namespace objrun {
namespace {

constexpr int32_t kLauncherCheckMs = 500;
constexpr useconds_t kRetryPauseUs = 100'000;
// Between SIGTERM and SIGKILL for a program whose launcher is gone.
constexpr int32_t kOrphanGraceMs = 3000;
constexpr const char* kLauncherEnded = "the launcher has ended";

struct Admission {
  Channel supervisor;
  std::string socket;
  std::string launch_number;
};

std::string supervisor_name(const Launch& launch) {
  const Job& job = launch.job;
  const std::string& name = launch.options.name;
  const std::string unnamed = launch.agent.empty() ? job.id + "\n" + job.slot : launch.agent;
  return "objrun-" + std::to_string(::geteuid()) + "-" +
         digest(job.host + "\n" + (name.empty() ? unnamed : name));
}

// Guests share a daemon only if they see the same files.
std::string guest_suffix() {
  struct stat mounts{};
  ::stat("/proc/self/ns/mnt", &mounts);
  return "-guest-" + std::to_string(mounts.st_ino);
}

// Only the coordinator's answer can tell, if there is no folder.
bool may_job_be_running(const Options& options) {
  if (options.has_coordinator()) return true;
  const auto folder = Rendezvous::open(options.rendezvous);
  return folder && folder->read(Rendezvous::entry_for_guests(options.name));
}

// Connects to the host's supervisor, and starts it if there is none. After an empty result the
// caller tries again. `is_apart`: this guest cannot use the job's own daemon on this host.
Outcome<std::optional<Channel>> reach_supervisor(const Launch& launch, bool is_apart) {
  std::string name = supervisor_name(launch);
  if (launch.is_guest()) {
    // The entry appears when all hosts of the job have a supervisor. So it is read first: if it is
    // there and this host has no supervisor, the host is not one of the job's.
    const bool is_running = may_job_be_running(launch.options);
    if (!is_apart) {
      OBJ_TRY(auto local, connect_to_name(name));
      if (local) return local;
    }
    if (!is_running) return std::nullopt;
    name += guest_suffix();
  }
  OBJ_TRY(auto listener, listen_on_name(name));
  // Connected before it starts, the supervisor notices if this process is killed at any moment.
  OBJ_TRY(auto channel, connect_to_name(name));
  if (listener && channel) {
    const auto spawned = spawn_supervisor(launch, std::move(*listener));
    if (!spawned) return std::unexpected(spawned.error());
  }
  return channel;
}

// The answer "run". Its verb is empty if the supervisor ended without one.
Outcome<Message> ask_for_store(const Launch& launch, Channel& supervisor, uint64_t& deadline_ns) {
  supervisor.send(
      launch.is_guest()
          ? Message{"guest"}
          : Message{
                "rank",
                {launch.job.id, std::to_string(launch.job.rank), std::to_string(launch.job.ranks),
                 std::to_string(launch.job.local_ranks), launch.job.slot, launch.agent,
                 launch.launcher.identity(), launch.store_options()}});
  bool is_deferred = false;
  while (!supervisor.is_closed()) {
    if (launch.launcher.has_ended()) return std::unexpected(kLauncherEnded);
    const auto answer =
        supervisor.receive(obj::deadline_after_ms(obj::monotonic_ns(), kLauncherCheckMs));
    if (!answer) continue;
    if (answer->verb == "run") return *answer;
    if (answer->verb == "later") is_deferred = true;
    if (answer->verb == "note" || answer->verb == "warn") complain(answer->field(0));
    if (answer->verb != "fail" && answer->verb != "missing") continue;
    // Printed while the connection is open: the host's other ranks exit when it closes.
    if (answer->verb == "missing") {
      complain(describe_missing(*answer, absent_hosts(launch, *answer), launch.options));
    } else if (!answer->fields.empty()) {
      complain(answer->field(0));
    }
    return std::unexpected("");
  }
  if (is_deferred) deadline_ns = obj::monotonic_ns() + launch.options.timeout_ns();
  return Message{};
}

Outcome<Admission> await_store(const Launch& launch, bool is_apart) {
  uint64_t deadline_ns = obj::monotonic_ns() + launch.options.timeout_ns();
  while (obj::monotonic_ns() < deadline_ns) {
    if (launch.launcher.has_ended()) return std::unexpected(kLauncherEnded);
    OBJ_TRY(auto supervisor, reach_supervisor(launch, is_apart));
    if (supervisor) {
      OBJ_TRY(const Message run, ask_for_store(launch, *supervisor, deadline_ns));
      if (!run.verb.empty()) return Admission{std::move(*supervisor), run.field(0), run.field(1)};
    }
    ::usleep(kRetryPauseUs);
  }
  const std::string waited = " within " + std::to_string(launch.options.timeout_s) + " s";
  if (!launch.is_guest()) {
    return std::unexpected("the supervisor on host " + launch.job.host + " did not answer" +
                           waited);
  }
  const std::string text = "no job named '" + launch.options.name + "' was reached" + waited +
                           "; start it with --job " + launch.options.name;
  if (launch.options.has_coordinator()) {
    return std::unexpected(text + " and the same --coordinator. " + launch.key->how_to_share());
  }
  const auto folder = Rendezvous::open(launch.options.rendezvous);
  return std::unexpected(
      text + ". From another host or container" +
      (folder ? ", its network must be reachable and " + folder->path() + " must be shared"
              : ": " + folder.error()));
}

// A process that reaches the supervisor's abstract socket may still have a /tmp of its own.
Outcome<Admission> await_visible_store(const Launch& launch) {
  OBJ_TRY(Admission admission, await_store(launch, false));
  const std::string folder = std::filesystem::path(admission.socket).parent_path();
  if (::access(folder.c_str(), F_OK) == 0) return admission;
  // The first admission keeps the job's store until the second is there.
  if (launch.is_guest()) return await_store(launch, true);
  return std::unexpected("host " + launch.job.host + ": rank " + std::to_string(launch.job.rank) +
                         " cannot see the store's folder " + folder +
                         "; set TMPDIR to a folder that the host's ranks share");
}

void await_news(const Program& program, const Channel& supervisor) {
  pollfd watched[]{{program.signal_fd(), POLLIN, 0},
                   {supervisor.is_closed() ? -1 : supervisor.fd(), POLLIN, 0}};
  ::poll(watched, 2, kLauncherCheckMs);
}

void await_program(const Launch& launch, Program& program, Channel& supervisor) {
  uint64_t kill_ns = obj::kForeverNs;
  bool was_told = false;
  while (!program.wait_status()) {
    await_news(program, supervisor);
    program.take_signals();
    const bool was_connected = !supervisor.is_closed();
    while (const auto note = supervisor.receive()) {
      complain(note->field(0));
      was_told |= note->verb == "note";
    }
    if (was_connected && supervisor.is_closed() && !was_told && !program.wait_status()) {
      complain("host " + launch.job.host + ": the supervisor has ended, and objd with it");
    }
    // A rank that outlived its launcher would keep the daemons of all hosts alive.
    if (kill_ns == obj::kForeverNs && launch.launcher.has_ended()) {
      program.send(SIGTERM);
      kill_ns = obj::deadline_after_ms(obj::monotonic_ns(), kOrphanGraceMs);
    }
    if (obj::monotonic_ns() > kill_ns) program.send(SIGKILL);
  }
}

void await_release(const Launch& launch, Program& program, Channel& supervisor) {
  // The launcher must learn of a failure at once: the other ranks may wait for this one forever.
  const bool lingers = launch.job.ranks_must_linger() && program.wait_status() == 0;
  supervisor.send({lingers ? "linger" : "end"});
  while (true) {
    while (const auto message = supervisor.receive()) {
      if (message->verb == "bye") return;
      if (message->verb == "warn") complain(message->field(0));
    }
    if (supervisor.is_closed() || program.take_signals() || launch.launcher.has_ended()) return;
    await_news(program, supervisor);
  }
}

// Cleans up after a supervisor that was killed.
void remove_leftovers(const Launch& launch, const std::filesystem::path& socket) {
  if (::access(socket.parent_path().c_str(), F_OK) != 0) return;
  ScratchFolder::remove_abandoned(socket.parent_path().parent_path(), launch.job.host);
  for (const std::string& parent : launch.options.spill_folders) {
    ScratchFolder::remove_abandoned(parent, launch.job.host);
  }
}

}  // namespace

std::string run_wrapped(const Launch& launch) {
  auto admission = await_visible_store(launch);
  if (!admission) return admission.error();
  Channel& supervisor = admission->supervisor;
  ::setenv("OBJD_SOCKET", admission->socket.c_str(), 1);
  ::setenv(objtool::kOwnSocketVariable, admission->socket.c_str(), 1);
  if (!is_scope_declined()) export_chosen_scope(kOwnStoreScope);
  // The number is that of the job's launch, which may change while a guest's ranks start.
  const std::string number = launch.is_guest() ? "" : admission->launch_number;
  ::setenv(kLaunchVariable, digest(launch.job.id + " " + number).c_str(), 1);
  Program program;
  if (const auto started = program.start(launch.options.command); !started) {
    return started.error();
  }
  await_program(launch, program, supervisor);
  await_release(launch, program, supervisor);
  if (supervisor.is_closed()) remove_leftovers(launch, admission->socket);
  program.exit_likewise();
}

}  // namespace objrun
