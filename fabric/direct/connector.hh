// SPDX-License-Identifier: Apache-2.0
// fabric/direct/connector.hh -- makes direct connections: it listens, dials and shakes hands.
//
// After the gate's handshake the reader sends a Request, and the holder one byte. A side that
// refuses closes the socket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <utility>

#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "base/secrets.hh"
#include "fabric/direct/wire.hh"
#include "fabric/source_node.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {
class Gate;
}  // namespace obj::ucx

namespace obj::direct {

// Lifetime: `reactor` and `timers` must outlive it. Its destructor calls nobody.
// Threads:  the reactor thread.
class Connector : private FdHandler {
 public:
  // Long enough for one lost SYN, which Linux sends again after 1 s.
  static constexpr uint64_t kHandshakeNs = 2'000'000'000;

  struct Listener {
    std::function<bool(Role)> admits;
    std::function<void(UniqueFd, Role)> on_accepted;
  };
  // kTimeout, or kDisconnected if the holder cannot be reached or refuses.
  using Dialled = std::move_only_function<void(Result<UniqueFd>)>;

  // `gate` says who may connect, and from where to dial. Null: anybody, and from anywhere.
  Connector(Reactor& reactor, TimerQueue& timers, SourceNode self, Secrets secrets,
            const ucx::Gate* gate = nullptr);
  ~Connector() override;

  // Takes a listening socket that does not block. kSystem.
  Result<void> listen(UniqueFd socket, Listener listener);
  // Calls `done` once, and never from inside this call. The socket does not block.
  void dial(SourceNode holder, const ucx::SocketAddress& address, Role role, Dialled done);

 private:
  // So many strangers may be amid their handshake. One more displaces the oldest.
  static constexpr size_t kNewcomersMax = 256;

  class Handshake;

  void on_ready() override;
  void greet(UniqueFd socket);
  void prolong(Handshake& dial);
  void finish(Handshake& handshake, const Result<void>& result);
  void expire(uint64_t now_ns);

  Reactor& reactor_;
  const SourceNode self_;
  const Secrets secrets_;
  const ucx::Gate* const gate_;
  Timer timer_;
  UniqueFd listening_{-1};
  Listener listener_;
  SpareDescriptor spare_;
  std::list<Handshake> newcomers_;  // both lists: the earliest deadline first
  std::list<Handshake> dials_;
};

}  // namespace obj::direct
