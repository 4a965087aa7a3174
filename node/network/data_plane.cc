// SPDX-License-Identifier: Apache-2.0
#include "node/network/data_plane.hh"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/parse.hh"
#include "fabric/ucx/ucx_reads.hh"
#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/verbs_reads.hh"
#include "node/network/direct_plane.hh"
#include "node/serve/readable_memory.hh"

namespace obj {
namespace {

// A path that works is mostly up in a few milliseconds, and one that leads nowhere takes seconds to
// fail.
uint64_t wait_for_verbs_ns() {
  const char* const text = std::getenv("OBJD_RDMA_WAIT_MS");
  const uint64_t wait_ms = parse_count(text != nullptr ? text : "").value_or(100);
  return std::min<uint64_t>(wait_ms, UINT32_MAX) * 1'000'000;
}

VerbsReadsOptions verbs_options(const ClusterConfig& config, const std::string& address,
                                uint64_t seed) {
  VerbsReadsOptions options;
  options.devices = config.rdma.devices;
  options.address = address;
  options.within = config.rdma.within;
  options.pkey = config.rdma.pkey;
  options.adapter = verbs::adapter_options(config.rdma);
  options.adapter.has_relaxed_ordering = config.rdma_relaxed_ordering;
  options.reader.lanes = config.rdma_lanes;
  options.reader.cancel_timeout_ns = verbs::cancel_timeout_ns_for(options.adapter.timeout_exponent);
  if (config.transport == Transport::kAuto) options.reader.wait_ns = wait_for_verbs_ns();
  options.seed = seed;
  return options;
}

}  // namespace

class DataPlane::Impl {
 public:
  Impl(const ClusterConfig& config, const DataPlaneParts& parts, uint64_t seed)
      : transport_(config.transport),
        memory_(parts.arena, parts.table),
        router_(parts.router),
        ucx_(parts.fabric, parts.source, parts.completions, parts.timers, {.seed = seed}),
        direct_(config, parts, ucx_),
        verbs_timer_(parts.timers, [](uint64_t) {}) {}

  std::expected<void, std::string> start_verbs(const ClusterConfig& config,
                                               const DataPlaneParts& parts, uint64_t seed) {
    const bool may_fall_back = transport_ == Transport::kAuto;
    UcxFabric& fabric = parts.fabric;
    if (!verbs::expects_devices(config.rdma.devices)) {
      return std::unexpected("no usable RDMA port; this machine has no RDMA device");
    }
    VerbsReadsOptions options = verbs_options(config, fabric.listen_address(), seed);
    options.opens_in_background = parts.is_successor;
    auto verbs = VerbsReads::create(
        options, fabric.transport(Service::kVerbs),
        [&fabric](PeerId peer) { return fabric.identity(peer); }, memory_, parts.completions,
        parts.workers);
    if (!verbs) return std::unexpected(verbs.error());
    const bool may_wait = parts.is_successor && may_fall_back;
    const bool must_await = !may_fall_back || std::getenv("OBJD_AWAIT_PORTS") != nullptr;
    if (parts.is_successor && must_await) (*verbs)->await_ports();
    if (!may_wait && !(*verbs)->has_port()) {
      const std::string why = "no usable RDMA port yet: " + (*verbs)->ports_text();
      if (!may_fall_back) return std::unexpected(why);
      note_downgrade(why);
    }
    verbs_ = std::move(*verbs);
    verbs_->attach(parts.source);
    if (may_fall_back) verbs_->set_failover(router_);
    fabric.attach(Service::kVerbs, *verbs_);
    return {};
  }

  void add_routes() {
    if (verbs_ != nullptr) {
      ReadRoute route{.transport = &verbs_->transport(), .carries_records = true};
      if (transport_ == Transport::kAuto) {
        const verbs::Reader& reader = verbs_->reader();
        route.reaches = [&reader](SourceNode node) {
          const auto state = reader.path_state(node);
          return state != verbs::PathState::kSlow && state != verbs::PathState::kDown;
        };
        route.why_unreachable = [&reader](SourceNode node) { return reader.trouble(node); };
      }
      router_.add(std::move(route));
    }
    router_.add(direct_.route());
    router_.add(
        {.transport = &ucx_.transport(), .is_lazy = verbs_ != nullptr, .carries_records = true});
  }

  void note_downgrade(const std::string& why) {
    log::warn("transport_downgrade", {{"to", "ucx"}, {"why", why}});
    at_start_ = {
        .is_everywhere = true, .count = 1, .last = verbs::Downgrade{0, why, monotonic_ns()}};
  }

  // RDMA takes the cards' own network, whatever address a node has.
  void look_for_tunnel(const std::string& listen) {
    if (verbs_ == nullptr) return;
    const auto address = ucx::parse_numeric_address(listen);
    const std::string interface = address ? ucx::interface_of(*address) : "";
    if (!ucx::is_tunnel(interface)) return;
    bypassed_tunnel_ = interface;
    log::warn("rdma_bypasses_tunnel",
              {{"interface", interface},
               {"note", "objects travel outside of the tunnel, without its encryption"},
               {"mend", "set transport = ucx on all nodes"}});
  }

  // Other nodes are told why this one cannot be read over verbs.
  void refuse_verbs(UcxFabric& fabric, const std::string& why) {
    why_not_ = why;
    refusal_ = std::make_unique<VerbsRefusal>(fabric.transport(Service::kVerbs), why);
    fabric.attach(Service::kVerbs, *refusal_);
  }

  ReadPath path_of(const verbs::PathReport& report) const {
    const char* const other = transport_ == Transport::kAuto ? "ucx" : "none";
    switch (report.state) {
      case verbs::PathState::kUp: return {report.node, "verbs", report.text};
      case verbs::PathState::kConnecting: return {report.node, "connecting", report.text};
      case verbs::PathState::kSlow:
      case verbs::PathState::kDown: break;
    }
    return {report.node, other, "no verbs: " + report.text};
  }

  const Transport transport_;
  ReadableMemory memory_;
  ReadRouter& router_;
  UcxReads ucx_;
  DirectPlane direct_;
  Timer verbs_timer_;                      // only ends the sleep; set_time() does the rest
  std::unique_ptr<VerbsReads> verbs_;      // null: not used
  std::unique_ptr<VerbsRefusal> refusal_;  // then
  std::string why_not_;
  std::string bypassed_tunnel_;
  verbs::Downgrades at_start_;
};

std::expected<std::unique_ptr<DataPlane>, std::string> DataPlane::create(
    const ClusterConfig& config, const DataPlaneParts& parts, uint64_t seed) {
  auto impl = std::make_unique<Impl>(config, parts, seed);
  if (config.transport == Transport::kUcx) {
    impl->refuse_verbs(parts.fabric, "transport = ucx is set on this node");
    impl->why_not_.clear();
  } else if (const auto started = impl->start_verbs(config, parts, seed); !started) {
    const std::string& why = started.error();
    const auto level =
        without_verbs(config.transport, verbs::expects_devices(config.rdma.devices), why);
    if (!level) return std::unexpected(level.error());
    if (*level == log::Level::kWarn) {
      impl->note_downgrade(why);
    } else {
      log::write(*level, "transport", {{"to", "ucx"}, {"why", why}});
    }
    impl->refuse_verbs(parts.fabric, why);
  }
  impl->direct_.listen(impl->verbs_ != nullptr ? &impl->verbs_->open_client_queues(
                                                     parts.reactor, impl->memory_, parts.source)
                                               : nullptr);
  impl->add_routes();
  impl->look_for_tunnel(parts.fabric.listen_address());
  return std::unique_ptr<DataPlane>(new DataPlane(std::move(impl)));
}

std::vector<std::string> DataPlane::rdma_devices(const ClusterConfig& config) {
  if (config.is_alone() || config.transport == Transport::kUcx) return {};
  const auto listen = ucx::parse_socket_address(config.listen);
  if (!listen) return {};  // the fabric will report it
  return VerbsReads::chosen_devices(verbs_options(config, ucx::to_string(listen->storage), 0));
}

DataPlane::DataPlane(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
DataPlane::~DataPlane() = default;

Result<void> DataPlane::add_to(Reactor& reactor) {
  if (impl_->verbs_ != nullptr) {
    const auto added = impl_->verbs_->add_to(reactor);
    if (!added) return added;
  }
  return reactor.add(impl_->ucx_);
}

UcxReads& DataPlane::ucx_reads() { return impl_->ucx_; }
const std::string& DataPlane::bypassed_tunnel() const { return impl_->bypassed_tunnel_; }
DirectPlane& DataPlane::direct() { return impl_->direct_; }
VerbsReads* DataPlane::verbs() { return impl_->verbs_.get(); }

bool DataPlane::reads_over_tcp(SourceNode node) const {
  if (impl_->transport_ == Transport::kVerbs) return false;
  return impl_->verbs_ == nullptr ||
         impl_->verbs_->reader().path_state(node) == verbs::PathState::kDown;
}

DestinationRegistry* DataPlane::open_destinations(Workers& workers) {
  if (impl_->verbs_ == nullptr) return nullptr;
  verbs::Reader& reader = impl_->verbs_->reader();
  reader.set_bypass([&router = impl_->router_, &reader](const ReadOrder& order) {
    router.pass_on(reader, order);
  });
  reader.destinations().start(workers);
  return &reader.destinations();
}

bool DataPlane::close_cards() { return impl_->verbs_ == nullptr || impl_->verbs_->close_ports(); }

void DataPlane::reopen_cards() {
  if (impl_->verbs_ != nullptr) impl_->verbs_->reopen_ports();
}

void DataPlane::flush() {
  if (impl_->verbs_ != nullptr) {
    impl_->verbs_->flush();
    impl_->verbs_timer_.fire_by(impl_->verbs_->next_step_ns());
  }
  impl_->direct_.flush();
  impl_->ucx_.flush();
}

void DataPlane::set_time(uint64_t now_ns) {
  if (impl_->verbs_ == nullptr) return;
  impl_->router_.step(now_ns);
  impl_->verbs_->step(now_ns);
}

PayloadCounts DataPlane::payload() const {
  return impl_->ucx_.payload() + impl_->direct_.payload();
}

std::string DataPlane::text() const {
  if (impl_->verbs_ == nullptr) {
    return impl_->why_not_.empty() ? "ucx" : "ucx (auto: " + impl_->why_not_ + ")";
  }
  if (!impl_->verbs_->has_port()) {
    const std::string gone = impl_->verbs_->ports_text();
    return impl_->transport_ == Transport::kAuto ? "ucx (auto: verbs waits for " + gone + ")"
                                                 : "none: verbs had " + gone;
  }
  std::string text = "verbs over " + impl_->verbs_->ports_text();
  if (impl_->transport_ != Transport::kAuto) return text;
  const auto all = paths();
  const auto over_ucx = std::ranges::count(all, "ucx", &ReadPath::transport);
  if (over_ucx > 0) text += "; " + std::to_string(over_ucx) + " nodes over ucx";
  return text;
}

std::vector<ReadPath> DataPlane::paths() const {
  std::vector<ReadPath> all;
  if (impl_->verbs_ == nullptr) return all;
  for (const verbs::PathReport& report : impl_->verbs_->reader().paths()) {
    all.push_back(impl_->path_of(report));
  }
  return all;
}

verbs::Downgrades DataPlane::downgrades() const {
  if (impl_->verbs_ == nullptr) return impl_->at_start_;
  verbs::Downgrades now = impl_->router_.downgrades();
  now.is_everywhere = impl_->transport_ == Transport::kAuto && !impl_->verbs_->has_port();
  now.count += impl_->at_start_.count;
  if (!now.last) now.last = impl_->at_start_.last;
  return now;
}

void DataPlane::test_rails(const SourceNode& node, const std::string& address, RailTestsDone done) {
  if (impl_->verbs_ == nullptr) return done({});
  impl_->verbs_->test_rails(node, address, std::move(done));
}

}  // namespace obj
