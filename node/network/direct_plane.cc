// SPDX-License-Identifier: Apache-2.0
#include "node/network/direct_plane.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/descriptor_limit.hh"
#include "fabric/direct/rate_probe.hh"
#include "fabric/listening_port.hh"
#include "fabric/verbs/client_queues.hh"

namespace obj {
namespace {

using direct::Role;

// A connection that splices has three descriptors.
uint32_t served_connections_max() {
  return static_cast<uint32_t>(
      std::min<uint64_t>(direct::ServerOptions().connections_max, descriptors_max() / 8));
}

direct::ServedMemory served_memory(const DataPlaneParts& parts) {
  return {.table = TableView::over(parts.table.segment()).value(),
          .marks = parts.table.marks(),
          .arena = parts.arena,
          .lease = std::bind_front(&ReadSource::lease, &parts.source),
          .is_kept = std::bind_front(&ReadSource::is_kept, &parts.source)};
}

}  // namespace

DirectPlane::DirectPlane(const ClusterConfig& config, const DataPlaneParts& parts, UcxReads& ucx)
    : mode_(config.direct_reads),
      fabric_(parts.fabric),
      ucx_(ucx),
      server_(served_memory(parts), {.threads_max = std::max(parts.workers.count(), 1U),
                                     .poll_ns = parts.poll_ns,
                                     .connections_max = served_connections_max()}),
      connector_(parts.reactor, parts.timers, {config.node_id, parts.table.header().incarnation},
                 config.secret, &parts.fabric.gate()),
      transport_({.connector = connector_,
                  .reactor = parts.reactor,
                  .timers = parts.timers,
                  .workers = parts.workers,
                  .completions = parts.completions,
                  .pass_on = [this, &router = parts.router](
                                 const ReadOrder& order) { router.pass_on(transport_, order); },
                  .on_traffic =
                      [this](SourceNode holder) {
                        const auto peer = peers_.find(holder);
                        if (peer != peers_.end()) fabric_.note_traffic(peer->second, true);
                      }}),
      timer_(parts.timers, [this](uint64_t now_ns) { run_waiting(now_ns); }),
      probes_(parts.workers.open(JobKind::kBlocking, 4)) {}

void DirectPlane::listen(verbs::ClientQueues* queues) {
  queues_ = queues;
  const auto admits = [this, queues](Role role) {
    if (role == Role::kVerbsClient) return queues != nullptr && mode_ == DirectReadsMode::kAll;
    return role == Role::kDaemon || (role == Role::kClient && mode_ != DirectReadsMode::kOff);
  };
  const auto on_accepted = [this, queues](UniqueFd socket, Role role) {
    if (role != Role::kVerbsClient) return server_.add(std::move(socket), role);
    queues->add(std::move(socket), served_connections_max());
  };
  const auto open = [&]() -> Result<uint16_t> {
    OBJ_TRY(const auto address, ucx::parse_socket_address(fabric_.listen_address()));
    OBJ_TRY(ListeningPort opened, listen_within(fabric_.port_rules(), address));
    const auto watched = connector_.listen(std::move(opened.socket), {admits, on_accepted});
    if (!watched) return std::unexpected(watched.error());
    return opened.port;
  };
  const Result<uint16_t> port = open();
  if (!port) log::warn("streams_off", {{"why", port.error()}});
  DirectPorts ports{.own = port.value_or(0),
                    .on_port = std::bind_front(&DirectPlane::on_port, this),
                    .on_peer_down = std::bind_front(&DirectPlane::on_peer_down, this),
                    .awaits = std::bind_front(&direct::Transport::awaits, &transport_)};
  ports.measure = std::bind_front(&DirectPlane::measure, this);
  ucx_.set_direct_ports(std::move(ports));
}

ReadRoute DirectPlane::route() {
  return ReadRoute{.transport = &transport_,
                   .reaches = [this](SourceNode node) { return transport_.reaches(node); },
                   .bytes_min = ucx::kInlineReadBytesMax + 1};
}

size_t DirectPlane::served_connections() const {
  return server_.connections() + (queues_ != nullptr ? queues_->size() : 0);
}

void DirectPlane::collect_pins(std::vector<HeldPin>& pins) {
  words_.clear();
  server_.collect_pins(words_);
  for (const uint64_t word : words_) pins.push_back({word, kDaemonSession});
}

// ---- the ports of other nodes -------------------------------------------------------------------

void DirectPlane::on_port(SourceNode holder, PeerId peer, const ucx::SocketAddress& address) {
  ports_[holder.node] = {holder.incarnation, address};
  if (!waiting_.empty()) timer_.wake();
  if (peer == 0) return;
  peers_[holder] = peer;
  transport_.add_holder(holder, address);
}

// The heartbeats of that connection are all that tells of a frozen holder.
void DirectPlane::on_peer_down(PeerId peer) {
  const auto found = std::ranges::find(peers_, peer, &decltype(peers_)::value_type::second);
  if (found != peers_.end()) transport_.remove_holder(peers_.extract(found).key());
}

void DirectPlane::dial(SourceNode holder, const std::string& address, Role role,
                       direct::Connector::Dialled done) {
  const bool is_asked = std::ranges::count(waiting_, holder, &WaitingDial::holder) > 0;
  if (!is_asked && ports_[holder.node].incarnation != holder.incarnation) {
    ucx_.find_direct_port(address);
  }
  waiting_.push_back(
      {holder, role, monotonic_ns() + direct::Connector::kHandshakeNs, std::move(done)});
  timer_.wake();
}

void DirectPlane::run_waiting(uint64_t now_ns) {
  for (WaitingDial& dial : std::exchange(waiting_, {})) {
    const Port& port = ports_[dial.holder.node];
    if (port.incarnation == dial.holder.incarnation) {
      connector_.dial(dial.holder, port.address, dial.role, std::move(dial.done));
    } else if (now_ns >= dial.until_ns) {
      dial.done(std::unexpected(Error{ErrorCode::kTimeout, 0, "the holder has named no port"}));
    } else {
      timer_.fire_by(dial.until_ns);
      waiting_.push_back(std::move(dial));
    }
  }
}

void DirectPlane::measure(SourceNode holder, const ucx::SocketAddress& address,
                          std::function<void(const Result<uint64_t>&)> done) {
  auto on_dialled = [this, done = std::move(done)](Result<UniqueFd> socket) {
    if (!socket) return done(std::unexpected(socket.error()));
    const auto rate = std::make_shared<Result<uint64_t>>();
    probes_->post([rate, own = std::move(*socket)] { *rate = direct::measure_rate(own); },
                  [rate, done] { done(*rate); });
  };
  connector_.dial(holder, address, Role::kDaemon, std::move(on_dialled));
}

}  // namespace obj
