// SPDX-License-Identifier: Apache-2.0
#include "node/get/pushes.hh"

#include <utility>

#include "base/log.hh"

namespace obj {

Result<void> Pushes::push(const ObjectId& id, uint32_t node, uint64_t now_ns, DoneCallback done) {
  auto send = [this, id, node, done = std::move(done)](const Result<directory::NodeAnswer>& found) {
    if (!found) {
      return done(std::unexpected(found.error()), "the directory did not say where the node is: " +
                                                      log::Field("", found.error()).value);
    }
    if (found->status != directory::NodeStatus::kAlive) {
      return done(std::unexpected(Error{ErrorCode::kNotFound, 0, "node"}),
                  "no node " + std::to_string(found->info.node.node) +
                      " is alive: `objctl nodes` lists those that are");
    }
    if (pending_.size() >= kInFlightMax) {
      return done(std::unexpected(Error{ErrorCode::kLimit, 0, "pushes in flight"}),
                  "too many pushes are in flight");
    }
    links_.renew(node);
    const uint64_t tag =
        pending_.add({.done = done, .node = node}, now_ns_ + directory::kQueryTimeoutNs);
    links_.send(node, peer_wire::Push{tag, id});
  };
  return directory_.find_node(node, now_ns + directory::kQueryTimeoutNs, std::move(send));
}

void Pushes::end(uint64_t tag, const Result<void>& result, std::string why) {
  Pending& pending = pending_.at(tag);
  pending.node = 0;
  pending.result = result;
  pending.why = std::move(why);
  pending_.set_due(tag, 0);
}

void Pushes::tell(uint64_t tag) {
  const Pending ended = pending_.take(tag);
  ended.done(ended.result, ended.why);
}

void Pushes::take(PeerId peer, const peer_wire::Push& push) {
  links_.reply(peer, peer_wire::Pushed{push.tag, !on_asked_(push.id)});
}

void Pushes::take(PeerId peer, const peer_wire::Pushed& answer) {
  const Pending* const pending = pending_.find(answer.tag);
  if (pending == nullptr || pending->node == 0 || !links_.check_sender(peer, pending->node)) return;
  if (!answer.is_refused) return end(answer.tag, {}, {});
  end(answer.tag, std::unexpected(Error{ErrorCode::kLimit, 0, "push"}),
      "the node wants too many objects already");
}

void Pushes::on_lost(const HolderLinks::Nodes& nodes) {
  pending_.for_each([&](uint64_t tag, const Pending& pending) {
    if (!nodes.contains(pending.node)) return;
    end(tag, std::unexpected(Error{ErrorCode::kDisconnected, 0, "push"}),
        "the connection to the node has ended, or could not be made: try `objctl doctor --peer`");
  });
}

}  // namespace obj
