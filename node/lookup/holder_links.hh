// SPDX-License-Identifier: Apache-2.0
// node/lookup/holder_links.hh -- the connections over which this node sends its queries, notices
// and pushes to other nodes, by their numbers. The addresses come from the directory.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "fabric/message_transport.hh"
#include "node/base/peer_wire.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class HolderLinks {
 public:
  using Nodes = std::set<uint32_t>;

  // `on_lost`: what was sent to those nodes gets no answer. It is called from a timer, and by
  // renew().
  HolderLinks(MessageTransport& transport, directory::DirectoryClient& directory,
              TimerQueue& timers, std::function<void(const Nodes&)> on_lost)
      : transport_(transport),
        directory_(directory),
        on_lost_(std::move(on_lost)),
        timer_(timers, [this](uint64_t) { on_lost_(std::exchange(lost_, {})); }) {}

  void send(uint32_t node, const peer_wire::Message& question);
  // The next message goes to the address that the directory has just named.
  void renew(uint32_t node);
  [[nodiscard]] bool has_link(uint32_t node) const { return links_.contains(node); }
  void reply(PeerId peer, const peer_wire::Message& answer);
  [[nodiscard]] bool replies_by_rdma(PeerId peer) const { return transport_.sends_by_rdma(peer); }
  // Hangs up unless an answer in the name of that node may come from this peer.
  bool check_sender(PeerId peer, uint32_t node);
  void on_peer_down(PeerId peer, const Error& why);

 private:
  struct Link {
    std::optional<PeerId> peer;  // nothing: the directory is being asked for the address
    std::string address;         // that was dialled
    std::vector<ByteWriter> unsent;
  };

  void dial(uint32_t node);
  void flush(uint32_t node, PeerId peer, std::vector<ByteWriter>& unsent);
  void give_up(uint32_t node);

  MessageTransport& transport_;
  directory::DirectoryClient& directory_;
  std::function<void(const Nodes&)> on_lost_;
  std::map<uint32_t, Link> links_;
  Nodes lost_;
  Timer timer_;
};

}  // namespace obj
