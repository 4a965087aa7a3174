// SPDX-License-Identifier: Apache-2.0
#include "directory/host/directory_host.hh"

#include <signal.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <random>
#include <string_view>
#include <utility>

#include "base/clock.hh"
#include "base/host_port.hh"
#include "base/log.hh"
#include "directory/etcd/etcd_decision_store.hh"
#include "directory/host/file_decision_store.hh"
#include "fabric/listen_address.hh"
#include "fabric/listening_port.hh"

namespace obj {
namespace {

// Nobody who can choose ids or incarnations may guess it.
uint64_t secret_seed() {
  std::random_device device;
  return uint64_t{device()} << 32 | device();
}

// Another number each time that a directory starts.
uint64_t epoch_now() {
  timespec now;
  ::clock_gettime(CLOCK_REALTIME, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(now.tv_nsec);
}

directory::DirectoryOptions with_work_clock(directory::DirectoryOptions options) {
  options.work_clock = monotonic_ns;
  return options;
}

LaneOptions lane_options(const DirectoryHostOptions& options) {
  LaneOptions lanes = options.lanes;
  lanes.lanes_max = 1024;
  lanes.memory_limit = options.directory.memory_limit;
  lanes.seed = secret_seed();
  return lanes;
}

std::string sentence(const std::string& what, const Error& error) {
  std::string text = what + ": " + to_string(error.code) + " (" + error.where;
  if (error.system_errno != 0) text += std::string(": ") + std::strerror(error.system_errno);
  return text + ")";
}

std::string cannot_listen(const std::string& address, const Error& error) {
  const std::string text = sentence("cannot listen on '" + address + "'", error);
  const bool is_about_ucx =
      error.code == ErrorCode::kVersion || std::string_view(error.where).starts_with("ucp_init");
  return is_about_ucx ? text : text + "; give an address of this machine and a free port";
}

std::expected<std::unique_ptr<UcxFabric>, std::string> open_fabric(UcxFabricOptions options) {
  const auto listen = own_address(options.listen);
  if (!listen) return std::unexpected("listen: " + listen.error());
  options.listen = *listen;
  if (auto trouble = hidden_loopback(*listen)) return std::unexpected(std::move(*trouble));
  const uint16_t port = host_port_from(*listen).value_or(HostPort{}).port;
  options.ports.named.push_back(port);
  const std::string why = why_rules_fail(options.ports, *listen, port == 0 ? 2 : 1);
  if (!why.empty()) return std::unexpected(why);
  auto fabric = UcxFabric::create(options);
  if (!fabric) return std::unexpected(cannot_listen(*listen, fabric.error()));
  return std::move(*fabric);
}

// A node that dials again has two connections for a moment, and tools have some too.
uint32_t connections_for(uint32_t nodes) { return nodes + nodes / 16 + 16; }

void check_node_limit(const UcxFabric& fabric, uint32_t nodes_max) {
  // Few clusters are larger, so above this only a nodes_max that somebody has set gets a warning.
  constexpr uint32_t kAmpleNodes = 4096;
  if (fabric.peers_max() >= nodes_max) return;
  const bool is_ample =
      fabric.peers_max() >= kAmpleNodes && nodes_max == directory::DirectoryOptions().nodes_max;
  log::write(is_ample ? log::Level::kInfo : log::Level::kWarn, "open_files_limit_nodes",
             {{"nodes", fabric.peers_max()},
              {"nodes_max", nodes_max},
              {"note", "the directory admits a node for every four files that it may open"},
              {"mend", "raise the hard limit of open files: LimitNOFILE, or `ulimit -n`"}});
}

std::expected<std::unique_ptr<directory::DecisionStore>, std::string> open_decision_store(
    const DirectoryHostOptions& options, const std::string& address, Reactor& reactor,
    Workers& workers) {
  if (options.etcd.is_wanted()) {
    return EtcdDecisionStore::start(options.etcd, options.fabric.secret, address, secret_seed(),
                                    reactor);
  }
  if (options.decision_paths.empty()) {
    return std::make_unique<directory::MemoryDecisionStore>(secret_seed());
  }
  return std::make_unique<FileDecisionStore>(options.decision_paths, secret_seed(), workers,
                                             options.why_away);
}

}  // namespace

std::expected<std::unique_ptr<DirectoryHost>, std::string> DirectoryHost::start(
    const DirectoryHostOptions& options) {
  UcxFabricOptions network = options.fabric;
  network.peers_max = connections_for(options.directory.nodes_max);
  auto fabric = open_fabric(network);
  if (!fabric) return std::unexpected(fabric.error());
  check_node_limit(**fabric, options.directory.nodes_max);
  auto reactor = Reactor::create(uint64_t{options.poll_us} * 1000);
  if (!reactor) return std::unexpected(sentence("reactor", reactor.error()));
  auto loop = std::make_unique<Reactor>(std::move(*reactor));
  auto workers = WorkerPool::create(0);
  const auto polled = workers ? loop->add(**workers) : std::unexpected(workers.error());
  if (!polled) return std::unexpected(sentence("workers", polled.error()));
  OBJ_TRY(auto store, open_decision_store(options, (*fabric)->listen_address(), *loop, **workers));
  std::unique_ptr<DirectoryHost> host(new DirectoryHost(
      options, std::move(loop), std::move(*workers), std::move(*fabric), std::move(store)));
  auto added = host->reactor_->add(*host->fabric_);
  if (added) added = host->lanes_.add_to(*host->reactor_);
  if (!added) return std::unexpected(sentence("reactor", added.error()));
  const auto watched = host->stop_bell_.start();
  if (!watched) return std::unexpected(sentence("reactor", watched.error()));
  return host;
}

DirectoryHost::DirectoryHost(const DirectoryHostOptions& options, std::unique_ptr<Reactor> reactor,
                             std::unique_ptr<WorkerPool> workers, std::unique_ptr<UcxFabric> fabric,
                             std::unique_ptr<directory::DecisionStore> store)
    : fabric_(std::move(fabric)),
      reactor_(std::move(reactor)),
      workers_(std::move(workers)),
      lanes_(*fabric_, lane_options(options), timers_, *workers_),
      store_(std::move(store)),
      server_(lanes_.transport(Service::kDirectory), with_work_clock(options.directory),
              secret_seed(), epoch_now(), monotonic_ns(), store_.get()),
      stop_bell_(*reactor_) {
  lanes_.attach(Service::kDirectory, server_);
}

void DirectoryHost::run() {
  while (!stop_bell_.is_stopped()) step_before(kForeverNs);
}

void DirectoryHost::step_before(uint64_t deadline_ns) {
  constexpr uint64_t kAskedNs = 2'000'000;
  fabric_->step(reactor_->run_before(
      std::min({server_.next_step_ns(), fabric_->next_step_ns(), timers_.next_ns(), deadline_ns})));
  // The lease is checked against a time after the last message came, even if this process was
  // paused in between.
  const uint64_t now_ns = monotonic_ns();
  server_.step(now_ns);
  timers_.run(now_ns);
  // Reports come in batches that nobody waits for. Polling for them would take a client's CPU.
  if (server_.take_asked()) asked_ns_ = now_ns;
  if (now_ns - asked_ns_ > kAskedNs) reactor_->skip_polling();
  const directory::Members& members = state().members();
  handed_on_ns_.store(server_.handed_on_ns(), std::memory_order_relaxed);
  has_members_.store(members.is_any_linked(), std::memory_order_relaxed);
  if (members.is_any_stopping() != (member_stopped_ns_ == kForeverNs)) {
    member_stopped_ns_ = members.is_any_stopping() ? kForeverNs : now_ns;
  }
}

bool DirectoryHost::is_needed(uint64_t stop_ns, uint64_t patience_ns) const {
  // The signals of one command reach the nodes of a cluster with gaps below this.
  constexpr uint64_t kTogetherNs = 300'000'000;
  return has_members_ && monotonic_ns() < std::max(stop_ns, handed_on_ns_.load()) + patience_ns &&
         monotonic_ns() - kTogetherNs < std::max(stop_ns, member_stopped_ns_.load());
}

void DirectoryHost::linger(const std::function<bool()>& may_go_on) {
  constexpr uint64_t kPatienceNs = 20'000'000'000;  // the default of stop_timeout_s
  constexpr uint64_t kLookEveryNs = 10'000'000;
  const uint64_t stop_ns = monotonic_ns();
  while (is_needed(stop_ns, kPatienceNs) && may_go_on()) {
    step_before(monotonic_ns() + kLookEveryNs);
  }
  constexpr uint64_t kStoreNs = 1'000'000'000;
  server_.prepare_stop();
  const directory::Decisions& decisions = state().decisions();
  const uint64_t until_ns = monotonic_ns() + kStoreNs;
  while (decisions.epoch() && !decisions.is_stored_or_failing(decisions.last_change()) &&
         monotonic_ns() < until_ns) {
    step_before(monotonic_ns() + kLookEveryNs);
  }
}

// ---- on a thread of its own ---------------------------------------------------------------------

std::expected<std::unique_ptr<DirectoryThread>, std::string> DirectoryThread::start(
    const DirectoryHostOptions& options) {
  std::unique_ptr<DirectoryThread> thread(new DirectoryThread());
  const Started started = thread->launch(options);
  if (!started && started.error().starts_with("etcd")) return std::unexpected(started.error());
  if (!started) {
    // Nobody may have typed it.
    return std::unexpected(
        "the directory's port (directory_listen, or else the one after `listen`): " +
        started.error());
  }
  thread->host_ = *started;
  thread->address_ = (*started)->address();
  return thread;
}

// The thread takes no signals: those are the process's main loop's.
DirectoryThread::Started DirectoryThread::launch(const DirectoryHostOptions& options) {
  std::promise<Started> started;
  std::future<Started> outcome = started.get_future();
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread([this, options, promise = std::move(started)]() mutable {
    serve(options, std::move(promise));
  });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return outcome.get();
}

void DirectoryThread::serve(const DirectoryHostOptions& options, std::promise<Started> started) {
  const auto host = DirectoryHost::start(options);
  if (!host) return started.set_value(std::unexpected(host.error()));
  started.set_value(host->get());
  (*host)->run();
  may_end_.get_future().wait();  // until then our owner may ring
}

DirectoryThread::~DirectoryThread() {
  if (host_ != nullptr) host_->request_stop();
  may_end_.set_value();
  if (thread_.joinable()) thread_.join();
}

}  // namespace obj
