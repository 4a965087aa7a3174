// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/connection.hh -- one connection: where it stands, and what it may send.
//
//   Greeting -- handshake passed --> Up
//      |                             |
//      '-- refused --> Refused       |      Refused: our refusal is on its way
//                         |          |
//                         '----------'--> doomed (for why() to say), then closed by the fabric
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "fabric/message_transport.hh"
#include "fabric/ucx/endpoint.hh"
#include "fabric/ucx/handshake.hh"
#include "fabric/ucx/handshake_wire.hh"
#include "fabric/ucx/liveness.hh"

namespace obj {
class UcxFabric;
}  // namespace obj

namespace obj::ucx {

// A handshake takes about eleven round trips, and ends after this long even if it still advances.
inline constexpr uint32_t kHandshakeMsMax = 10'000;

// Limits of one connection, in ticks of half a heartbeat period.
struct ConnectionLimits {
  uint32_t tick_ms = 0;
  uint32_t heartbeat_misses = 0;
  uint32_t greeting_ticks = 0;      // of silence
  uint32_t greeting_ticks_max = 0;  // in all
  uint32_t refusal_ticks = 0;
  uint32_t rest_after_ticks = 0;  // without work
  uint32_t rest_ticks = 0;        // of silence then
  size_t queue_bytes_max = 0;
};

// Lifetime: `fabric` outlives it.
class Connection {
 public:
  enum class State : uint8_t { kGreeting, kRefused, kUp };

  Connection(PeerId id, const Handshake& handshake, const ConnectionLimits& limits,
             UcxFabric& fabric);

  // Dials; a failure dooms it.
  void dial(Worker& worker, const SocketAddress& address);
  // Takes over an arrived request; a failure dooms it.
  void accept(Worker& worker, ucp_conn_request_h request);

  PeerId id() const { return id_; }
  // Whether both sides can have lanes, once it is up.
  bool has_lanes() const { return (handshake_.common_features() & kFeatureLanes) != 0; }
  bool is_ours() const { return handshake_.is_of_dialler(); }
  bool is_up() const { return state_ == State::kUp; }
  // The upper layer knows of it: it gets an on_peer_down().
  bool is_known() const { return is_ours() || is_up(); }
  // Known once it is up, and from the start if it is ours.
  Service service() const { return handshake_.service(); }
  SourceNode peer() const { return handshake_.peer(); }
  // REQUIRES: is_ours().
  const SocketAddress& dialled_address() const { return dialled_address_; }
  bool is_doomed() const { return why_.has_value(); }
  const Error& why() const { return *why_; }

  Result<void> send(std::span<const std::byte> message);
  // For frames that cannot wait. A peer that is far beyond the limit of the queue is given up.
  // REQUIRES: is up.
  void send_beyond_limit(FrameKind kind, std::span<const std::byte> payload);
  // Of messages that the network has not taken. REQUIRES: not doomed.
  size_t queued_bytes() const;
  // REQUIRES: is up, not doomed.
  void send_bulk(uint32_t number, std::span<const std::byte> data, uint64_t token);
  void receive_bulk(void* rendezvous, std::span<std::byte> destination, uint32_t number);
  void on_frame(const ArrivedFrame& frame);
  // Half a heartbeat period has passed. `beat_ticks`: the peer need not hear of us any oftener.
  void tick(uint32_t beat_ticks);
  // Since its last work, which is anything but heartbeats.
  uint32_t idle_ticks() const { return liveness_.idle_ticks(); }
  // Since it was dialled or accepted. REQUIRES: not up.
  uint32_t greeted_ticks() const { return greeted_ticks_; }
  // Neither end has work on it.
  bool may_give_way();
  // Dooms it, or asks the dialler to hang up. REQUIRES: may_give_way().
  void give_way();
  // The dialler was asked to hang up, and has not answered.
  bool is_leaving() const { return is_leaving_; }
  // The peer's data came, or ours went, beside this connection.
  void note_traffic(bool is_received) {
    liveness_.on_work();
    if (is_received) liveness_.on_heard();
  }
  // No effect on one that is doomed already.
  void doom(const Error& why);

  // Null if it never came to be.
  Endpoint* endpoint() { return endpoint_.get(); }

  // The endpoint calls these from inside UCX's loop or from a send, so they only take note.
  // At most once, and not after Endpoint::close().
  void on_broken(ucs_status_t status);
  // UCX is done with the span of this send_bulk(). Whether it arrived is unknown.
  void on_bulk_sent(uint64_t token);
  // UCX is done with the destination of this receive_bulk().
  void on_bulk_received(uint64_t number, bool is_filled);

 private:
  void greet(FrameKind kind, std::span<const std::byte> payload);
  bool is_greeting_late();
  void go_up();
  Error why_not_up(const Error& otherwise) const;
  void watch_bulks(uint32_t look_ticks);
  void note_unseen_work();
  void beat();
  void on_heartbeat(std::span<const std::byte> payload);
  void send_frame(FrameKind kind, std::span<const std::byte> payload);

  // Fixed after construction.
  PeerId id_;
  ConnectionLimits limits_;
  UcxFabric& fabric_;

  State state_ = State::kGreeting;
  Handshake handshake_;
  SocketAddress dialled_address_{};
  std::unique_ptr<Endpoint> endpoint_;
  std::optional<Error> why_;  // doomed
  Liveness liveness_;
  uint32_t beat_ticks_ = Liveness::kPeriodTicks;  // as of the last tick
  bool is_leaving_ = false;
  uint32_t bulks_arriving_ = 0;
  uint32_t bulks_leaving_ = 0;
  uint32_t bulk_ticks_ = 0;        // since a bulk has ended, or there was none
  std::string host_;               // of the peer
  uint64_t host_bytes_ = 0;        // exchanged with it, at the last look
  size_t largest_bulk_bytes_ = 0;  // since there was none
  uint32_t ticks_left_;            // while greeting or refused
  uint32_t greeted_ticks_ = 0;
  uint32_t send_sequence_ = 0;
  uint32_t receive_sequence_ = 0;
  std::deque<std::vector<std::byte>> waiting_;  // messages, until it is up
  size_t waiting_bytes_ = 0;
};

}  // namespace obj::ucx
