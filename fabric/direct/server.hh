// SPDX-License-Identifier: Apache-2.0
// fabric/direct/server.hh -- the threads that serve direct connections, without the core.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/os/unique_fd.hh"
#include "fabric/direct/serving_reader.hh"
#include "fabric/direct/wire.hh"

namespace obj::direct {

struct ServerOptions {
  uint32_t threads_max = 1;
  uint64_t poll_ns = 0;  // after a small answer
  // Beyond them, a new connection displaces one that has been idle for `idle_ns`, or is closed.
  uint32_t connections_max = 4096;
  uint64_t idle_ns = 1'000'000'000;
};

// A thread starts when a connection comes and all others have one. The process ignores SIGPIPE from
// the construction on, because splice(2) has no flag to suppress it.
//
// Threads: the core's. The destructor closes all connections, and waits for the threads.
class Server {
 public:
  Server(ServedMemory memory, const ServerOptions& options);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // Takes a socket that has passed the handshake. If no thread can be started, it is closed.
  void add(UniqueFd socket, Role role);

  // As Readers::collect_pins() and collect_touches() in store/readers.hh.
  void collect_pins(std::vector<uint64_t>& words) const;
  void collect_touches(std::vector<uint32_t>& slots);

  [[nodiscard]] uint32_t connections() const { return connections_.load(); }
  [[nodiscard]] uint64_t sent_bytes() const;

 private:
  class Thread;

  const ServedMemory memory_;
  const ServerOptions options_;
  std::atomic<uint32_t> connections_ = 0;
  std::vector<std::unique_ptr<Thread>> threads_;
};

}  // namespace obj::direct
