// SPDX-License-Identifier: Apache-2.0
// node/get/use_notices.hh -- tells other nodes which of their objects this one has used, and
// counts the uses that they tell. See "Uses from other nodes" in docs/internals/memory.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "base/object_id.hh"
#include "fabric/message_transport.hh"
#include "node/base/node_parts.hh"
#include "node/base/peer_wire.hh"
#include "node/lookup/holder_links.hh"

namespace obj {

// Names a client's batch among those of all sessions. 0: its call has one object.
constexpr uint64_t batch_of(uint32_t session, uint32_t number) {
  constexpr unsigned kNumberBits = 32;
  return number == 0 ? 0 : uint64_t{session} << kNumberBits | number;
}

// A notice has no answer, and is dropped if it cannot be sent. That changes only the order of
// eviction.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
// Limits:   kUnsentMax uses wait for one holder.
class UseNotices {
 public:
  // A use waits this long for others that can share its message.
  static constexpr uint64_t kDelayNs = 1'000'000;
  // Between two notices to one holder, each of which wakes it.
  static constexpr uint64_t kPauseNs = 10'000'000;

  UseNotices(NodeParts& parts, HolderLinks& links)
      : store_(parts.store),
        links_(links),
        timer_(parts.timers, [this](uint64_t now_ns) { send_all(now_ns); }) {}

  // Each use of a batch counts as earlier than the one noted before it. Batch 0: a use of its own.
  void note(uint32_t holder, const ObjectId& id, uint64_t batch);
  // The holder has just counted a use, so the read that follows needs no notice.
  void on_counted(uint32_t holder, const ObjectId& id) {
    counted_ = {holder, id, store_.clock().now_ns() + kCountedNs};
  }
  // Sends what was noted in this step, as soon as each holder's pause allows.
  void flush();

  void take(PeerId peer, const peer_wire::UseNotice& notice);
  void on_peer_down(PeerId peer) { stamps_.erase(peer); }

 private:
  static constexpr size_t kUnsentMax = 65536;
  static constexpr uint64_t kDialPauseNs = 1'000'000'000;
  static constexpr uint64_t kCountedNs = 20'000'000;

  struct Counted {
    uint32_t holder = 0;
    ObjectId id{};
    uint64_t until_ns = 0;
  };
  struct Holder {
    uint64_t next_dial_ns = 0;
    uint64_t next_notice_ns = 0;
    uint64_t batch = 0;  // of the last use
    std::vector<peer_wire::UseNotice::Use> unsent;
  };

  void send_all(uint64_t now_ns);

  ObjectStore& store_;
  HolderLinks& links_;
  Timer timer_;
  Counted counted_;
  std::map<uint32_t, Holder> holders_;
  std::vector<uint32_t> sendable_;     // the holders with unsent uses
  std::map<PeerId, uint64_t> stamps_;  // of the last use that each reader has told
};

}  // namespace obj
