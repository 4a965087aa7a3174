// SPDX-License-Identifier: Apache-2.0
// bench/node/local_messages.hh -- messages between nodes of one thread, with no loss and no delay.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "fabric/message_transport.hh"

namespace obj {

// One service of one node.
class LocalMessages final : public MessageTransport {
 public:
  void attach(MessageHandler& handler) { handler_ = &handler; }
  void know(const std::string& address, LocalMessages& other) { others_[address] = &other; }
  void deliver() {
    for (const auto& event : std::exchange(inbox_, {})) event();
  }

  Result<PeerId> dial(const std::string& address) override {
    LocalMessages& other = *others_.at(address);
    const auto here = static_cast<PeerId>(peers_.size() + 1);
    const auto there = static_cast<PeerId>(other.peers_.size() + 1);
    peers_.push_back({&other, there});
    other.peers_.push_back({this, here});
    inbox_.emplace_back([this, here] { handler_->on_peer_up(here, true); });
    other.inbox_.emplace_back([&other, there] { other.handler_->on_peer_up(there, false); });
    return here;
  }
  Result<void> send(PeerId peer, std::span<const std::byte> message) override {
    const Peer to = peers_.at(peer - 1);
    to.node->inbox_.emplace_back([to, copy = std::vector(message.begin(), message.end())] {
      to.node->handler_->on_message(to.id, copy);
    });
    return {};
  }
  void hang_up(PeerId) override { OBJ_CHECK(false && "a connection of the benchmark broke"); }

 private:
  struct Peer {
    LocalMessages* node;
    PeerId id;  // of this connection, there
  };

  MessageHandler* handler_ = nullptr;
  std::map<std::string, LocalMessages*> others_;
  std::vector<Peer> peers_;
  std::vector<std::function<void()>> inbox_;
};

}  // namespace obj
