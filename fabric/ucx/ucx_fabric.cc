// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/ucx_fabric.hh"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/descriptor_limit.hh"
#include "fabric/ucx/handshake.hh"

namespace obj {
namespace {

constexpr uint32_t kRefusalMs = 1000;              // a refused dialler has this long to hear it
constexpr uint64_t kDestroyNsMax = 2'000'000'000;  // until UCX has let go of everything
constexpr uint64_t kLonelyTickNs = 1'000'000'000;  // without a peer
constexpr size_t kTicksATurn = 256;                // each may send a heartbeat, for 3 us
constexpr size_t kPeersAPeriod = 1000;             // with more, each hears of us less often
// Polls for the answer to a message, about 200 us of them.
constexpr uint32_t kEagerPollsMax = 128;

constexpr Error kUnusedAddress{ErrorCode::kInvalid, 0,
                               "UCX, which does not use this address; listen on one that `ip "
                               "address` shows on a running interface, outside of 169.254.0.0/16"};
constexpr Error kBypassed{
    ErrorCode::kVersion, 0,
    "UCX, whose sockets bypass objd's check of the secret; use the shared libraries of a UCX from "
    "1.13 to 1.22"};

ucx::ConnectionLimits limits_of(const UcxFabricOptions& options) {
  const uint32_t tick_ms = std::max(options.heartbeat_period_ms / 2, 1u);
  return {.tick_ms = tick_ms,
          .heartbeat_misses = options.heartbeat_misses,
          .greeting_ticks = options.connect_timeout_ms / tick_ms + 1,
          .greeting_ticks_max =
              std::max(options.connect_timeout_ms, ucx::kHandshakeMsMax) / tick_ms + 1,
          .refusal_ticks = kRefusalMs / tick_ms + 1,
          .rest_after_ticks = options.rest_after_ms / tick_ms,
          .rest_ticks = std::max(options.rest_ms / tick_ms, 1U),
          .queue_bytes_max = options.queue_bytes_max};
}

uint32_t peers_that_fit(uint32_t wanted) {
  constexpr uint64_t kDescriptorsEach = 2 * 2;
  const uint64_t fitting = descriptors_max() / kDescriptorsEach;
  return static_cast<uint32_t>(std::min<uint64_t>(wanted, fitting));
}

}  // namespace

UcxFabric::UcxFabric(const UcxFabricOptions& options)
    : options_(options),
      limits_(limits_of(options)),
      tick_ns_(limits_.tick_ms * uint64_t{1'000'000}),
      transports_{ServiceTransport(*this, Service::kDirectory),
                  ServiceTransport(*this, Service::kNode), ServiceTransport(*this, Service::kReads),
                  ServiceTransport(*this, Service::kVerbs),
                  ServiceTransport(*this, Service::kSameHost)},
      names_(options.workers) {
  if (options.timers == nullptr) return;
  timer_.emplace(*options.timers, [this](uint64_t now_ns) {
    step(now_ns);
    timer_->fire_by(next_step_ns());
  });
  timer_->wake();
}

Result<std::unique_ptr<UcxFabric>> UcxFabric::create(const UcxFabricOptions& options) {
  OBJ_CHECK(options.heartbeat_period_ms > 0 && options.heartbeat_misses > 0);
  std::unique_ptr<UcxFabric> fabric(new UcxFabric(options));
  if (const auto started = fabric->start(); !started) return std::unexpected(started.error());
  return fabric;
}

Result<void> UcxFabric::start() {
  std::optional<ucx::SocketAddress> where;
  if (!options_.listen.empty()) {
    OBJ_TRY(where, ucx::parse_socket_address(options_.listen));
    if (where->is_ipv6() && !where->is_global()) {
      return std::unexpected(Error{ErrorCode::kInvalid, 0,
                                   "UCX, which needs a global IPv6 address of one interface; for "
                                   "this machine alone use 127.0.0.1"});
    }
  }
  const OwnRoutes routes =
      where ? OwnRoutes(*where, options_.directories, options_.ports) : OwnRoutes();
  const ucx::SettingsPlan plan =
      ucx::prepare_settings(options_.net_devices, where, routes.further_interfaces());
  options_.peers_max = peers_that_fit(options_.peers_max);
  gate_ = std::make_unique<ucx::Gate>(ucx::Gate::Terms{options_.secret, options_.ports, routes,
                                                       options_.connect_timeout_ms / 3 * 2});
  if (!gate_->works()) return std::unexpected(kBypassed);
  const auto sink = [this](const ucx::ArrivedFrame& frame) { on_frame(frame); };
  OBJ_TRY(worker_, ucx::Worker::create(plan, sink, options_.ports));
  if (!where) return {};
  gate_->expect_listener();
  OBJ_TRY(listener_, ucx::Listener::create(*worker_, options_.listen, options_.ports));
  return check_gate(*where);
}

Result<void> UcxFabric::check_gate(const ucx::SocketAddress& listen) {
  if (listen.host() != "0.0.0.0" && !gate_->has_data_port_at(listen)) {
    return std::unexpected(kUnusedAddress);
  }
  gate_->check([this] {
    const std::vector<UniqueFd> retired = gate_->take_retired();
    gate_->step();
    worker_->progress();
  });
  if (!gate_->works()) return std::unexpected(kBypassed);
  return {};
}

UcxFabric::~UcxFabric() {
  handlers_.fill(nullptr);
  bulk_handler_ = nullptr;
  on_lane_frame_ = nullptr;
  if (worker_ != nullptr) {
    close_all();
    shut_gate();
  }
  listener_.reset();
  worker_.reset();
}

void UcxFabric::close_all() {
  gate_->select();
  accept_requests();
  while (!connections_.empty()) close(std::move(connections_.begin()->second));
  const uint64_t until_ns = monotonic_ns() + kDestroyNsMax;
  while (!closing_.empty() && monotonic_ns() < until_ns) {
    worker_->progress();
    drop_drained();
  }
  if (!closing_.empty()) log::warn("ucx_close_incomplete", {{"connections", closing_.size()}});
}

// UCX would hand a late request to the freed listener, and take a connection apart twice that hangs
// up while the worker is destroyed.
void UcxFabric::shut_gate() {
  const uint64_t until_ns = monotonic_ns() + kDestroyNsMax;
  while (!gate_->shut() && monotonic_ns() < until_ns) {
    worker_->progress();
    std::this_thread::yield();
    if (listener_ == nullptr) continue;
    for (ucp_conn_request_h request : listener_->take_requests()) listener_->reject(request);
  }
}

void UcxFabric::attach(Service service, MessageHandler& handler) {
  MessageHandler*& place = handlers_[static_cast<size_t>(service)];
  OBJ_CHECK(place == nullptr);
  place = &handler;
}

MessageTransport& UcxFabric::transport(Service service) {
  return transports_[static_cast<size_t>(service)];
}

const std::string& UcxFabric::listen_address() const {
  static const std::string none;
  return listener_ != nullptr ? listener_->address() : none;
}

const ucx::SocketAddress& UcxFabric::dialled_address(PeerId peer) const {
  return connections_.at(peer)->dialled_address();
}

std::optional<SourceNode> UcxFabric::identity(PeerId peer) const {
  const ucx::Connection* const connection = find(peer);
  if (connection == nullptr || !connection->is_up()) return {};
  return connection->peer();
}

bool UcxFabric::has_lanes(PeerId peer) const {
  const ucx::Connection* const connection = find(peer);
  return connection != nullptr && connection->is_up() && connection->has_lanes();
}

ucx::Connection* UcxFabric::find(PeerId peer) const {
  const auto found = connections_.find(peer);
  return found != connections_.end() ? found->second.get() : nullptr;
}

ucx::Connection& UcxFabric::add_connection(const ucx::Handshake& handshake) {
  if (!has_connections()) {
    next_tick_ns_ = 0;
    if (timer_) timer_->wake();
  }
  const PeerId id = ++last_peer_;
  auto& connection = connections_[id] =
      std::make_unique<ucx::Connection>(id, handshake, limits_, *this);
  needs_room_ = excess() > 0;
  return *connection;
}

// The connections that have been idle longest give way.
void UcxFabric::make_room() {
  size_t wanted = excess();
  std::vector<std::pair<uint32_t, PeerId>> idle;
  for (const auto& [id, connection] : connections_) {
    if (connection->is_leaving() && wanted > 0) wanted--;
    if (connection->may_give_way()) idle.emplace_back(connection->idle_ticks(), id);
  }
  std::ranges::sort(idle, std::greater());
  for (const auto& [ticks, id] : std::span(idle).first(std::min(wanted, idle.size()))) leave(id);
}

// The service hears of the end before it can begin new work.
void UcxFabric::leave(PeerId peer) {
  ucx::Connection* const connection = find(peer);
  if (connection == nullptr || !connection->may_give_way()) return;
  connection->give_way();
  close_doomed();
}

Result<PeerId> UcxFabric::dial(Service service, const std::string& address) {
  OBJ_CHECK(handlers_[static_cast<size_t>(service)] != nullptr);
  // A node has one connection to the directory and finds nothing new without it. UCX has room for
  // it beyond peers_max.
  const bool is_limited = service != Service::kDirectory;
  if (is_limited && connections_.size() >= options_.peers_max) {
    return std::unexpected(Error{
        ErrorCode::kLimit, 0,
        "dial: this node has as many connections as its limit of open files allows, or 10,000"});
  }
  OBJ_TRY(const ucx::SocketAddress where, names_.find(address));
  if (listener_ != nullptr && where.is_ipv6() != listener_->is_ipv6()) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0,
                                 "dial: an IPv4 address here and an IPv6 one there; all nodes and "
                                 "the directory must have one kind"});
  }
  ucx::Connection& connection =
      add_connection(ucx::Handshake::of_dialler(options_.self, features_, service));
  if (service == Service::kDirectory) dials_[connection.id()] = address;
  gate_->select();
  connection.dial(*worker_, where);
  if (connection.endpoint() != nullptr) {
    by_endpoint_[connection.endpoint()->get()] = &connection;
  }
  return connection.id();
}

Result<void> UcxFabric::send(PeerId peer, std::span<const std::byte> message) {
  if (message.size() > MessageTransport::kMessageBytesMax) {
    return std::unexpected(Error{ErrorCode::kTooLarge, 0, "send: more than kMessageBytesMax"});
  }
  ucx::Connection* const connection = find(peer);
  if (connection == nullptr) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "send: the peer is down"});
  }
  expect_answer(peer);
  sent_messages_[static_cast<size_t>(connection->service())]++;
  return connection->send(message);
}

void UcxFabric::offer_lanes(OnLaneFrame on_frame) {
  on_lane_frame_ = std::move(on_frame);
  features_ |= ucx::kFeatureLanes;
}

void UcxFabric::send_for_lane(PeerId peer, ucx::FrameKind kind,
                              std::span<const std::byte> payload) {
  ucx::Connection* const connection = find(peer);
  if (connection == nullptr) return;
  if (kind == ucx::FrameKind::kMessage)
    sent_messages_[static_cast<size_t>(connection->service())]++;
  if (polls_after_sends_) worker_->wake();
  connection->send_beyond_limit(kind, payload);
}

void UcxFabric::expect_answer(PeerId from) {
  if (!polls_after_sends_) return;
  worker_->wake();
  awaited_ = from;
  eager_polls_ = kEagerPollsMax;
}

void UcxFabric::ServiceTransport::hang_up(PeerId peer) {
  fabric_.break_off(peer, {ErrorCode::kCancelled, 0, "hang_up"});
}

void UcxFabric::break_off(PeerId peer, const Error& why) {
  if (ucx::Connection* const connection = find(peer)) connection->doom(why);
}

void UcxFabric::note_traffic(PeerId peer, bool is_received) {
  if (ucx::Connection* const connection = find(peer)) connection->note_traffic(is_received);
}

bool UcxFabric::has_room(PeerId peer) const {
  const ucx::Connection* const connection = find(peer);
  return connection != nullptr && !connection->is_doomed() &&
         connection->queued_bytes() <= options_.queue_bytes_max / 2;
}

Result<void> UcxFabric::send_bulk(PeerId peer, uint32_t number, std::span<const std::byte> data,
                                  uint64_t token) {
  ucx::Connection* const connection = find(peer);
  if (connection == nullptr || connection->is_doomed() || !connection->is_up()) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "send: the peer is down"});
  }
  expect_answer(peer);
  connection->send_bulk(number, data, token);
  return {};
}

// ---- from inside UCX's loop --------------------------------------------------------------------

void UcxFabric::on_frame(const ucx::ArrivedFrame& frame) {
  frames_++;
  const auto found = by_endpoint_.find(frame.from);
  if (found != by_endpoint_.end()) return found->second->on_frame(frame);
  // Late, from a connection that is closing; or from something that knows UCX but not us.
  if (frame.from == nullptr) {
    log::remind(log::Level::kWarn, "frame_without_sender", {{"bytes", frame.payload_bytes}});
  }
}

void UcxFabric::on_up(ucx::Connection& connection) {
  if (MessageHandler* const known = handler(connection)) {
    known->on_peer_up(connection.id(), connection.is_ours());
  }
}

// Who is refused dials again every few seconds, until somebody mends it.
void UcxFabric::on_refused(ucx::Connection& connection, const Error& why) {
  log::remind(log::Level::kWarn, "peer_refused", {{"peer", connection.id()}, {"error", why}},
              why.where);
}

void UcxFabric::on_doomed(ucx::Connection& connection) { doomed_.push_back(connection.id()); }

void UcxFabric::on_message(ucx::Connection& connection, std::span<const std::byte> message) {
  if (connection.id() == awaited_) eager_polls_ = 0;
  if (MessageHandler* const known = handler(connection)) {
    known->on_message(connection.id(), message);
  }
}

void UcxFabric::on_lane_frame(ucx::Connection& connection, std::span<const std::byte> frame) {
  if (on_lane_frame_) on_lane_frame_(connection.id(), frame);
}

void UcxFabric::on_bulk(ucx::Connection& connection, uint32_t number,
                        const ucx::ArrivedFrame& frame) {
  std::span<std::byte> destination;
  if (bulk_handler_ != nullptr && connection.service() == Service::kReads) {
    destination = bulk_handler_->on_bulk_offered(connection.id(), number, frame.payload_bytes);
  }
  if (destination.empty() || destination.size() != frame.payload_bytes) {
    return connection.doom({ErrorCode::kInvalid, 0, "reads: the peer sent what was not asked for"});
  }
  expect_answer(connection.id());
  connection.receive_bulk(frame.rendezvous, destination, number);
}

void UcxFabric::on_bulk_sent(ucx::Connection& connection, uint64_t token) {
  bulk_events_.push_back({connection.id(), token, true, false});
}

void UcxFabric::on_bulk_received(ucx::Connection& connection, uint32_t number, bool is_filled) {
  bulk_events_.push_back({connection.id(), number, false, is_filled});
}

// ---- outside of it -----------------------------------------------------------------------------

uint32_t UcxFabric::progress(uint32_t events_max) {
  if (worker_->is_idle() && !has_notes()) return 0;
  return poll(events_max);
}

[[gnu::noinline]] uint32_t UcxFabric::poll(uint32_t events_max) {
  uint32_t events = 0;
  // What comes after a silence mostly comes alone. It is answered before the look for more, which
  // is a system call.
  const uint32_t most = was_silent_ ? 1 : events_max;
  frames_ = 0;
  gate_->select();
  while (events < most && worker_->progress()) events++;
  retired_.clear();
  had_lone_frame_ = events == 1 && frames_ == 1;
  was_silent_ = events == 0;
  if (has_notes()) {
    events += accept_requests();
    events += deliver_bulk_events();
    events += close_doomed();
    for (const PeerId peer : std::exchange(asked_to_leave_, {})) leave(peer);
    if (std::exchange(needs_room_, false)) make_room();
    worker_->wake();
  }
  if (!closing_.empty()) drop_drained();
  if (events > 0) return events;
  if (eager_polls_ > 0) {
    eager_polls_--;
  } else if (hears_of_fd_) {
    worker_->arm();
  }
  return 0;
}

// Over TCP, whatever is left of a send that UCX took at once makes the descriptor readable.
bool UcxFabric::rely_on_fd(bool is_polling) {
  hears_of_fd_ = true;
  polls_after_sends_ = is_polling;
  return true;
}

// A worker that is armed before it is drained must be armed again. After a lone frame over TCP, the
// descriptor tells whether more has come, which saves a poll for each answer.
bool UcxFabric::arm() {
  if (std::exchange(had_lone_frame_, false)) {
    worker_->assume_drained();
    was_silent_ = true;
  }
  if (!worker_->is_drained() && poll(1) > 0) return false;
  return !has_notes() && worker_->arm();
}

uint32_t UcxFabric::accept_requests() {
  if (listener_ == nullptr) return 0;
  const auto requests = listener_->take_requests();
  for (ucp_conn_request_h request : requests) {
    if (connections_.size() + closing_.size() >= options_.peers_max) {
      log::remind(
          log::Level::kWarn, "peer_rejected",
          {{"peers_max", options_.peers_max},
           {"open_files", descriptors_max()},
           {"mend",
            "raise the limit of open files to four for each peer, or a directory's nodes_max"}});
      listener_->reject(request);
      continue;
    }
    ucx::Handshake::Services offered;
    for (size_t service = 0; service < kServices; service++)
      offered[service] = handlers_[service] != nullptr;
    ucx::Connection& connection =
        add_connection(ucx::Handshake::of_listener(options_.self, features_, offered));
    connection.accept(*worker_, request);
    if (connection.endpoint() != nullptr) {
      by_endpoint_[connection.endpoint()->get()] = &connection;
    }
  }
  return static_cast<uint32_t>(requests.size());
}

uint32_t UcxFabric::close_doomed() {
  // Handlers may doom others meanwhile: those have their turn in the next round.
  const std::vector<PeerId> doomed = std::exchange(doomed_, {});
  for (const PeerId peer : doomed) {
    const auto found = connections_.find(peer);
    OBJ_CHECK(found != connections_.end());
    const bool is_known = found->second->is_known();
    const Error why = found->second->why();
    MessageHandler* const known = handler(*found->second);
    close(std::move(found->second));
    if (is_known && known != nullptr) known->on_peer_down(peer, why);
  }
  return static_cast<uint32_t>(doomed.size());
}

void UcxFabric::close(std::unique_ptr<ucx::Connection> connection) {
  connections_.erase(connection->id());
  if (connection->endpoint() == nullptr) return;
  by_endpoint_.erase(connection->endpoint()->get());
  connection->endpoint()->close();
  closing_.push_back(std::move(connection));
}

void UcxFabric::drop_drained() {
  std::erase_if(closing_, [](const auto& connection) { return connection->endpoint()->drained(); });
}

uint32_t UcxFabric::deliver_bulk_events() {
  if (bulk_handler_ == nullptr) bulk_events_.clear();
  const std::vector<BulkEvent> events = std::exchange(bulk_events_, {});
  for (const BulkEvent& event : events) {
    if (event.is_send) {
      bulk_handler_->on_bulk_sent(event.peer, event.token);
    } else {
      bulk_handler_->on_bulk_received(event.peer, static_cast<uint32_t>(event.token),
                                      event.is_filled);
    }
  }
  return static_cast<uint32_t>(events.size());
}

[[gnu::noinline]] void UcxFabric::tick(uint64_t now_ns) {
  worker_->wake();  // for the timers that UCX runs when it is polled
  if (ticking_.empty()) {
    if (retired_.empty()) retired_ = gate_->take_retired();
    const bool has_handshakes = gate_->step() || !retired_.empty();
    const bool is_busy = names_.refresh(now_ns) || has_handshakes || has_connections();
    next_tick_ns_ = now_ns + (is_busy ? tick_ns_ : kLonelyTickNs);
    for (const auto& [id, connection] : connections_) ticking_.push_back(id);
    follow_names();
    needs_room_ = excess() > 0;
    bytes_by_host_.reset();
  }
  const size_t periods = 1 + connections_.size() / kPeersAPeriod;
  const auto beat_ticks = static_cast<uint32_t>(periods * ucx::Liveness::kPeriodTicks);
  for (size_t i = 0; i < kTicksATurn && !ticking_.empty(); i++) {
    if (ucx::Connection* const connection = find(ticking_.back())) connection->tick(beat_ticks);
    ticking_.pop_back();
  }
}

// A name may have several addresses in turn, so a dial that gets an answer goes on.
void UcxFabric::follow_names() {
  std::erase_if(dials_, [this](const auto& dial) {
    ucx::Connection* const connection = find(dial.first);
    if (connection == nullptr || connection->is_up()) return true;
    const ucx::SocketAddress& dialled = connection->dialled_address();
    if (connection->greeted_ticks() > 1 && names_.has_moved(dial.second, dialled) &&
        !gate_->has_heard_from(dialled)) {
      connection->doom({ErrorCode::kStale, 0, "connect: the name has got another address"});
    }
    return false;
  });
}

uint64_t UcxFabric::bytes_exchanged_with(const std::string& host) {
  if (!bytes_by_host_) bytes_by_host_ = gate_->bytes_by_host();
  return (*bytes_by_host_)[host];
}

}  // namespace obj
