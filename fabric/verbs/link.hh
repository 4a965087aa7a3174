// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/link.hh -- what a reader keeps of one owner: the connection for messages, the lanes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/backoff.hh"
#include "fabric/lease_notices.hh"
#include "fabric/message_transport.hh"
#include "fabric/source_node.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/lane_state.hh"
#include "fabric/verbs/operations.hh"
#include "fabric/verbs/read_window.hh"

namespace obj::verbs {

// How far the path to an owner has come. kSlow: reads have given up waiting for its set-up, but
// nothing shows yet that it leads nowhere.
enum class PathState : uint8_t { kConnecting, kSlow, kUp, kDown };

// For people, and for whoever has another way to read.
struct PathReport {
  SourceNode node;
  PathState state = PathState::kDown;
  uint32_t lanes_up = 0;
  uint32_t lanes = 0;
  std::string text;  // what it goes over; why it is down
};

// One queue pair, or the place of one.
struct Lane {
  Lane(Link& link_, uint8_t index_, uint8_t rail_, uint32_t candidates, const LaneTimes& times)
      : link(link_), index(index_), rail(rail_), state(candidates, times) {}

  // Of its queue pair. REQUIRES: the owner has answered.
  uint32_t mtu_bytes() const { return std::min(owner.mtu_bytes, queue->address().mtu_bytes); }
  // A READ shows nothing until its end, but a queue pair fails by itself if its packets stop. So
  // its bytes are arriving, unless even 64 kbit/s would have brought them all: then the card hangs.
  bool is_receiving(uint64_t now_ns) const {
    constexpr uint64_t kNsPerByteMax = 125'000;
    return window && now_ns < waits_since_ns + (window->posted_bytes() * kNsPerByteMax);
  }

  Link& link;
  const uint8_t index;
  const uint8_t rail;
  LaneState state;
  // While there is one; the window is of this queue pair alone, and `serial` in its tags.
  std::unique_ptr<ReadingQueue> queue{};
  std::optional<ReadWindow> window{};
  uint32_t serial = 0;
  bool is_created = false;                     // the queue pair exists
  std::string over{};                          // port and GID of the last attempt, for people
  QueueAddress owner{};                        // as told in the answer
  uint32_t offer_number = 0;                   // of the offer that is to be answered
  std::shared_ptr<const NodeMemory> memory{};  // the owner's, as told in the answer
  TableShape table{};                          // where the slots are in it
  bool is_dirty = false;                       // listed for posting
  bool has_short_probe = false;                // it came, and the probe of full packets is due
  uint32_t mtu_bytes_max = UINT32_MAX;         // less once larger packets were lost
  uint64_t recalled_ns = kForeverNs;           // the latest time for offering it anew
  uint64_t waits_since_ns = 0;                 // for its next completion
  std::string tried{};  // candidates in vain, since it was last up, for people
};

// Messages:  Down -- its time has come --> Dialling -- the right node is up --> Up -- lost --> Down
struct Link {
  enum class State : uint8_t { kDown, kDialling, kUp };

  Link(SourceNode node_, Backoff backoff_) : node(node_), backoff(backoff_) {}

  const SourceNode node;
  std::string address{};
  State state = State::kDown;
  PeerId peer = 0;           // unless down
  uint64_t deadline_ns = 0;  // down: the next attempt; dialling: the end of this one
  Backoff backoff;
  bool is_forgotten = false;
  bool is_for_test = false;   // only a rail test wants it
  bool is_idle = false;       // closed for lack of use; the next read dials again
  uint64_t used_ns = 0;       // when it came up, or a read was last posted
  uint64_t seen_used_ns = 0;  // by Links::has_work()

  uint32_t offer_number = 0;  // of the last one
  std::vector<std::unique_ptr<Lane>> lanes{};
  Lane* small_lane = nullptr;            // the one of `lanes` that is kept free of large reads
  size_t operations = 0;                 // of its posters, not complete
  std::deque<OperationIndex> waiting{};  // for the first lane to be up
  uint64_t waited_ns = 0;                // by those, since a lane was last up
  uint64_t waits_since_ns = kForeverNs;  // from when that is still to be counted
  bool is_late = false;                  // they have given up, and no lane has come up since
  LeaseNotices leases{};

  std::optional<Error> no_room{};  // why its last dial failed, if a limit of connections did that
  std::string trouble{};           // why it is not up; empty while it is
  bool is_told_up = false;         // what the log said last
  bool is_told_down = false;

  bool has_lane_up() const {
    for (const auto& lane : lanes) {
      if (lane->state.is_up()) return true;
    }
    return false;
  }
  // Not tried yet, or somebody waits for it.
  bool is_urgent() const { return trouble.empty() || !waiting.empty(); }
  // For who could go another way: a path that failed is down until it is up again. Trying it once
  // more is no reason to wait for it.
  PathState path_state() const {
    if (has_lane_up()) return PathState::kUp;
    if (!is_undecided() || !trouble.empty()) return PathState::kDown;
    if (!is_late) return PathState::kConnecting;
    const bool has_probed = std::ranges::any_of(lanes, [](const auto& lane) {
      return lane->state.state() == LaneState::State::kProbing || !lane->tried.empty();
    });
    return has_probed ? PathState::kDown : PathState::kSlow;
  }
  // For people. Empty: it is up, or nothing is known yet.
  std::string why_not_up() const {
    return trouble.empty() && is_late ? "no probe read has come back yet" : trouble;
  }
  // It may be up soon.
  bool is_undecided() const {
    if (state == State::kDialling) return true;
    if (state == State::kDown) return trouble.empty();  // not tried yet
    for (const auto& lane : lanes) {
      if (lane->state.is_undecided()) return true;
    }
    return false;
  }
};

}  // namespace obj::verbs
