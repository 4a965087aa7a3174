// SPDX-License-Identifier: Apache-2.0
#include "node/get/pushes.hh"

#include <utility>

#include "base/log.hh"

namespace obj {

Result<void> Pushes::push(const ObjectId& id, uint32_t node, uint64_t now_ns, DoneCallback done) {
  auto send = [this, id, done = std::move(done)](const Result<directory::NodeAnswer>& found) {
    if (!found) {
      return done(std::unexpected(found.error()), "the directory did not say where the node is: " +
                                                      log::Field("", found.error()).value);
    }
    if (found->status != directory::NodeStatus::kAlive) {
      return done(std::unexpected(Error{ErrorCode::kNotFound, 0, "node"}),
                  "no node " + std::to_string(found->info.node.node) +
                      " is alive: `objctl nodes` lists those that are");
    }
    const auto sent = push_to(id, found->info.address, done, now_ns_ + directory::kQueryTimeoutNs);
    if (!sent) done(sent, "too many pushes are in flight");
  };
  return directory_.find_node(node, now_ns + directory::kQueryTimeoutNs, std::move(send));
}

Result<void> Pushes::push_to(const ObjectId& id, const std::string& address,
                             const DoneCallback& done, uint64_t deadline_ns) {
  if (pending_.size() >= kInFlightMax) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "pushes in flight"});
  }
  const auto peer = peer_at(address);
  const uint64_t tag = pending_.add({.done = done, .peer = peer}, deadline_ns);
  if (!peer) {
    end(tag, std::unexpected(Error{ErrorCode::kDisconnected, 0, "dial"}),
        "the node's address cannot be dialled: " + address);
    return {};
  }
  const auto sent = transport_.send(*peer, peer_wire::encode(peer_wire::Push{tag, id}).bytes());
  if (!sent) end(tag, sent, "the connection to " + address + " does not take it");
  return {};
}

std::optional<PeerId> Pushes::peer_at(const std::string& address) {
  const auto known = peers_.find(address);
  if (known != peers_.end()) return known->second;
  const auto dialled = transport_.dial(address);
  if (!dialled) return std::nullopt;
  peers_.emplace(address, *dialled);
  return *dialled;
}

void Pushes::end(uint64_t tag, const Result<void>& result, std::string why) {
  Pending& pending = pending_.at(tag);
  pending.peer.reset();
  pending.result = result;
  pending.why = std::move(why);
  pending_.set_due(tag, 0);
}

void Pushes::tell(uint64_t tag) {
  const Pending ended = pending_.take(tag);
  ended.done(ended.result, ended.why);
}

void Pushes::take(PeerId peer, const peer_wire::Push& push) {
  const peer_wire::Pushed answer{push.tag, !on_asked_(push.id)};
  if (!transport_.send(peer, peer_wire::encode(answer).bytes())) transport_.hang_up(peer);
}

void Pushes::take(PeerId peer, const peer_wire::Pushed& answer) {
  const Pending* const pending = pending_.find(answer.tag);
  if (pending == nullptr || pending->peer != peer) return;
  if (!answer.is_refused) return end(answer.tag, {}, {});
  end(answer.tag, std::unexpected(Error{ErrorCode::kLimit, 0, "push"}),
      "the node wants too many objects already");
}

void Pushes::on_peer_down(PeerId peer, const Error& why) {
  std::erase_if(peers_, [peer](const auto& known) { return known.second == peer; });
  pending_.for_each([&](uint64_t tag, const Pending& pending) {
    if (pending.peer != peer) return;
    end(tag, std::unexpected(why), std::string("the connection to the node ended: ") + why.where);
  });
}

}  // namespace obj
