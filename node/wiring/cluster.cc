// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/cluster.hh"

#include <sys/random.h>

#include <optional>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "base/parse.hh"
#include "directory/host/directory_host.hh"
#include "fabric/lanes/message_lanes.hh"
#include "fabric/listen_address.hh"
#include "fabric/read_router.hh"
#include "fabric/shm/same_host_reads.hh"
#include "fabric/ucx/ucx_fabric.hh"
#include "node/network/direct_grants.hh"
#include "node/network/direct_plane.hh"
#include "node/network/own_addresses.hh"
#include "node/network/peer_tests.hh"

namespace obj {
namespace {

uint64_t random_number() {
  uint64_t number = 0;
  OBJ_CHECK(::getrandom(&number, sizeof number, 0) == sizeof number);
  return number;
}

std::string sentence(const std::string& what, const Error& error) {
  return what + ": " + log::Field("", error).value;
}

// What the node's own and the directory's network have in common.
UcxFabricOptions fabric_options(const ClusterConfig& config) {
  UcxFabricOptions options;
  options.secret = config.secret;
  options.heartbeat_period_ms = config.heartbeat_ms;
  options.net_devices = config.net_devices;
  options.ports = config.ports;
  return options;
}

LaneOptions lane_options(const ClusterConfig& config, const NetworkParts& network) {
  return {.ports = config.rdma,
          .why_off = config.transport == Transport::kUcx ? "transport = ucx" : "",
          .memory_limit = network.memory_limit,
          .seed = random_number()};
}

}  // namespace

class Cluster::Impl {
 public:
  Impl(std::unique_ptr<DirectoryThread> directory_thread, std::unique_ptr<UcxFabric> fabric,
       NodeParts& parts, const OwnMemory& memory, const RemoteOptions& options,
       const LaneOptions& lanes, bool same_host, Reactor& reactor)
      : parts_(parts),
        directory_thread_(std::move(directory_thread)),
        lanes_(*fabric, lanes, parts.timers, parts.workers),
        objects_(parts, lanes_.transport(Service::kDirectory), lanes_.transport(Service::kNode),
                 options, monotonic_ns()),
        same_host_({.messages = fabric->transport(Service::kSameHost),
                    .identity = [from = fabric.get()](PeerId peer) { return from->identity(peer); },
                    .completions = objects_.read_completions(),
                    .source = objects_.held,
                    .memory = memory,
                    .reactor = reactor,
                    .timers = parts.timers,
                    .workers = parts.workers},
                   {.is_on = same_host, .seed = options.seed}),
        fabric_(std::move(fabric)),
        self_(options.directory.node.node),
        directory_address_(join_list(options.directory.addresses)) {
    lanes_.attach(Service::kDirectory, objects_.directory_handler());
    lanes_.attach(Service::kNode, objects_.node_handler());
    fabric_->attach(Service::kSameHost, same_host_);
    router_.add({.transport = &same_host_,
                 .reaches = [this](SourceNode node) { return same_host_.reaches(node); }});
  }

  ~Impl() {
    lanes_.pause();
    parts_.serving_threads = nullptr;
  }

  void set_reads(std::unique_ptr<DataPlane> between_hosts, DirectReadsMode direct_reads) {
    between_hosts_ = std::move(between_hosts);
    objects_.attach(router_);
    peer_tests_.emplace(self_, *between_hosts_, lanes_, same_host_, router_, parts_.timers);
    parts_.serving_threads = &between_hosts_->direct();
    direct_reads_ = direct_reads;
    grants_.emplace(direct_reads, parts_, objects_, *between_hosts_,
                    [this](SourceNode node) { return same_host_.reaches(node); });
  }

  void set_pull_bandwidth(const PullBandwidth& bandwidth) {
    const uint64_t now_ns = monotonic_ns();
    PullManager& pulls = objects_.driver.manager();
    pulls.set_pull_bandwidth(bandwidth.all, now_ns);
    for (const PullClass pull_class : kAllPullClasses) {
      pulls.set_pull_bandwidth(pull_class, bandwidth.of_class[pull_class], now_ns);
    }
    // objd cannot pace what a client reads by itself.
    const bool is_paced = bandwidth.all != 0 || bandwidth.of_class[PullClass::kGet] != 0;
    objects_.direct_rules.allow_clients(direct_reads_ != DirectReadsMode::kOff && !is_paced);
  }

  NodeParts& parts_;
  DirectReadsMode direct_reads_ = DirectReadsMode::kOff;
  std::unique_ptr<DirectoryThread> directory_thread_;
  MessageLanes lanes_;
  RemoteObjects objects_;
  std::unique_ptr<DataPlane> between_hosts_;  // set by start()
  SameHostReads same_host_;
  ReadRouter router_;  // over those two
  std::optional<PeerTests> peer_tests_;
  std::optional<DirectGrants> grants_;
  std::unique_ptr<UcxFabric> fabric_;  // ends before what it calls
  const SourceNode self_;
  const std::string directory_address_;
};

std::expected<std::unique_ptr<Cluster>, std::string> Cluster::start(const ClusterConfig& config,
                                                                    uint64_t incarnation,
                                                                    NodeParts& parts,
                                                                    const NetworkParts& network,
                                                                    Reactor& reactor) {
  if (auto trouble = hidden_loopback(config.listen)) return std::unexpected(std::move(*trouble));
  const UcxFabricOptions common = fabric_options(config);
  std::unique_ptr<DirectoryThread> directory_thread;
  if (config.runs_directory()) {
    DirectoryHostOptions host;
    host.fabric = common;
    host.lanes = lane_options(config, network);
    host.fabric.listen = own_directory_address(config);
    host.directory.loss_timeout_ms = config.loss_timeout_ms;
    host.directory.tombstone_retention_s = config.tombstone_retention_s;
    host.directory.memory_limit = network.memory_limit;
    host.poll_us = network.poll_us;
    host.etcd = config.etcd;
    host.decision_paths = network.decision_paths;
    host.why_away = network.why_away;
    if (config.directories.size() > 1 && !config.etcd.is_wanted()) {
      log::warn("directories_without_etcd",
                {{"note", "puts, deletes and scopes fail while the first one is away"},
                 {"mend", "set `etcd` on all directories, so that any of them can lead"}});
    }
    auto started = DirectoryThread::start(host);
    if (!started) return std::unexpected(started.error());
    directory_thread = std::move(*started);
  }

  const SourceNode self{config.node_id, incarnation};
  UcxFabricOptions own = common;
  own.directories = config.directories;
  if (own.directories.empty()) own.directories = {directory_thread->address()};
  own.listen = config.listen;
  own.self = self;
  own.timers = &parts.timers;
  own.workers = &parts.workers;
  auto fabric = UcxFabric::create(own);
  if (!fabric) {
    return std::unexpected(sentence("cannot listen on " + config.listen, fabric.error()));
  }

  RemoteOptions options;
  options.pull = config.pull;
  options.warm_connections = config.warm_connections;
  options.failure_domain = config.failure_domain;
  options.pool = config.pool;
  options.seed = random_number();
  options.unconfirmed = config.unconfirmed;
  options.allows_stale_reads = config.allows_stale_reads;
  options.directory.addresses = own.directories;
  // The fabric ends a handshake that is silent or too long, and knows why.
  options.directory.link.connect_timeout_ms =
      ucx::kHandshakeMsMax + options.directory.link.reply_timeout_ms;
  options.directory.node = {
      .node = self, .address = (*fabric)->listen_address(), .arena_bytes = parts.arena.size()};
  // Who names a transport wants that one.
  const bool same_host = config.same_host && config.transport == Transport::kAuto;
  auto impl =
      std::make_unique<Impl>(std::move(directory_thread), std::move(*fabric), parts, network.memory,
                             options, lane_options(config, network), same_host, reactor);
  auto between_hosts = DataPlane::create(config,
                                         {.fabric = *impl->fabric_,
                                          .source = impl->objects_.held,
                                          .completions = impl->objects_.read_completions(),
                                          .router = impl->router_,
                                          .arena = parts.arena,
                                          .table = network.table,
                                          .reactor = reactor,
                                          .poll_ns = uint64_t{network.poll_us} * 1000,
                                          .timers = parts.timers,
                                          .workers = parts.workers,
                                          .is_successor = network.is_successor},
                                         options.seed);
  if (!between_hosts) return std::unexpected(between_hosts.error());
  impl->set_reads(std::move(*between_hosts), config.direct_reads);
  auto added = reactor.add(*impl->fabric_);
  if (added) added = impl->lanes_.add_to(reactor);
  if (added) added = impl->between_hosts_->add_to(reactor);
  if (added) added = reactor.add(impl->same_host_);
  if (!added) return std::unexpected(sentence("reactor", added.error()));
  // Objects come from elsewhere then.
  if (const auto started = impl->same_host_.start(); !started) {
    log::warn("same_host_off", {{"error", started.error()}});
  }
  impl->set_pull_bandwidth(config.pull_bandwidth);
  log::info("cluster_ready", {{"node", self.node},
                              {"incarnation", self.incarnation},
                              {"address", impl->fabric_->listen_address()},
                              {"directory", impl->directory_address_},
                              {"directory_embedded", impl->directory_thread_ != nullptr},
                              {"transport", impl->between_hosts_->text()},
                              {"secret", config.secret.own.empty() ? "none" : "yes"}});
  return std::unique_ptr<Cluster>(new Cluster(std::move(impl)));
}

void Cluster::set_pull_bandwidth(const PullBandwidth& bandwidth) {
  impl_->set_pull_bandwidth(bandwidth);
}

Cluster::Cluster(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Cluster::~Cluster() = default;

RemoteObjects& Cluster::objects() { return impl_->objects_; }
PeerTests& Cluster::peer_tests() { return *impl_->peer_tests_; }
MessageLanes& Cluster::lanes() { return impl_->lanes_; }

DataPlane& Cluster::data_plane() { return *impl_->between_hosts_; }
DirectGrants& Cluster::direct_grants() { return *impl_->grants_; }
DirectPlane& Cluster::direct_plane() { return impl_->between_hosts_->direct(); }

void Cluster::step(uint64_t now_ns) { impl_->between_hosts_->set_time(now_ns); }

void Cluster::flush() { impl_->between_hosts_->flush(); }

SourceNode Cluster::self() const { return impl_->self_; }
const std::string& Cluster::address() const { return impl_->fabric_->listen_address(); }
const std::string& Cluster::directory_address() const { return impl_->directory_address_; }
bool Cluster::has_directory() const { return impl_->directory_thread_ != nullptr; }
bool Cluster::is_directory_needed(uint64_t stop_ns, uint64_t patience_ns) const {
  return has_directory() && impl_->directory_thread_->is_needed(stop_ns, patience_ns);
}
std::string Cluster::transport_text() const { return impl_->between_hosts_->text(); }
SameHostCounts Cluster::same_host() const { return impl_->same_host_.counts(); }
PayloadCounts Cluster::payload() const {
  return impl_->same_host_.payload() + impl_->between_hosts_->payload();
}
std::vector<ReadPath> Cluster::read_paths() const { return impl_->between_hosts_->paths(); }

verbs::Downgrades Cluster::downgrades() const { return impl_->between_hosts_->downgrades(); }

}  // namespace obj
