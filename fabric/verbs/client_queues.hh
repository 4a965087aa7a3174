// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/client_queues.hh -- the holder's ends of the queue pairs of other nodes' clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/os/unique_fd.hh"
#include "fabric/read_source.hh"
#include "fabric/verbs/client_wire.hh"
#include "fabric/verbs/rails.hh"

namespace obj::verbs {

// A queue pair lives as long as its client's socket. Any fault closes that socket.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class ClientQueues {
 public:
  ClientQueues(Reactor& reactor, Rails& rails, const SharedTable& table, ReadSource& source)
      : reactor_(reactor), rails_(rails), table_(table), source_(source) {}

  // Takes a socket that has passed the handshake. Beyond `count_max`, it displaces one that has
  // been silent for a second, or is closed.
  void add(UniqueFd socket, size_t count_max);
  // Answers for the queue pairs that have been connected. Returns how many.
  uint32_t work() { return connecting_ == 0 ? 0 : answer_connected(); }
  void on_rail_lost(uint8_t rail);
  [[nodiscard]] size_t size() const { return clients_.size(); }

 private:
  struct Client final : FdHandler {
    enum class Stage : uint8_t { kOffering, kConnecting, kServed };

    Client(ClientQueues& of, UniqueFd end) : owner(of), socket(std::move(end)) {}
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;
    ~Client() override;
    void on_ready() override { owner.on_readable(*this); }

    ClientQueues& owner;
    const UniqueFd socket;
    bool is_watched = false;
    Stage stage = Stage::kOffering;
    uint64_t heard_ns = 0;
    std::vector<std::byte> inbox;
    uint8_t rail = 0;
    std::unique_ptr<ServingQueue> queue;
  };

  void on_readable(Client& client);
  // These three return false if the client must go.
  bool take_offer(Client& client);
  bool take_uses(Client& client);
  bool answer(Client& client);
  uint32_t answer_connected();

  Reactor& reactor_;
  Rails& rails_;
  const SharedTable& table_;
  ReadSource& source_;
  size_t connecting_ = 0;
  std::list<Client> clients_;
};

}  // namespace obj::verbs
