// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/holder_links.hh"

#include <algorithm>

#include "base/log.hh"

namespace obj {

void HolderLinks::send(uint32_t node, const peer_wire::Message& question) {
  if (lost_.contains(node)) return;
  const auto [found, is_new] = links_.try_emplace(node);
  Link& link = found->second;
  link.unsent.push_back(peer_wire::encode(question));
  if (link.peer) return flush(node, *link.peer, link.unsent);
  if (!is_new) return;
  if (directory_.addresses().find(node) != nullptr) return dial(node);
  const auto asked = directory_.find_node(node, timer_.now_ns() + directory::kQueryTimeoutNs,
                                          [this, node](const auto&) { dial(node); });
  if (!asked) give_up(node);
}

void HolderLinks::dial(uint32_t node) {
  const auto* const address = directory_.addresses().find(node);
  if (address == nullptr) return give_up(node);
  const auto peer = transport_.dial(address->text);
  if (!peer) return give_up(node);
  Link& link = links_[node];
  link.peer = *peer;
  link.address = address->text;
  flush(node, *peer, link.unsent);
}

void HolderLinks::renew(uint32_t node) {
  const auto link = links_.find(node);
  const auto* const address = directory_.addresses().find(node);
  const std::optional<PeerId> peer = link != links_.end() ? link->second.peer : std::nullopt;
  if (peer && address != nullptr && address->text != link->second.address) {
    transport_.hang_up(*peer);
    give_up(node);
  }
  if (lost_.contains(node)) on_lost_(std::exchange(lost_, {}));
}

void HolderLinks::flush(uint32_t node, PeerId peer, std::vector<ByteWriter>& unsent) {
  for (const ByteWriter& message : unsent) {
    if (transport_.send(peer, message.bytes())) continue;
    transport_.hang_up(peer);
    return give_up(node);
  }
  unsent.clear();
}

void HolderLinks::give_up(uint32_t node) {
  links_.erase(node);
  lost_.insert(node);
  timer_.wake();
}

void HolderLinks::reply(PeerId peer, const peer_wire::Message& answer) {
  if (!transport_.send(peer, peer_wire::encode(answer).bytes())) transport_.hang_up(peer);
}

// Another node may have taken over the holder's address.
bool HolderLinks::check_sender(PeerId peer, uint32_t node) {
  const auto link = links_.find(node);
  if (link != links_.end() && link->second.peer == peer) return true;
  transport_.hang_up(peer);
  return false;
}

void HolderLinks::on_peer_down(PeerId peer, const Error& why) {
  const auto link =
      std::ranges::find_if(links_, [peer](const auto& each) { return each.second.peer == peer; });
  if (link == links_.end()) return;
  if (has_given_way(why)) return void(links_.erase(link));
  const uint32_t node = link->first;
  give_up(node);
  // It may have died, or restarted at another address. DirectoryClient notes the answer.
  const auto asked =
      directory_.find_node(node, timer_.now_ns() + directory::kQueryTimeoutNs, [](const auto&) {});
  if (!asked) log::debug("node_question", {{"node", node}, {"", asked.error()}});
}

}  // namespace obj
