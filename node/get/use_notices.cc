// SPDX-License-Identifier: Apache-2.0
#include "node/get/use_notices.hh"

#include <algorithm>
#include <span>
#include <utility>

#include "directory/wire/layout.hh"

namespace obj {

void UseNotices::note(uint32_t holder, const ObjectId& id, uint64_t batch) {
  if ((directory_.cluster_features() & directory::wire::kFeatureUses) == 0) return;
  if (counted_.holder == holder && counted_.id == id &&
      store_.clock().now_ns() < std::exchange(counted_, {}).until_ns)
    return;
  Holder& to = holders_[holder];
  const bool follows = std::exchange(to.batch, batch) == batch && batch != 0;
  if (to.unsent.empty()) {
    sendable_.push_back(holder);
    timer_.fire_by(store_.clock().now_ns() + kDelayNs);
  } else if (to.unsent.size() == kUnsentMax || to.unsent.back().id == id) {
    return;
  }
  to.unsent.push_back({.id = id, .follows = follows});
}

void UseNotices::flush() {
  if (!sendable_.empty()) timer_.wake();
}

void UseNotices::send_all(uint64_t now_ns) {
  for (const uint32_t node : std::exchange(sendable_, {})) {
    Holder& holder = holders_[node];
    if (!holder.peer && now_ns >= holder.next_dial_ns) connect(node, holder, now_ns);
    if (!holder.is_being_found) send(holder);
  }
}

void UseNotices::send(Holder& holder) {
  for (std::span rest(holder.unsent); !rest.empty() && holder.peer;) {
    const auto some = rest.first(std::min(rest.size(), peer_wire::kNoticeUsesMax));
    rest = rest.subspan(some.size());
    peer_wire::UseNotice notice{.uses = {some.begin(), some.end()}};
    if (!transport_.send(*holder.peer, peer_wire::encode(std::move(notice)).bytes())) break;
  }
  holder.unsent.clear();
}

// A node whose connection has ended may have restarted at another address.
void UseNotices::connect(uint32_t node, Holder& holder, uint64_t now_ns) {
  if (holder.is_being_found) return;
  const bool is_first = std::exchange(holder.next_dial_ns, now_ns + kDialPauseNs) == 0;
  if (is_first && directory_.addresses().find(node) != nullptr) return dial(node, holder);
  const auto on_found = [this, node](const Result<directory::NodeAnswer>& /*answer*/) {
    Holder& found = holders_[node];
    found.is_being_found = false;
    dial(node, found);
    send(found);
  };
  holder.is_being_found =
      directory_.find_node(node, now_ns + directory::kQueryTimeoutNs, on_found).has_value();
}

void UseNotices::dial(uint32_t node, Holder& holder) {
  const auto* const address = directory_.addresses().find(node);
  if (address == nullptr) return;
  if (const auto dialled = transport_.dial(address->text)) holder.peer = *dialled;
}

void UseNotices::take(PeerId peer, const peer_wire::UseNotice& notice) {
  uint64_t& stamp = stamps_[peer];
  for (const peer_wire::UseNotice::Use& use : notice.uses) {
    stamp = use.follows && stamp != 0 ? stamp - 1 : store_.uses().begin_batch();
    store_.uses().refresh(use.id, stamp);
  }
}

void UseNotices::on_peer_down(PeerId peer) {
  stamps_.erase(peer);
  for (auto& [node, holder] : holders_) {
    if (holder.peer == peer) holder.peer.reset();
  }
}

}  // namespace obj
