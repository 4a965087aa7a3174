// SPDX-License-Identifier: Apache-2.0
// tools/objrun/supervisor.cc -- the process that owns a job's daemon on one host.
#include <fcntl.h>
#include <linux/mempolicy.h>
#include <obj/obj.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <filesystem>
#include <memory>

#include "base/clock.hh"
#include "base/os/kernel.hh"
#include "store/host/system_memory.hh"
#include "tools/objrun/daemon.hh"
#include "tools/objrun/host_state.hh"
#include "tools/objrun/job_scope.hh"
#include "tools/objrun/launch.hh"
#include "tools/objrun/membership.hh"
#include "tools/objrun/scratch_folder.hh"
#include "tools/objrun/state_folder.hh"

namespace objrun {
namespace {

constexpr int kStartingTickMs = 10;  // the daemon is asked whether it is ready
constexpr int kRunningTickMs = 500;
constexpr uint64_t kFarewellNs = 10'000'000'000;
// A coordinator that does not answer a launch for so long is lost. TCP would take a minute to tell.
constexpr uint64_t kCallWaitNs = 10'000'000'000;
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
          launch.options.timeout_ns(),
          launch.job.slot,
          launch.agent,
          launch.store_options(),
          !launch.is_guest() && !launch.options.name.empty()};
}

Outcome<void> write_private_file(const std::string& path, const std::string& text) {
  const obj::UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file.get() < 0 || ::write(file.get(), text.data(), text.size()) < std::ssize(text)) {
    return system_failure("cannot write " + path);
  }
  return {};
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
        state_(host_terms(launch, path_of("objd.sock"))) {}

  void run() {
    watch_launch();
    if (find_coordinator(false)) {
      while (!state_.ending() && !is_terminated_) iterate();
      daemon_.stop(state_.has_started() ? obj::monotonic_ns() + launch_.options.timeout_ns() : 0);
    }
    spill_folders_.clear();
    if (folder_) folder_->remove();
    listener_ = obj::UniqueFd(-1);
    // Only the end of the whole job is worth waiting for.
    const bool is_job_over = state_.ending() == Message{"stop"};
    if (membership_) {
      membership_->leave(is_job_over ? obj::monotonic_ns() + kFarewellNs : 0);
    }
    if (state_.ending() && !is_job_over) report_failure(*state_.ending());
  }

 private:
  std::string path_of(const std::string& name) const {
    return folder_ ? folder_->path() + "/" + name : "";
  }

  void watch_launch() {
    ready_deadline_ns_ = obj::monotonic_ns() + launch_.options.timeout_ns() +
                         2 * memory_.limit_bytes / kFillBytesPerSecond * 1'000'000'000;
    launcher_ = obj::open_process(launch_.launcher.pid());
  }

  bool find_coordinator(bool expects_daemons) {
    const std::string launch_id = launch_.job.id;
    const auto is_wanted = [&] {
      serve_wrappers(0);
      return !wrappers_.empty() && launch_.job.id == launch_id;
    };
    const uint32_t node_id = has_objects() || has_records() ? plan_.node_id : 0;
    membership_ = std::make_unique<Membership>(launch_, node_id, expects_daemons);
    const Outcome<bool> is_member = folder_ ? membership_->establish(ready_deadline_ns_, is_wanted)
                                            : std::unexpected(folder_.error());
    call_deadline_ns_ = obj::kForeverNs;
    if (is_member.value_or(false)) {
      state_.on_coordinator_found(launch_.job.local_ranks);
      return true;
    }
    membership_.reset();
    if (!is_member) {
      serve_wrappers(obj::monotonic_ns() + kFarewellNs / 10);
      state_.on_error(is_member.error());
    }
    return false;
  }

  void drop_coordinator() {
    membership_.reset();
    if (is_reviving_) daemon_.stop(0);  // it may not answer an order to restart yet
    is_daemon_starting_ = is_reviving_ = false;
    state_.on_coordinator_closed();
  }

  bool is_coordinator_useless(uint64_t now_ns) {
    if (membership_->coordinator().is_closed() || membership_->is_superseded()) return true;
    const bool awaits_call = call_deadline_ns_ != obj::kForeverNs;
    // The launch for which this host has joined may have failed, or another may have followed it.
    if (state_.is_new_member()) return !state_.is_gathering() || awaits_call;
    // The directory's port may be taken. Any other cause recurs, and is told, in the next start.
    if (is_reviving_ && !daemon_.is_running()) return true;
    const bool lacks_network =
        !membership_->admits_hosts() && launch_.job.local_ranks < launch_.job.ranks;
    return now_ns > call_deadline_ns_ || (state_.is_gathering() && lacks_network);
  }

  bool has_objects() const { return state_.has_started() && daemon_.is_running(); }

  // The job's objects may be in this host's storage, also while no daemon runs.
  bool has_records() const {
    return state_.has_started() &&
           (!spill_folders_.empty() || plan_.settings.contains("spill_directory"));
  }

  void tell_coordinator(const Message& message) {
    if (membership_) membership_->coordinator().send(message);
  }

  void follow_later_launch() {
    const auto request = state_.take_launch();
    if (!request) return;
    launch_.job.id = request->field(RankField::kJob);
    launch_.job.rank = request->number(RankField::kRank);
    launch_.job.ranks = request->number(RankField::kRanks);
    launch_.job.local_ranks = request->number(RankField::kLocalRanks);
    launch_.agent = request->field(RankField::kAgent);
    launch_.launcher = LauncherProcess::with_identity(request->field(RankField::kLauncher));
    call_deadline_ns_ =
        obj::monotonic_ns() + std::min(kCallWaitNs, launch_.options.timeout_ns() / 2);
    watch_launch();
  }

  void watch_launcher() {
    const bool is_agent_hidden = !launch_.agent.empty() && launch_.launcher.pid() == 0;
    if (!launch_.launcher.has_ended() && !is_agent_hidden) return;
    launcher_ = obj::UniqueFd(-1);
    state_.on_launcher_ended();
  }

  void iterate() {
    if (!membership_ && state_.is_gathering()) find_coordinator(true);
    const uint64_t now_ns = obj::monotonic_ns();
    take_signals();
    serve_wrappers(0);
    if (membership_) {
      membership_->serve(now_ns);
      hear_coordinator();
    }
    watch_daemon(now_ns);
    if (membership_ && !state_.ending() && is_coordinator_useless(now_ns)) drop_coordinator();
    watch_launcher();
    state_.settle(now_ns);
    follow_later_launch();
    for (const Delivery& delivery : state_.take_deliveries()) {
      if (delivery.to == HostState::kCoordinator) {
        tell_coordinator(delivery.message);
      } else if (wrappers_.contains(delivery.to)) {
        Message message = delivery.message;
        if (message.verb == "run") message.fields.push_back(std::to_string(launch_number_));
        wrappers_.at(delivery.to).send(message);
      }
    }
    if (!state_.ending() && !is_terminated_) sleep();
  }

  void sleep() {
    std::vector<pollfd> watched{{signals_.get(), POLLIN, 0},
                                {listener_.get(), POLLIN, 0},
                                {launcher_.get(), POLLIN, 0},
                                {daemon_.warning_fd(), POLLIN, 0}};
    for (const auto& [id, wrapper] : wrappers_) watched.push_back({wrapper.fd(), POLLIN, 0});
    if (membership_) {
      watched.push_back({membership_->coordinator().fd(), POLLIN, 0});
      membership_->add_descriptors(watched);
    }
    ::poll(watched.data(), watched.size(), is_daemon_starting_ ? kStartingTickMs : kRunningTickMs);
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
    follow_later_launch();
  }

  void hear_coordinator() {
    Channel& coordinator = membership_->coordinator();
    while (const auto message = coordinator.receive()) {
      if (message->verb == "call") on_call();
      if (message->verb == "start") launch_number_ = 0;
      if (message->verb == "begin") launch_number_ = message->number(1);
      if (message->verb == "forget") {
        Daemon::forget_node(plan_.socket, message->number(0));
      } else if (message->verb == "complete") {
        // Otherwise a new directory would wait for further nodes of the one that it replaces.
        Daemon::forget_node(plan_.socket, OBJ_UNKNOWN_NODES);
      } else if (message->verb != "start") {
        state_.on_coordinator_message(*message);
      } else if (const auto started = start_daemon(*message); !started) {
        state_.on_error(started.error());
      }
    }
  }

  Outcome<void> start_daemon(const Message& order) {
    DaemonPlan plan{.settings = launch_.options.settings,
                    .memory = memory_,
                    .local_ranks = std::max(launch_.job.local_ranks, launch_.job.ranks_per_host),
                    .socket = path_of("objd.sock"),
                    .spill_folders = {},
                    .node_id = order.number(0),
                    .address = membership_->address(),
                    .directory = order.field(1),
                    .secret_file = path_of("secret"),
                    .is_visitor = launch_.is_guest(),
                    .config_file = launch_.may_restart() ? path_of("objd.conf") : ""};
    Outcome<void> written;
    if (!membership_->secret().empty())
      written = write_private_file(plan.secret_file, membership_->secret());
    if (written && !plan.config_file.empty()) {
      written = write_private_file(
          plan.config_file, plan.directory.empty() ? "" : "directory = " + plan.directory + "\n");
    }
    if (!written) return written;
    await_daemon();
    // A new directory takes the scope over from the daemons that have it.
    creates_scope_ = plan.directory.empty() && order.field(2).empty();
    const bool has_same_id = plan.node_id == plan_.node_id;
    const bool fits = has_same_id && (plan.address.empty() || !plan_.address.empty());
    const bool keeps_records = has_same_id && has_records();
    plan_.directory = plan.directory;
    if (has_objects() && fits) return Daemon::restart(plan.socket);
    plan_ = plan;
    if (has_objects()) {
      state_.on_coordinator_message(
          {"warn",
           {"host " + launch_.job.host +
            ": objd cannot join the job's new hosts, and starts again without its objects" +
            (keeps_records ? " in memory" : "") +
            "; give torchrun --nnodes MIN:MAX, or use --attach"}});
    }
    daemon_.stop(0);
    if (!keeps_records) {
      std::error_code ignored;
      std::filesystem::remove_all(path_of("state"), ignored);
      spill_folders_.clear();
    }
    return run_daemon();
  }

  Outcome<void> run_daemon() {
    const auto& parents = launch_.options.spill_folders;
    while (spill_folders_.size() < parents.size()) {
      OBJ_TRY(ScratchFolder folder,
              ScratchFolder::create(parents[spill_folders_.size()], launch_.job.host));
      spill_folders_.push_back(std::move(folder));
    }
    DaemonPlan plan = plan_;
    for (const ScratchFolder& folder : spill_folders_) plan.spill_folders.push_back(folder.path());
    OBJ_TRY(plan.settings["state_directory"], make_state_folder(plan, path_of("state")));
    OBJ_TRY(const auto arguments, daemon_arguments(plan));
    return daemon_.start(arguments, path_of("objd.log"), path_of("warning"));
  }

  void await_daemon() {
    is_daemon_starting_ = true;
    directory_deadline_ns_ = 0;
  }

  bool may_revive() const {
    return launch_.may_restart() && membership_ && !state_.is_new_member();
  }

  void on_call() {
    call_deadline_ns_ = obj::kForeverNs;
    if (may_revive() && !daemon_.is_running()) revive_daemon();
    if (launch_.may_restart()) await_daemon();
  }

  // See "A dead daemon" in docs/internals/objrun.md.
  void revive_daemon() {
    is_reviving_ = true;
    creates_scope_ = plan_.directory.empty();
    const bool runs_directory = plan_.directory.empty() && !plan_.address.empty();
    const bool is_configured =
        !runs_directory ||
        write_private_file(plan_.config_file, "directory_listen = " + directory_ + "\n");
    if (is_configured) static_cast<void>(run_daemon());  // is_coordinator_useless() sees a failure
  }

  void on_daemon_ended(const std::string& fate) {
    if (is_reviving_) return;
    if (may_revive()) tell_coordinator({"down"});
    if (may_revive() && state_.is_gathering()) {
      state_.on_coordinator_message({"warn", {"host " + launch_.job.host + ": " + fate}});
    } else {
      state_.on_error(fate);
    }
  }

  void watch_daemon(uint64_t now_ns) {
    if (const auto warning = daemon_.take_warning()) {
      tell_coordinator({"warn", {"host " + launch_.job.host + ": " + *warning}});
    }
    if (const auto fate = daemon_.reap()) on_daemon_ended(*fate);
    // Later than the coordinator's deadline, whose message says more.
    if (state_.is_gathering() && now_ns > ready_deadline_ns_ + kFarewellNs) {
      state_.on_error(
          "the job did not start in time; check that all its hosts run objrun, or try a longer "
          "--timeout");
    }
    is_daemon_starting_ &= daemon_.is_running();
    if (!is_daemon_starting_) return;
    const auto status = Daemon::status(path_of("objd.sock"));
    if (!status) return;
    if (status->error.empty()) {
      is_daemon_starting_ = is_reviving_ = false;
      directory_ = status->directory;
      if (std::exchange(creates_scope_, false)) {
        const auto created = create_own_store_scope(path_of("objd.sock"));
        if (!created) return state_.on_error(created.error());
      }
      tell_coordinator({"ready", {status->directory}});
    } else if (directory_deadline_ns_ == 0) {
      directory_deadline_ns_ = now_ns + launch_.options.timeout_ns();
    } else if (now_ns > directory_deadline_ns_) {
      state_.on_error(status->error);
    }
  }

  // One wrapper prints the reason. The others exit after it, since a launcher may kill all ranks as
  // soon as one has failed.
  void report_failure(Message reason) {
    if (reason.verb == "missing") reason.fields.push_back(membership_->failed_attempt());
    for (const PeerId id : state_.waiting_wrappers()) {
      Channel& wrapper = wrappers_.at(id);
      wrapper.send(reason);
      if (!reason.fields.empty()) wrapper.await_close(obj::monotonic_ns() + kFarewellNs);
      reason = {"fail"};
    }
  }

  Launch launch_;               // the latest, but with the options of the first
  obj::UniqueFd launcher_{-1};  // readable when it has ended
  const obj::UniqueFd signals_ = take_over_signals();
  const MemoryFacts memory_ = gather_memory_facts();
  obj::UniqueFd listener_;
  std::map<PeerId, Channel> wrappers_;  // closed last: a wrapper exits when all else is gone
  PeerId last_wrapper_ = HostState::kCoordinator;
  Outcome<ScratchFolder> folder_;
  std::vector<ScratchFolder> spill_folders_;
  HostState state_;
  std::unique_ptr<Membership> membership_;  // null while this host has no coordinator
  DaemonPlan plan_;
  Daemon daemon_;
  std::string directory_;       // HOST:PORT, when the daemon was last ready
  uint32_t launch_number_ = 0;  // as the present coordinator counts
  uint64_t ready_deadline_ns_ = 0;
  uint64_t call_deadline_ns_ = obj::kForeverNs;
  uint64_t directory_deadline_ns_ = 0;
  bool creates_scope_ = false;
  bool is_daemon_starting_ = false;
  bool is_reviving_ = false;  // it starts in place of a dead one, and without an order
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
  // It may also have bound the rank to the memory of one NUMA node, but the daemon serves all
  // ranks.
  if (launcher != 0) ::syscall(SYS_set_mempolicy, long{MPOL_DEFAULT}, nullptr, 0L);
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
