// SPDX-License-Identifier: Apache-2.0
// node/session/acceptor.hh -- listens on the socket and turns connections into sessions.
#pragma once

#include <sys/socket.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/access.hh"
#include "base/clock.hh"
#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/os/unique_fd.hh"
#include "client/session/hello.hh"
#include "node/session/session.hh"
#include "node/session/socket_path.hh"

namespace obj {

// The connection behind a session that was just admitted.
struct Arrival {
  UniqueFd socket;
  UniqueFd process;  // pidfd, or none
};

// Says yes or no to a hello that is well-formed. Implemented by the node.
class HelloHandler {
 public:
  virtual ~HelloHandler() = default;

  // Fills in `welcome` and returns the descriptors to send with it, in the order of WelcomeFd; or
  // sets welcome.status and welcome.text and returns none.
  virtual std::vector<int> on_hello(const session::Hello& hello, const Peer& peer,
                                    session::Welcome& welcome) = 0;
  // The welcome was sent (or not): the session begins, or its resources are given back.
  virtual void on_welcomed(SessionId session, Arrival arrival) = 0;
  virtual void on_not_welcomed(SessionId session) = 0;
};

// Lifetime: everything passed to create() must outlive it.  Threads: the reactor thread.
// Limits:   kPendingMax connections that have not said hello yet; the oldest goes first.
class Acceptor : public FdHandler {
 public:
  Acceptor(ListeningSocket socket, Reactor& reactor, TimerQueue& timers, HelloHandler& handler,
           const AccessPolicy& policy = {});
  ~Acceptor() override;

  Result<void> start();
  // Nobody else is let in. REQUIRES: start() succeeded.
  void close();
  // The same, but the socket goes on listening. Returns the connections that have not said hello.
  std::vector<UniqueFd> pause();
  // Waits for the hello of such a connection.
  void add(UniqueFd socket);
  const ListeningSocket& socket() const { return socket_; }
  void on_ready() override;  // somebody connects

 private:
  static constexpr size_t kPendingMax = 64;
  static constexpr uint64_t kHelloNs = 5'000'000'000;

  // A connection before its hello.
  class PendingConnection : public FdHandler {
   public:
    PendingConnection(Acceptor& acceptor, UniqueFd socket, uint64_t deadline_ns)
        : acceptor_(acceptor), socket_(std::move(socket)), deadline_ns_(deadline_ns) {}
    void on_ready() override { acceptor_.on_pending(*this); }

    Acceptor& acceptor_;
    UniqueFd socket_;
    uint64_t deadline_ns_;
  };

  void keep_socket(uint64_t now_ns);
  void close_silent(uint64_t now_ns);
  void turn_away(const Error& error);
  void on_pending(PendingConnection& pending);
  void greet(UniqueFd socket, const session::Hello& hello);
  UniqueFd dismiss(PendingConnection& pending);  // the pending is destroyed
  void send_refusal(int socket, const session::Welcome& welcome);

  ListeningSocket socket_;
  Reactor& reactor_;
  HelloHandler& handler_;
  const AccessPolicy policy_;
  Timer timer_;
  Timer socket_timer_;
  bool has_missed_socket_ = false;                         // at the last look
  std::list<std::unique_ptr<PendingConnection>> pending_;  // oldest first
  std::list<std::unique_ptr<PendingConnection>> closed_;   // until their callback has returned
  SpareDescriptor spare_;
};

// The user and groups are those that the client had when it connected.
[[nodiscard]] Access access_of(int socket, const AccessPolicy& policy);

}  // namespace obj
