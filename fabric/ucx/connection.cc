// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/connection.hh"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "fabric/ucx/ucx_fabric.hh"

namespace obj::ucx {
namespace {

// Of a bulk we hear only when all of it is here. 2.6 MB/s with the usual heartbeats: a peer that
// stops while it sends a chunk of the usual size is missed 0.4 s later than another.
constexpr size_t kBulkBytesPerTick = 256 << 10;
// UCX tells nothing of a bulk until its end, but the kernel's counts show whether it moves.
// Between two looks, heartbeats and leases make less than these bytes.
constexpr uint64_t kBulkMovedBytesMin = 2048;
// Other processes of the peer's host add to those counts, so they excuse a bulk only for so long.
constexpr uint64_t kBulkMsMax = 120'000;

constexpr Error kGarbage{ErrorCode::kInvalid, 0,
                         "connection: the peer sent what is no frame of this protocol"};
constexpr Error kOutOfOrder{ErrorCode::kInvalid, 0, "connection: frames were lost or reordered"};
constexpr Error kTooEarly{ErrorCode::kInvalid, 0,
                          "connection: the peer sent messages before its handshake had passed"};
constexpr Error kSilent{ErrorCode::kDisconnected, 0,
                        "connection: nothing was heard of the peer for too long; it is frozen, "
                        "overloaded, or cut off"};
constexpr Error kNoAnswer{ErrorCode::kTimeout, 0,
                          "connect: no answer in time; the server is frozen, overloaded or not "
                          "objd, so check its log, the address and the port"};
constexpr Error kOffRoute{
    ErrorCode::kTimeout, 0,
    "connect: no answer in time; the peer is down, or has no route back to this node's `listen`; "
    "add one, or listen on the address that `ip route get` names for the peer"};

// Why a connection broke; `greeting`: before its handshake had passed.
Error error_of_connection(ucs_status_t status, bool greeting) {
  if (!greeting) return {ErrorCode::kDisconnected, 0, "connection: the peer hung up or died"};
  switch (status) {
    case UCS_ERR_REJECTED:
      return {ErrorCode::kLimit, 0,
              "connect: the peer rejects the connection: it is at its limit of open files or "
              "nodes_max, or its net_devices or UCX version do not fit; see its log, and compare "
              "the ucx_settings lines of both logs"};
    default:
      return {ErrorCode::kDisconnected, 0,
              "connect: nobody answers at this address; check that objd runs there, and the port"};
  }
}

}  // namespace

Connection::Connection(PeerId id, const Handshake& handshake, const ConnectionLimits& limits,
                       UcxFabric& fabric)
    : id_(id),
      limits_(limits),
      fabric_(fabric),
      handshake_(handshake),
      liveness_(limits.heartbeat_misses),
      ticks_left_(limits.greeting_ticks) {}

void Connection::dial(Worker& worker, const SocketAddress& address) {
  dialled_address_ = address;
  host_ = address.host();
  auto endpoint = Endpoint::dial(worker, address, *this);
  if (!endpoint) return doom(endpoint.error());
  endpoint_ = std::move(*endpoint);
  const HandshakeFrame hello = handshake_.hello();
  send_frame(hello.kind, hello.payload);
}

void Connection::accept(Worker& worker, ucp_conn_request_h request) {
  host_ = SocketAddress{Listener::dialler_of(request)}.host();
  auto endpoint = Endpoint::accept(worker, request, *this);
  if (!endpoint) return doom(endpoint.error());
  endpoint_ = std::move(*endpoint);
}

size_t Connection::queued_bytes() const { return waiting_bytes_ + endpoint_->queued_bytes(); }

Result<void> Connection::send(std::span<const std::byte> message) {
  if (is_doomed() || state_ == State::kRefused) {
    return std::unexpected(Error{ErrorCode::kDisconnected, 0, "send: the peer is down"});
  }
  if (message.size() >
      limits_.queue_bytes_max - std::min(queued_bytes(), limits_.queue_bytes_max)) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "send: the peer does not keep up"});
  }
  if (state_ == State::kGreeting) {
    waiting_.emplace_back(message.begin(), message.end());
    waiting_bytes_ += message.size();
  } else {
    send_frame(FrameKind::kMessage, message);
  }
  return {};
}

void Connection::send_beyond_limit(FrameKind kind, std::span<const std::byte> payload) {
  if (is_doomed()) return;
  if (queued_bytes() / 3 > limits_.queue_bytes_max) {
    return doom({ErrorCode::kLimit, 0, "send: the peer does not keep up"});
  }
  send_frame(kind, payload);
}

void Connection::send_frame(FrameKind kind, std::span<const std::byte> payload) {
  liveness_.on_sent();
  if (kind != FrameKind::kHeartbeat) liveness_.on_work();
  endpoint_->send({send_sequence_++, kind, {}}, payload);
}

void Connection::send_bulk(uint32_t number, std::span<const std::byte> data, uint64_t token) {
  OBJ_CHECK(is_up() && !is_doomed());
  liveness_.on_work();
  bulks_leaving_++;
  endpoint_->send_bulk({number, FrameKind::kBulk, {}}, data, token);
}

void Connection::receive_bulk(void* rendezvous, std::span<std::byte> destination, uint32_t number) {
  bulks_arriving_++;
  largest_bulk_bytes_ = std::max(largest_bulk_bytes_, destination.size());
  endpoint_->receive_bulk(rendezvous, destination, number);
}

void Connection::on_frame(const ArrivedFrame& frame) {
  if (is_doomed() || state_ == State::kRefused) return;
  const auto header = decode_frame_header(frame.header);
  if (!header) return doom(kGarbage);
  liveness_.on_heard();
  if (header->kind != FrameKind::kHeartbeat) liveness_.on_work();
  const bool is_bulk = header->kind == FrameKind::kBulk;
  if (is_bulk != (frame.rendezvous != nullptr)) return doom(kGarbage);
  if (!is_bulk && header->sequence != receive_sequence_++) return doom(kOutOfOrder);

  switch (header->kind) {
    case FrameKind::kMessage:
      if (!is_up()) return doom(kTooEarly);
      if (frame.payload.size() > MessageTransport::kMessageBytesMax) return doom(kGarbage);
      return fabric_.on_message(*this, frame.payload);
    case FrameKind::kBulk:
      if (!is_up()) return doom(kTooEarly);
      return fabric_.on_bulk(*this, header->sequence, frame);
    case FrameKind::kLane:
      if (!is_up() || !has_lanes()) return doom(kGarbage);
      return fabric_.on_lane_frame(*this, frame.payload);
    case FrameKind::kHeartbeat:
      if (!is_up()) return doom(kTooEarly);
      return on_heartbeat(frame.payload);
    case FrameKind::kHello:
    case FrameKind::kWelcome:
    case FrameKind::kRefusal: return is_up() ? doom(kGarbage) : greet(header->kind, frame.payload);
  }
}

void Connection::greet(FrameKind kind, std::span<const std::byte> payload) {
  const HandshakeStep step = handshake_.on_frame(kind, payload);
  if (step.reply) send_frame(step.reply->kind, step.reply->payload);
  switch (step.outcome) {
    case HandshakeStep::Outcome::kWaits: ticks_left_ = limits_.greeting_ticks; return;
    case HandshakeStep::Outcome::kPassed: return go_up();
    case HandshakeStep::Outcome::kRefused:
      if (is_ours() || !step.reply) return doom(step.why);
      // The dialler must hear why, so the connection stays until it hangs up, or for a moment.
      fabric_.on_refused(*this, step.why);
      state_ = State::kRefused;
      ticks_left_ = limits_.refusal_ticks;
  }
}

void Connection::go_up() {
  state_ = State::kUp;
  if (service() != Service::kDirectory)
    liveness_.allow_rest(limits_.rest_after_ticks, limits_.rest_ticks);
  beat();  // the peer's period may be shorter
  for (const auto& message : waiting_) send_frame(FrameKind::kMessage, message);
  waiting_.clear();
  waiting_bytes_ = 0;
  fabric_.on_up(*this);
}

void Connection::beat() {
  const Liveness::Beat said = liveness_.beat(beat_ticks_);
  const HeartbeatFrame frame{said.ticks * limits_.tick_ms, said.rests, said.is_long, is_leaving_,
                             0};
  send_frame(FrameKind::kHeartbeat, std::as_bytes(std::span(&frame, 1)));
}

void Connection::on_heartbeat(std::span<const std::byte> payload) {
  HeartbeatFrame frame{};
  if (!load_frame(payload, frame)) return doom(kGarbage);
  const bool is_cut = frame.silent_ms_max % limits_.tick_ms != 0;
  const uint32_t ticks = frame.silent_ms_max / limits_.tick_ms + (is_cut ? 1 : 0);
  is_leaving_ = false;
  if (frame.asks_to_leave != 0 && is_ours()) return fabric_.on_asked_to_leave(*this);
  if (liveness_.on_peer_beat({ticks, frame.rests != 0, frame.is_long != 0})) beat();
}

void Connection::note_unseen_work() {
  MessageHandler* const service = fabric_.handler(*this);
  if (bulks_arriving_ + bulks_leaving_ > 0 || (service != nullptr && service->has_work(id_)))
    liveness_.on_work();
}

bool Connection::may_give_way() {
  if (!is_up() || is_doomed() || service() == Service::kDirectory) return false;
  note_unseen_work();
  return liveness_.is_silent();
}

// Only the dialler begins work, so nothing is lost if it is the one that hangs up. The request
// counts as work: a dialler that is dead loses the connection after the short deadline.
void Connection::give_way() {
  if (is_ours()) return doom(kGaveWay);
  is_leaving_ = true;
  liveness_.on_work();
  beat();
}

// UCX makes two connections before the first frame, and only the gate sees them advance.
bool Connection::is_greeting_late() {
  if (greeted_ticks_++ == limits_.greeting_ticks_max) return true;
  if (ticks_left_-- > 0) return false;
  const Gate& gate = fabric_.gate();
  if (state_ == State::kRefused || (is_ours() && !gate.has_heard_from(dialled_address_)))
    return true;
  const uint64_t silent_ticks = gate.ms_since_opening(host_) / limits_.tick_ms;
  if (silent_ticks >= limits_.greeting_ticks) return true;
  ticks_left_ = limits_.greeting_ticks - static_cast<uint32_t>(silent_ticks) - 1;
  return false;
}

void Connection::tick(uint32_t beat_ticks) {
  if (is_doomed()) return;
  if (!is_up()) {
    if (is_greeting_late()) doom(why_not_up(kNoAnswer));
    return;
  }
  // A node renews its lease four times a second. Under a longer promise, those messages suffice.
  if (is_ours() && service() == Service::kDirectory) beat_ticks *= 2;
  beat_ticks_ = beat_ticks;
  watch_bulks(beat_ticks);
  if (service() != Service::kDirectory) note_unseen_work();
  const auto patience_ticks = static_cast<uint32_t>(largest_bulk_bytes_ / kBulkBytesPerTick);
  switch (liveness_.tick(beat_ticks, patience_ticks)) {
    case Liveness::Verdict::kFine: return;
    case Liveness::Verdict::kDead: return doom(kSilent);
    case Liveness::Verdict::kBeat:
      // Behind what is queued already it would tell the peer nothing more.
      if (endpoint_->queued_bytes() == 0) beat();
  }
}

// A look reads all of UCX's sockets, so it is rarer among many peers, as heartbeats are.
void Connection::watch_bulks(uint32_t look_ticks) {
  bulk_ticks_ = bulks_arriving_ + bulks_leaving_ > 0 ? bulk_ticks_ + 1 : 0;
  if (bulk_ticks_ == 0 || bulk_ticks_ % look_ticks != 0) return;
  if (uint64_t{bulk_ticks_} * limits_.tick_ms > kBulkMsMax) return;
  const uint64_t bytes_before = std::exchange(host_bytes_, fabric_.bytes_exchanged_with(host_));
  if (bulk_ticks_ == look_ticks || host_bytes_ < bytes_before + kBulkMovedBytesMin) return;
  liveness_.on_heard();
  fabric_.bulk_handler_->on_bulk_advanced(id_);
}

void Connection::doom(const Error& why) {
  if (is_doomed()) return;
  why_ = why;
  fabric_.on_doomed(*this);
}

void Connection::on_broken(ucs_status_t status) {
  const Error why = error_of_connection(status, !is_up());
  doom(is_up() ? why : why_not_up(why));
}

Error Connection::why_not_up(const Error& otherwise) const {
  const Gate& gate = fabric_.gate();
  if (!is_ours()) return otherwise;
  if (const auto known = gate.why_dial_failed(dialled_address_)) return *known;
  if (otherwise.code != ErrorCode::kTimeout || gate.has_heard_from(dialled_address_))
    return otherwise;
  const auto routed = route_source(dialled_address_);
  if (!routed || gate.has_data_port_at(*routed)) return otherwise;
  log::remind(log::Level::kWarn, "dial_off_route",
              {{"to", host_},
               {"listen", fabric_.listen_address()},
               {"route_from", routed->host()},
               {"error", kOffRoute}});
  return kOffRoute;
}

void Connection::on_bulk_sent(uint64_t token) {
  liveness_.on_work();
  bulk_ticks_ = 0;
  bulks_leaving_--;
  fabric_.on_bulk_sent(*this, token);
}

void Connection::on_bulk_received(uint64_t number, bool is_filled) {
  if (is_filled) liveness_.on_heard();
  liveness_.on_work();
  bulk_ticks_ = 0;
  if (--bulks_arriving_ == 0) largest_bulk_bytes_ = 0;
  fabric_.on_bulk_received(*this, static_cast<uint32_t>(number), is_filled);
}

}  // namespace obj::ucx
