// SPDX-License-Identifier: Apache-2.0
// node/network/peer_router.hh -- decodes what other nodes send, and passes each message on.
#pragma once

#include <cstddef>
#include <span>
#include <variant>

#include "base/log.hh"
#include "fabric/message_transport.hh"
#include "node/get/pushes.hh"
#include "node/get/use_notices.hh"
#include "node/lookup/holder_queries.hh"
#include "node/network/peer_wire.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class PeerRouter : public MessageHandler {
 public:
  PeerRouter(MessageTransport& transport, Pushes& pushes, HolderQueries& holders, UseNotices& uses)
      : transport_(transport), pushes_(pushes), holders_(holders), uses_(uses) {}

  void on_peer_up(PeerId /*peer*/, bool /*is_ours*/) override {}
  void on_message(PeerId peer, std::span<const std::byte> bytes) override {
    const auto messages = decode_batch<peer_wire::Message>(bytes);
    if (!messages) {
      log::warn("peer_garbage", {{"peer", peer}});
      return transport_.hang_up(peer);
    }
    const auto pass_on = [&](const auto& message) {
      if constexpr (requires { pushes_.take(peer, message); }) {
        pushes_.take(peer, message);
      } else if constexpr (requires { uses_.take(peer, message); }) {
        uses_.take(peer, message);
      } else {
        holders_.take(peer, message);
      }
    };
    for (const peer_wire::Message& message : *messages) std::visit(pass_on, message);
  }
  void on_peer_down(PeerId peer, const Error& why) override {
    pushes_.on_peer_down(peer, why);
    holders_.on_peer_down(peer);
    uses_.on_peer_down(peer);
  }

 private:
  MessageTransport& transport_;
  Pushes& pushes_;
  HolderQueries& holders_;
  UseNotices& uses_;
};

}  // namespace obj
