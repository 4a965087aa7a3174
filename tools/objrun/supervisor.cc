// SPDX-License-Identifier: Apache-2.0
// tools/objrun/supervisor.cc -- the process that owns a job's daemon on one host.
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include <algorithm>

#include "base/clock.hh"
#include "store/host/system_memory.hh"
#include "tools/objrun/daemon.hh"
#include "tools/objrun/host_state.hh"
#include "tools/objrun/job_scope.hh"
#include "tools/objrun/launch.hh"
#include "tools/objrun/membership.hh"
#include "tools/objrun/scratch_folder.hh"

namespace objrun {
namespace {

constexpr int kStartingTickMs = 10;  // the daemon is asked whether it is ready
constexpr int kRunningTickMs = 500;
constexpr uint64_t kFarewellNs = 10'000'000'000;
// objd fills its arena at this rate or faster. The first host's daemon starts before the others.
constexpr uint64_t kFillBytesPerSecond = 256 << 20;

MemoryFacts gather_memory_facts() {
  MemoryFacts facts;
  facts.machine_bytes = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::getpagesize());
  facts.limit_bytes = facts.available_bytes = facts.machine_bytes;
  if (const auto memory = obj::SystemMemory::read(obj::SystemFiles(""))) {
    facts.limit_bytes = memory->usable_bytes;
    facts.available_bytes = memory->available_bytes;
  }
  if (const uint64_t granted = granted_memory_bytes(current_environment()); granted != 0) {
    facts.limit_bytes = std::min(facts.limit_bytes, granted);
  }
  // Linux does not enforce this limit, but it is the only place where srun states a step's memory.
  if (rlimit limit{}; ::getrlimit(RLIMIT_RSS, &limit) == 0) {
    facts.limit_bytes = std::min<uint64_t>(facts.limit_bytes, limit.rlim_cur);
  }
  // Some schedulers limit the address space instead, and each process maps the arena twice.
  if (rlimit limit{}; ::getrlimit(RLIMIT_AS, &limit) == 0) {
    facts.limit_bytes = std::min<uint64_t>(facts.limit_bytes, limit.rlim_cur / 2);
  }
  return facts;
}

HostState::Terms host_terms(const Launch& launch, const std::string& socket) {
  // Wrappers that linger keep their launcher alive, so its end cannot be waited for.
  const bool awaits_launcher = launch.launcher.pid() != 0 && !launch.job.ranks_must_linger();
  return {launch.job.id,
          launch.job.host,
          socket,
          launch.is_guest() ? 0 : launch.job.local_ranks,
          awaits_launcher ? obj::kForeverNs : launch.options.timeout_ns(),
          launch.options.timeout_ns()};
}

obj::UniqueFd take_over_signals() {
  sigset_t all;
  ::sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  ::signal(SIGCHLD, SIG_DFL);
  return obj::UniqueFd(::signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK));
}

class Supervisor {
 public:
  Supervisor(const Launch& launch, obj::UniqueFd listener)
      : launch_(launch),
        listener_(std::move(listener)),
        folder_(ScratchFolder::create_for_socket(launch.job.host)),
        state_(host_terms(launch, path_of("objd.sock"))),
        membership_(launch) {}

  void run() {
    const uint64_t start_span_ns = launch_.options.timeout_ns() +
                                   2 * memory_.limit_bytes / kFillBytesPerSecond * 1'000'000'000;
    const uint64_t ready_deadline_ns = obj::monotonic_ns() + start_span_ns;
    // Later than the coordinator's, whose message says more.
    start_deadline_ns_ = ready_deadline_ns + kFarewellNs;
    const auto is_wanted = [&] {
      serve_wrappers(0);
      return !wrappers_.empty();
    };
    const Outcome<bool> is_member = folder_ ? membership_.establish(ready_deadline_ns, is_wanted)
                                            : std::unexpected(folder_.error());
    if (!is_member) {
      serve_wrappers(obj::monotonic_ns() + kFarewellNs / 10);
      state_.on_error(is_member.error());
    }
    if (is_member.value_or(false)) {
      while (!state_.ending() && !is_terminated_) iterate();
      daemon_.stop(state_.has_started() ? obj::monotonic_ns() + launch_.options.timeout_ns() : 0);
    }
    spill_folders_.clear();
    if (folder_) folder_->remove();
    listener_ = obj::UniqueFd(-1);
    // Only the end of the whole job is worth waiting for.
    const bool is_job_over = state_.ending() == Message{"stop"};
    if (is_member.value_or(false)) {
      membership_.leave(is_job_over ? obj::monotonic_ns() + kFarewellNs : 0);
    }
    if (state_.ending() && !is_job_over) report_failure(*state_.ending());
  }

 private:
  std::string path_of(const std::string& name) const {
    return folder_ ? folder_->path() + "/" + name : "";
  }

  void iterate() {
    const uint64_t now_ns = obj::monotonic_ns();
    take_signals();
    serve_wrappers(0);
    membership_.serve(now_ns);
    hear_coordinator();
    watch_daemon(now_ns);
    if (launch_.launcher.has_ended()) state_.on_launcher_ended();
    state_.settle(now_ns);
    for (const Delivery& delivery : state_.take_deliveries()) {
      if (delivery.to == HostState::kCoordinator) {
        membership_.coordinator().send(delivery.message);
      } else if (wrappers_.contains(delivery.to)) {
        wrappers_.at(delivery.to).send(delivery.message);
      }
    }
    if (!state_.ending() && !is_terminated_) sleep();
  }

  void sleep() {
    std::vector<pollfd> watched{{signals_.get(), POLLIN, 0},
                                {listener_.get(), POLLIN, 0},
                                {daemon_.warning_fd(), POLLIN, 0}};
    const Channel& coordinator = membership_.coordinator();
    if (!coordinator.is_closed()) watched.push_back({coordinator.fd(), POLLIN, 0});
    for (const auto& [id, wrapper] : wrappers_) watched.push_back({wrapper.fd(), POLLIN, 0});
    membership_.add_descriptors(watched);
    const bool is_starting = daemon_.is_running() && !is_daemon_ready_;
    ::poll(watched.data(), watched.size(), is_starting ? kStartingTickMs : kRunningTickMs);
  }

  // Other signals are meant for the program: Slurm sends them to every process of the step.
  void take_signals() {
    signalfd_siginfo signal{};
    while (::read(signals_.get(), &signal, sizeof signal) == sizeof signal) {
      if (signal.ssi_signo != SIGTERM) continue;
      // Ranks may have a grace time in which they save their work. The store ends with them.
      if (state_.has_started()) {
        state_.on_launcher_ended();
        continue;
      }
      is_terminated_ = true;
      state_.on_error("the job's store is stopped by SIGTERM");
    }
  }

  // Waits until `deadline_ns` for the first message of wrappers that have just connected.
  void serve_wrappers(uint64_t deadline_ns) {
    while (auto channel = accept_channel(listener_.get())) {
      wrappers_.emplace(++last_wrapper_, std::move(*channel));
    }
    for (auto entry = wrappers_.begin(); entry != wrappers_.end();) {
      auto& [id, channel] = *entry;
      for (auto message = channel.receive(deadline_ns); message; message = channel.receive()) {
        state_.on_wrapper_message(id, *message);
      }
      if (channel.is_closed()) state_.on_wrapper_closed(id);
      entry = channel.is_closed() ? wrappers_.erase(entry) : std::next(entry);
    }
  }

  void hear_coordinator() {
    Channel& coordinator = membership_.coordinator();
    if (coordinator.is_closed()) return;
    while (const auto message = coordinator.receive()) {
      if (message->verb != "start") {
        state_.on_coordinator_message(*message);
      } else if (const auto started = start_daemon(*message); !started) {
        state_.on_error(started.error());
      }
    }
    if (coordinator.is_closed()) state_.on_coordinator_closed();
  }

  Outcome<void> start_daemon(const Message& order) {
    DaemonPlan plan{.settings = launch_.options.settings,
                    .memory = memory_,
                    .local_ranks = std::max(launch_.job.local_ranks, launch_.job.ranks_per_host),
                    .socket = path_of("objd.sock"),
                    .spill_folders = {},
                    .node_id = order.number(0),
                    .address = membership_.address(),
                    .directory = order.field(1),
                    .secret_file = path_of("secret"),
                    .is_visitor = launch_.is_guest()};
    for (const std::string& parent : launch_.options.spill_folders) {
      OBJ_TRY(ScratchFolder folder, ScratchFolder::create(parent, launch_.job.host));
      plan.spill_folders.push_back(folder.path());
      spill_folders_.push_back(std::move(folder));
    }
    if (const std::string& secret = membership_.secret(); !secret.empty()) {
      const obj::UniqueFd file(
          ::open(plan.secret_file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
      if (file.get() < 0 ||
          ::write(file.get(), secret.data(), secret.size()) < std::ssize(secret)) {
        return system_failure("cannot write " + plan.secret_file);
      }
    }
    OBJ_TRY(const auto arguments, daemon_arguments(plan));
    is_first_host_ = plan.directory.empty();
    return daemon_.start(arguments, path_of("objd.log"), path_of("warning"));
  }

  void watch_daemon(uint64_t now_ns) {
    if (const auto warning = daemon_.take_warning()) {
      membership_.coordinator().send({"warn", {"host " + launch_.job.host + ": " + *warning}});
    }
    if (const auto fate = daemon_.reap()) state_.on_error(*fate);
    if (!state_.has_started() && now_ns > start_deadline_ns_) {
      state_.on_error("the job did not start in time; try a longer --timeout");
    }
    if (!daemon_.is_running() || is_daemon_ready_) return;
    const auto status = Daemon::status(path_of("objd.sock"));
    if (!status) return;
    if (status->error.empty()) {
      is_daemon_ready_ = true;
      if (is_first_host_) {
        const auto created = create_own_store_scope(path_of("objd.sock"));
        if (!created) return state_.on_error(created.error());
      }
      membership_.coordinator().send({"ready", {status->directory}});
    } else if (directory_deadline_ns_ == 0) {
      directory_deadline_ns_ = now_ns + launch_.options.timeout_ns();
    } else if (now_ns > directory_deadline_ns_) {
      state_.on_error(status->error);
    }
  }

  // One wrapper prints the reason. The others exit after it, since a launcher may kill all ranks as
  // soon as one has failed.
  void report_failure(Message reason) {
    if (reason.verb == "missing") reason.fields.push_back(membership_.failed_attempt());
    for (const PeerId id : state_.waiting_wrappers()) {
      Channel& wrapper = wrappers_.at(id);
      wrapper.send(reason);
      if (!reason.fields.empty()) wrapper.await_close(obj::monotonic_ns() + kFarewellNs);
      reason = {"fail"};
    }
  }

  const Launch& launch_;
  const obj::UniqueFd signals_ = take_over_signals();
  const MemoryFacts memory_ = gather_memory_facts();
  obj::UniqueFd listener_;
  std::map<PeerId, Channel> wrappers_;  // closed last: a wrapper exits when all else is gone
  PeerId last_wrapper_ = HostState::kCoordinator;
  Outcome<ScratchFolder> folder_;
  std::vector<ScratchFolder> spill_folders_;
  HostState state_;
  Membership membership_;
  Daemon daemon_;
  uint64_t start_deadline_ns_ = 0;
  uint64_t directory_deadline_ns_ = 0;
  bool is_first_host_ = false;
  bool is_daemon_ready_ = false;
  bool is_terminated_ = false;
};

void detach(const Launch& launch, int listener) {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) redirect_to_null(fd);
  close_other_descriptors({listener});
  set_process_title("objrun-host");
  // The launcher has bound this rank to a core, on which the daemon would compete with it.
  cpu_set_t cpus;
  const pid_t launcher = launch.launcher.pid();
  if (launcher != 0 && ::sched_getaffinity(launcher, sizeof cpus, &cpus) == 0) {
    ::sched_setaffinity(0, sizeof cpus, &cpus);
  }
  // The coordinator has a connection to each host.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
}

}  // namespace

Outcome<void> spawn_supervisor(const Launch& launch, obj::UniqueFd listener) {
  const pid_t child = ::fork();
  if (child < 0) return system_failure("cannot start the supervisor");
  if (child > 0) {
    ::waitpid(child, nullptr, 0);
    return {};
  }
  ::setsid();
  if (::fork() == 0) {
    detach(launch, listener.get());
    Supervisor(launch, std::move(listener)).run();
  }
  ::_exit(0);
}

}  // namespace objrun
