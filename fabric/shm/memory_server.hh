// SPDX-License-Identifier: Apache-2.0
// fabric/shm/memory_server.hh -- the owner's side: hands our memory, read-only, to daemons that
// were given a key.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <list>
#include <unordered_map>

#include "base/loop/event_source.hh"
#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/message_transport.hh"
#include "fabric/read_source.hh"
#include "fabric/shm/same_host_wire.hh"

namespace obj {

// What is handed over. The descriptors stay the giver's, and must not allow writing.
struct OwnMemory {
  int control_file = -1;
  int arena_file = -1;
  uint64_t incarnation = 0;
};

// Listens on an abstract socket of a random name. Who connects must be of our user or root, and say
// a key that was made for a connection that is still up. Its socket stays open: each side learns by
// it that the other is gone, and the reader then unmaps our memory.
//
// Threads:  the reactor thread.
// Lifetime: the reactor, the timers and the descriptors outlive it.
// Limits:   kConnectionsMax daemons; one that does not say its key within kClaimNs is dropped.
class MemoryServer {
 public:
  // `source` is told what readers say that they are in the middle of.
  MemoryServer(const OwnMemory& memory, ReadSource& source, Reactor& reactor, TimerQueue& timers)
      : memory_(memory),
        source_(source),
        reactor_(reactor),
        timer_(timers, [this](uint64_t now_ns) { on_due(now_ns); }) {}
  ~MemoryServer();
  MemoryServer(const MemoryServer&) = delete;
  MemoryServer& operator=(const MemoryServer&) = delete;

  Result<void> open();
  const same_host::SocketName& name() const { return name_; }

  // A key for whoever is at the other end of this connection, in place of an earlier one.
  const same_host::Key& make_key(PeerId peer);
  // The connection is down: its key is void.
  void void_key(PeerId peer) { keys_.erase(peer); }

  size_t readers() const;

 private:
  static constexpr size_t kConnectionsMax = 256;
  static constexpr uint64_t kClaimNs = 2'000'000'000;

  class Listener final : public FdHandler {
   public:
    explicit Listener(MemoryServer& server) : server_(server) {}
    void on_ready() override { server_.on_connect(); }

   private:
    MemoryServer& server_;
  };
  class Connection final : public FdHandler {
   public:
    Connection(MemoryServer& server, UniqueFd socket)
        : server_(server), socket_(std::move(socket)) {}
    void on_ready() override { server_.on_connection(*this); }

    MemoryServer& server_;
    UniqueFd socket_;
    uint64_t until_ns_ = 0;   // for its key; 0: the timer will set it
    bool is_reader_ = false;  // was given the memory
    bool is_gone_ = false;    // the timer frees it
  };

  void on_connect();
  void on_connection(Connection& connection);
  void on_reader(Connection& connection);
  bool grant(const Connection& connection);
  bool take_key(const same_host::Key& key);
  void drop(Connection& connection);
  void on_due(uint64_t now_ns);

  // Fixed after open().
  OwnMemory memory_;
  ReadSource& source_;
  Reactor& reactor_;
  same_host::SocketName name_{};
  UniqueFd socket_{-1};
  SpareDescriptor spare_;
  Timer timer_;

  Listener listener_{*this};
  std::unordered_map<PeerId, same_host::Key> keys_;
  std::list<Connection> connections_;
};

// Whether the process at the other end of this Unix socket runs as our user or root.
bool is_of_our_user(int socket);

}  // namespace obj
