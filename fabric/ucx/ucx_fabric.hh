// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/ucx_fabric.hh -- messages between processes over UCX, for several services at once.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/loop/event_source.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"
#include "base/secrets.hh"
#include "fabric/message_transport.hh"
#include "fabric/port_rules.hh"
#include "fabric/pull/source.hh"
#include "fabric/ucx/bulk.hh"
#include "fabric/ucx/connection.hh"
#include "fabric/ucx/gate/gate.hh"
#include "fabric/ucx/listener.hh"
#include "fabric/ucx/socket_address.hh"
#include "fabric/ucx/handshake_wire.hh"
#include "fabric/ucx/settings.hh"
#include "fabric/ucx/worker.hh"

namespace obj {

struct UcxFabricOptions {
  std::string listen{};  // "HOST:PORT", port 0: any; empty: dials only
  Secrets secret{};
  SourceNode self{};
  uint32_t heartbeat_period_ms = 200;
  uint32_t heartbeat_misses = 4;  // periods of silence until a peer is down
  uint32_t rest_after_ms = 5000;  // without work on a connection
  uint32_t rest_ms = 30'000;      // the heartbeat period while both ends rest
  uint32_t connect_timeout_ms = 3000;
  size_t queue_bytes_max = 16 << 20;  // per peer, not yet taken by the network
  // Less if descriptors would not do: UCX takes two a connection, and may have half of what the
  // process may open. Dials to the directory are let through beyond it.
  uint32_t peers_max = 10'000;
  std::string net_devices{};  // with commas; empty: by address and route
  PortRules ports{};
  std::vector<std::string> directories{};  // UCX gets the interfaces that lead there
  // These two outlive the fabric.
  TimerQueue* timers = nullptr;  // null: the caller calls step()
  Workers* workers = nullptr;    // for host names; null: a pool of its own
};

// Peers are told apart by service: each service's handler hears of its own connections only.
//
// Threads:  the reactor's, for everything. Create it before threads that read the environment.
// Lifetime: attached handlers outlive it, or their last call is forgotten: destruction breaks all
//           connections and calls nobody.
class UcxFabric final : public EventSource {
 public:
  // Listens from now on, and refuses services that are not attached yet. Failures are logged.
  static Result<std::unique_ptr<UcxFabric>> create(const UcxFabricOptions& options);
  ~UcxFabric() override;

  // Offers this service. REQUIRES: not attached yet.
  void attach(Service service, MessageHandler& handler);
  // REQUIRES: attached, before the first dial().
  MessageTransport& transport(Service service);
  // Where it listens, with the real port; empty if it does not.
  const std::string& listen_address() const;
  ucx::Gate& gate() const { return *gate_; }
  // Other listeners of this daemon follow them too.
  const PortRules& port_rules() const { return options_.ports; }
  // That of the options, or what the limit of open files allows.
  uint32_t peers_max() const { return options_.peers_max; }
  // Where the peer was dialled. REQUIRES: we dialled it, and it is not down.
  const ucx::SocketAddress& dialled_address(PeerId peer) const;
  // Who the peer proved to be. Nothing: not up.
  std::optional<SourceNode> identity(PeerId peer) const;
  // Whether the peer is up, and both sides have called offer_lanes().
  bool has_lanes(PeerId peer) const;

  // Time passed: heartbeats, deadlines. Needed at next_step_ns(), harmless at any time.
  void step(uint64_t now_ns) {
    if (now_ns >= next_step_ns()) tick(now_ns);
  }
  uint64_t next_step_ns() const {
    if (!ticking_.empty()) return 0;
    return next_tick_ns_;
  }

  // EventSource.
  int fd() const override { return worker_->fd(); }
  uint32_t progress(uint32_t events_max) override;
  [[nodiscard]] bool arm() override;
  bool rely_on_fd(bool is_polling) override;
  void on_readable() override { worker_->wake(); }
  // How often UCX was polled: "Polling UCX" in docs/internals/ucx.md.
  uint64_t polls() const { return worker_->polls(); }

  // Bulk frames of Service::kReads, for fabric/ucx/ alone.
  void attach_bulk(ucx::BulkHandler& handler) { bulk_handler_ = &handler; }
  // `data` belongs to UCX until on_bulk_sent(peer, token). kDisconnected: it was not taken.
  Result<void> send_bulk(PeerId peer, uint32_t number, std::span<const std::byte> data,
                         uint64_t token);
  // At least half of the peer's queue is free. False if it is down.
  bool has_room(PeerId peer) const;
  // Something went to the peer, or came from it, by another way.
  void note_traffic(PeerId peer, bool is_received);
  // Ends the connection for a reason of the caller's; on_peer_down() says it. May be gone already.
  void break_off(PeerId peer, const Error& why);

  // For fabric/lanes/ alone. From now on, handshakes name kFeatureLanes.
  using OnLaneFrame = std::function<void(PeerId, std::span<const std::byte>)>;
  void offer_lanes(OnLaneFrame on_frame);
  // As Connection::send_beyond_limit(). The peer may be gone.
  void send_for_lane(PeerId peer, ucx::FrameKind kind, std::span<const std::byte> payload);
  size_t queue_bytes_max() const { return options_.queue_bytes_max; }
  uint64_t sent_messages(Service service) const {
    return sent_messages_[static_cast<size_t>(service)];
  }

 private:
  friend class ucx::Connection;  // calls on_up() and those after it

  class ServiceTransport final : public MessageTransport {
   public:
    ServiceTransport(UcxFabric& fabric, Service service) : fabric_(fabric), service_(service) {}
    Result<PeerId> dial(const std::string& address) override {
      return fabric_.dial(service_, address);
    }
    Result<void> send(PeerId peer, std::span<const std::byte> message) override {
      return fabric_.send(peer, message);
    }
    void hang_up(PeerId peer) override;

   private:
    UcxFabric& fabric_;
    Service service_;
  };
  struct BulkEvent {
    PeerId peer;
    uint64_t token;
    bool is_send;
    bool is_filled;
  };

  explicit UcxFabric(const UcxFabricOptions& options);
  Result<void> start();
  Result<void> check_gate(const ucx::SocketAddress& listen);
  Result<PeerId> dial(Service service, const std::string& address);
  Result<void> send(PeerId peer, std::span<const std::byte> message);

  // These run inside UCX's loop or a send, so they only take note, or deliver what has arrived.
  void on_frame(const ucx::ArrivedFrame& frame);
  void on_up(ucx::Connection& connection);
  // The dialler is not let in, and is told why.
  void on_refused(ucx::Connection& connection, const Error& why);
  // The connection has a reason to end, and must be closed soon. It is called once.
  void on_doomed(ucx::Connection& connection);
  void on_asked_to_leave(ucx::Connection& connection) {
    asked_to_leave_.push_back(connection.id());
  }
  void on_message(ucx::Connection& connection, std::span<const std::byte> message);
  void on_lane_frame(ucx::Connection& connection, std::span<const std::byte> frame);
  void on_bulk(ucx::Connection& connection, uint32_t number, const ucx::ArrivedFrame& frame);
  void on_bulk_sent(ucx::Connection& connection, uint64_t token);
  void on_bulk_received(ucx::Connection& connection, uint32_t number, bool is_filled);

  void tick(uint64_t now_ns);
  // As of this tick.
  uint64_t bytes_exchanged_with(const std::string& host);
  uint32_t poll(uint32_t events_max);
  void expect_answer(PeerId from);

  // What was noted inside UCX's loop, done outside of it. Each returns how much there was.
  bool has_notes() const {
    return !doomed_.empty() || !bulk_events_.empty() || !asked_to_leave_.empty() || needs_room_ ||
           (listener_ != nullptr && listener_->has_requests());
  }
  uint32_t accept_requests();
  uint32_t close_doomed();
  uint32_t deliver_bulk_events();
  void drop_drained();
  void close(std::unique_ptr<ucx::Connection> connection);
  void close_all();
  void shut_gate();
  void follow_names();
  // A quarter of the places is kept free for bursts.
  size_t excess() const {
    const size_t most = options_.peers_max - options_.peers_max / 4;
    return connections_.size() - std::min(most, connections_.size());
  }
  void make_room();
  void leave(PeerId peer);
  bool has_connections() const { return !connections_.empty() || !closing_.empty(); }

  ucx::Connection& add_connection(const ucx::Handshake& handshake);
  ucx::Connection* find(PeerId peer) const;
  MessageHandler* handler(const ucx::Connection& connection) const {
    return handlers_[static_cast<size_t>(connection.service())];
  }

  // Fixed after construction.
  UcxFabricOptions options_;
  ucx::ConnectionLimits limits_;
  uint64_t tick_ns_;
  std::array<ServiceTransport, kServices> transports_;

  // Destroyed before the worker only when UCX has nothing of theirs any more; else after it.
  std::unordered_map<PeerId, std::unique_ptr<ucx::Connection>> connections_;
  std::vector<std::unique_ptr<ucx::Connection>> closing_;

  std::unique_ptr<ucx::Gate> gate_;
  std::vector<UniqueFd> retired_;  // until the next poll
  std::unique_ptr<ucx::Worker> worker_;
  std::unique_ptr<ucx::Listener> listener_;
  std::unordered_map<ucp_ep_h, ucx::Connection*> by_endpoint_;  // those of connections_
  std::array<MessageHandler*, kServices> handlers_{};
  ucx::BulkHandler* bulk_handler_ = nullptr;
  OnLaneFrame on_lane_frame_;
  uint8_t features_ = 0;
  std::array<uint64_t, kServices> sent_messages_{};
  std::vector<PeerId> doomed_;
  std::vector<PeerId> asked_to_leave_;
  bool needs_room_ = false;
  std::vector<BulkEvent> bulk_events_;
  ucx::NameLookup names_;
  std::map<PeerId, std::string> dials_;  // what was dialled, until it is up
  std::optional<Timer> timer_;
  PeerId last_peer_ = 0;
  uint64_t next_tick_ns_ = 0;
  std::vector<PeerId> ticking_;  // those that still have to hear of the last tick
  std::optional<std::map<std::string, uint64_t>> bytes_by_host_;  // if this tick has needed them
  uint32_t frames_ = 0;                                           // in the current poll()
  bool had_lone_frame_ = false;  // the last poll() had one event, and that was a frame
  bool was_silent_ = false;      // at the last progress()
  bool hears_of_fd_ = false;
  bool polls_after_sends_ = true;
  PeerId awaited_ = 0;        // to whom the last message went
  uint32_t eager_polls_ = 0;  // how many more may find nothing before the worker is armed
};

}  // namespace obj
