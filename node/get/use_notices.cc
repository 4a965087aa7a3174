// SPDX-License-Identifier: Apache-2.0
#include "node/get/use_notices.hh"

#include <algorithm>
#include <span>
#include <utility>

#include "base/containers/take_front.hh"

namespace obj {

void UseNotices::note(uint32_t holder, const ObjectId& id, uint64_t batch) {
  if (counted_.holder == holder && counted_.id == id &&
      store_.clock().now_ns() < std::exchange(counted_, {}).until_ns)
    return;
  Holder& to = holders_[holder];
  const bool follows = std::exchange(to.batch, batch) == batch && batch != 0;
  if (to.unsent.empty()) {
    sendable_.push_back(holder);
    timer_.fire_by(std::max(store_.clock().now_ns() + kDelayNs, to.next_notice_ns));
  } else if (to.unsent.size() == kUnsentMax || to.unsent.back().id == id) {
    return;
  }
  to.unsent.push_back({.id = id, .follows = follows});
}

void UseNotices::flush() {
  for (const uint32_t node : sendable_) timer_.fire_by(holders_[node].next_notice_ns);
}

void UseNotices::send_all(uint64_t now_ns) {
  for (const uint32_t node : std::exchange(sendable_, {})) {
    Holder& holder = holders_[node];
    if (now_ns < holder.next_notice_ns) {
      sendable_.push_back(node);
      timer_.fire_by(holder.next_notice_ns);
      continue;
    }
    holder.next_notice_ns = now_ns + kPauseNs;
    if (!links_.has_link(node)) {
      if (now_ns < holder.next_dial_ns) holder.unsent.clear();
      if (!holder.unsent.empty()) holder.next_dial_ns = now_ns + kDialPauseNs;
    }
    for (std::span rest(holder.unsent); !rest.empty();) {
      const auto some = take_front(rest, peer_wire::kNoticeUsesMax);
      links_.send(node, peer_wire::UseNotice{.uses = {some.begin(), some.end()}});
    }
    holder.unsent.clear();
  }
}

void UseNotices::take(PeerId peer, const peer_wire::UseNotice& notice) {
  uint64_t& stamp = stamps_[peer];
  for (const peer_wire::UseNotice::Use& use : notice.uses) {
    stamp = use.follows && stamp != 0 ? stamp - 1 : store_.uses().begin_batch();
    store_.uses().refresh(use.id, stamp);
  }
}

}  // namespace obj
