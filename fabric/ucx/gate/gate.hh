// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/gate.hh -- keeps from one UCX worker all bytes of peers that lack the secret.
// See docs/internals/gate.md.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/own_routes.hh"
#include "fabric/port_rules.hh"
#include "fabric/ucx/gate/gated_socket.hh"
#include "fabric/ucx/gate/socket_calls.hh"

namespace obj::ucx {

// Lifetime: it outlives its worker.  Threads: the worker's, but for the calls of libucs.
class Gate {
 public:
  static constexpr size_t kUnprovedMax = 256;

  struct Terms {
    Secrets secrets;
    PortRules rules;
    OwnRoutes routes;
    uint32_t patience_ms;  // for a handshake
  };

  explicit Gate(Terms terms);
  ~Gate();
  Gate(const Gate&) = delete;
  Gate& operator=(const Gate&) = delete;

  // The sockets that UCX opens on this thread belong to this gate from now on.
  void select() { socket_calls::current = this; }
  // The ports that UCX opens from now on are no data ports.
  void expect_listener() { has_data_ports_ = true; }
  // Dials each of its ports, to find out whether it works(). `turn` must run the worker.
  void check(const std::function<void()>& turn);
  // Ends the handshakes that are late. Returns whether any is under way.
  bool step();
  // Sockets that UCX has closed. Keep their numbers taken until the worker has been polled once
  // more: UCX 1.13 gives a missed event to the next socket of that number, and may abort.
  std::vector<UniqueFd> take_retired();
  // Accepts nothing more, and ends all connections. False: UCX has not closed them yet.
  bool shut();

  [[nodiscard]] bool works() const { return works_; }
  [[nodiscard]] const OwnRoutes& routes() const { return terms_.routes; }
  [[nodiscard]] std::vector<SocketAddress> ports() const;
  [[nodiscard]] bool has_data_port_at(const SocketAddress& host) const;
  // By all gates of this process.
  static uint64_t refused_connections();

  // For the direct port. The first applies allowed_networks, and logs a refusal.
  [[nodiscard]] bool admits(const SocketAddress& peer) const;
  void bind_source(int fd, const SocketAddress& peer) const;

  // What the gate knows of the failure of the last dial to that listener.
  [[nodiscard]] std::optional<Error> why_dial_failed(const SocketAddress& listener) const;
  [[nodiscard]] bool has_heard_from(const SocketAddress& listener) const;
  // Since a connection with that host has last passed. UINT64_MAX: none is open.
  [[nodiscard]] uint64_t ms_since_opening(const std::string& host) const;
  // The bytes that its connections have received or had acknowledged, by the host() of their peers.
  // Connections within this machine are left out.
  [[nodiscard]] std::map<std::string, uint64_t> bytes_by_host() const;

  // The calls of libucs, from any thread and under the lock. A failure is a negative errno.
  [[nodiscard]] bool has(int fd) const { return sockets_.contains(fd) || ports_.contains(fd); }
  void on_listen(int fd);
  int on_accept(int port, sockaddr* peer, socklen_t* size);
  void on_connect(int fd, const SocketAddress& peer);
  // False: the gate keeps the descriptor.
  bool on_close(int fd);
  ssize_t on_receive(int fd, void* bytes, size_t size, int flags);
  // Nothing: the socket is open, and the caller sends.
  std::optional<ssize_t> on_send(int fd, std::string_view bytes);

 private:
  using Stage = GatedSocket::Stage;

  struct Port {
    SocketAddress address;
    bool is_data;
  };

  void add(int fd, GatedSocket socket);
  void on_settled(int fd, const GatedSocket& socket);
  void forget_unproved(int fd);
  void end(int fd, GateVerdict why);
  bool make_room();
  void pause(int port);
  void resume();

  const Terms terms_;
  bool works_ = false;
  bool has_data_ports_ = false;
  bool is_shut_ = false;
  std::map<int, Port> ports_;  // only the worker's thread changes them
  std::set<int> paused_;       // ports
  std::map<int, GatedSocket> sockets_;
  std::set<int> watched_;   // sockets that are not proved
  std::set<int> unproved_;  // of those, the accepted ones
  std::vector<UniqueFd> retired_;
  // By the listener's address.
  std::map<std::string, GateVerdict> last_dials_;
};

}  // namespace obj::ucx
