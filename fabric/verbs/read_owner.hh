// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/read_owner.hh -- the owner's side: queue pairs through which others read this node.
//
// After an offer is answered the processor has no part in the reads any more. A queue pair lives
// until its reader offers another in its place, or is down.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "fabric/message_transport.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/exchange_wire.hh"
#include "fabric/verbs/rails.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {

struct MatchedPort {
  uint8_t port;  // index in the ports given
  GidEntry gid;
};

struct OwnerPort {
  const AdapterFacts* facts = nullptr;  // null: never opened
  bool is_usable = false;
};

std::vector<OwnerPort> owner_ports(const Rails& rails);

// Ranks the owner's GIDs of the reader's kind: those whose subnet has the reader's address first,
// then the port with the name of the reader's, as rail-optimized fabrics need it. Equal ports take
// turns among the lanes that they are best for; `earlier` has the reader's lanes of lower index, as
// far as they are known. Returns the GID at the rank `lane.choice`, or the next usable one after
// it, so that a port that is down shifts no other. Empty if no usable port has that kind.
std::optional<MatchedPort> match_port(std::span<const OwnerPort> ports, const OfferedLane& lane,
                                      std::span<const OfferedLane> earlier = {});

struct OwnerLimits {
  // Offers of one reader: each costs us system calls. A reader's own backoff stays far below.
  uint32_t offers_burst = 64;
  uint32_t offers_per_s = 32;
  // Of all readers: each is a job for a thread, and a cluster that starts wants hundreds at once.
  uint32_t lanes_a_turn = 64;
  // Until the first one: connections are limited, and who says nothing would keep others out.
  uint64_t silence_ns = 30'000'000'000;
};

// Threads:  the reactor thread.
// Lifetime: everything passed to the constructor outlives it.
class ReadOwner {
 public:
  ReadOwner(MessageTransport& messages, Rails& rails, const SharedTable& table,
            const OwnerLimits& limits)
      : messages_(messages), rails_(rails), table_(table), limits_(limits) {}

  void on_peer_up(PeerId peer, uint64_t now_ns) {
    readers_[peer].tokens = limits_.offers_burst;
    readers_[peer].silent_until_ns = now_ns + limits_.silence_ns;
  }
  void on_peer_down(PeerId peer) {
    readers_.erase(peer);
    std::erase(due_, peer);
    std::erase_if(answers_, [&](const PeerAnswer& each) { return each.peer == peer; });
  }
  // work() answers it.
  void on_offer(PeerId peer, const Offer& offer, uint64_t now_ns);
  // Makes the lanes of a few offers, and answers for those that are connected or cannot be. Returns
  // how many offers were begun or ended.
  uint32_t work();
  // Besides lanes that are being connected: they wake the reactor.
  bool has_work() const { return !due_.empty(); }
  // Now and then: hangs up on who never offered anything.
  void step(uint64_t now_ns);
  // This rail is lost or down: lets go of its queues, and recalls their lanes.
  void on_rail_lost(uint8_t rail);
  // Recalls the lanes that other rails have served in its place.
  void on_rail_back(uint8_t rail);

  size_t readers() const { return readers_.size(); }
  size_t queues() const;

 private:
  struct Serving {
    uint8_t rail = 0;
    std::unique_ptr<ServingQueue> queue{};
  };
  struct Reader {
    std::array<Serving, kLanesMax> lanes{};
    std::vector<OfferedLane> offered{};  // the last offer of each lane, sorted by index
    std::deque<Offer> offers{};          // not answered, at most offers_burst; one after the other
    uint64_t silent_until_ns = 0;        // at most; kForeverNs: it has offered
    uint32_t tokens = 0;
    uint64_t refilled_ns = 0;
  };

  // To a reader's first offer, with the lanes that are still being connected.
  struct PeerAnswer {
    PeerId peer;
    Answer answer;
  };

  bool may_offer(Reader& reader, uint64_t now_ns);
  // Returns how many lanes it has.
  size_t begin_answer(PeerId peer);
  // Sends the lanes that are decided: one that the network does not find keeps no other waiting.
  // False: some are not.
  bool go_on(PeerId peer, Answer& answer);
  // Takes the verdict from its queue. False: that is still being connected.
  static bool decide(Reader& reader, AnsweredLane& lane);
  void end_offer(PeerId peer);
  void send(PeerId peer, const std::vector<std::byte>& message);
  AnsweredLane connect(Reader& reader, const OfferedLane& lane,
                       std::span<const std::optional<uint8_t>> memory_of_rail);

  MessageTransport& messages_;
  Rails& rails_;
  const SharedTable& table_;
  OwnerLimits limits_;
  std::map<PeerId, Reader> readers_;
  std::deque<PeerId> due_;  // readers whose first offer nobody looked at yet
  std::vector<PeerAnswer> answers_;
};

}  // namespace obj::verbs
