// SPDX-License-Identifier: Apache-2.0
// directory/server/barrier_rounds.hh -- runs barriers over all live nodes, one round at a time.
//
// In a round, the directory and each node exchange Barrier and BarrierAck until neither has more to
// say. The messages carry tombstones and members in both directions, and only one is in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "directory/barrier.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/directory_state.hh"

namespace obj::directory {

// Lifetime: `state` and `channel` must outlive it.
// Threads:  the reactor thread.
// Limits:   rounds take at most about a tenth of the directory's time.
class BarrierRounds {
 public:
  // What became of the tombstones that were known when a round began.
  enum class Outcome : uint8_t {
    kApplied,    // by every member
    kStored,     // a member lacks them, and the keepers have them
    kNotStored,  // a member lacks them, and the journals of all keepers have failed
    kRepeat,     // a member has dropped out, so the next round stores them
  };

  BarrierRounds(DirectoryState& state, NodeChannel& channel)
      : state_(state), members_(state.members()), channel_(channel) {}

  void on_connected(NodeId node);
  void on_ack(NodeId node, const BarrierAck& ack);
  // The node was sent a free order for the tombstone with this sequence.
  void on_order(NodeId node, uint64_t sequence);
  // The nodes that may keep it can forget it.
  void release(const Tombstone& tombstone);

  void want_round() { is_wanted_ = true; }
  bool is_due(uint64_t now_ns) const { return !is_running_ && next_deadline_ns() <= now_ns; }
  void begin(uint64_t now_ns);
  // Notices deaths, and repeats barriers.
  void step();
  bool is_over(uint64_t now_ns) const { return is_running_ && next_deadline_ns() <= now_ns; }
  Outcome finish();
  uint64_t next_deadline_ns() const;

  // The directory has heard of all stored tombstones, and may tell returning nodes so.
  void set_complete();
  bool has_history() const { return has_history_; }
  bool is_witness(NodeId node) const;
  // Not less than what the node's clock showed at `time_ns`, before the last round; 0: unknown.
  Version clock_at(NodeId node, uint64_t time_ns) const;

 private:
  // Ten times what a message to a node and its answer cost the directory.
  static constexpr uint64_t kNsPerNode = 20'000;
  // How often in one round orders may cause another barrier to a node.
  static constexpr uint32_t kRepeatsMax = 8;

  // A live node, since it last connected.
  struct Link {
    BarrierAck last;          // without its lists
    uint64_t in_flight = 0;   // the number of the barrier; 0: none
    uint64_t sent_ns = 0;     // of the last barrier
    bool is_awaited = false;  // by this round
    bool is_due = false;      // it needs a further barrier
    uint32_t repeats = 0;
    bool has_missed = false;  // it did not apply the last round's tombstones
    bool has_finished_round = false;
    bool is_keeper = false;
    bool may_keep_any = false;
    uint64_t kept_sequence = 0;  // it was told to keep the tombstones up to this one
    uint64_t member_change = 0;  // it was sent the members up to this change
    std::deque<Tombstone> releases;
  };

  void learn(NodeId node, Link& link, const BarrierAck& ack);
  void await(NodeId node, Link& link);
  void stop_awaiting(Link& link);
  void send(NodeId node, Link& link);
  bool will_be_missed() const;
  void choose_keepers();
  void forget_dead_nodes();
  bool is_stored() const;

  DirectoryState& state_;
  Members& members_;
  NodeChannel& channel_;

  std::map<NodeId, Link> links_;
  std::vector<NodeId> due_;  // whose links may be due
  bool has_history_ = false;
  bool is_complete_ = false;

  bool is_wanted_ = false;
  bool is_running_ = false;
  size_t awaited_ = 0;
  uint64_t last_number_ = 0;
  uint64_t next_round_ns_ = 0;
  uint64_t give_up_ns_ = 0;
  uint64_t round_sequence_ = 0;   // the last tombstone of this round, or of the last one
  uint64_t round_change_ = 0;     // the same for the members' changes
  Version round_ = 0;             // when that round began
  uint64_t stored_sequence_ = 0;  // the keepers get the tombstones up to this one
};

}  // namespace obj::directory
