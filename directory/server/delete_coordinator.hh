// SPDX-License-Identifier: Apache-2.0
// directory/server/delete_coordinator.hh -- runs a cluster delete from its request to its reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "directory/server/directory_state.hh"
#include "directory/server/open_deletes.hh"
#include "directory/server/roll_call.hh"
#include "directory/wire/message_writer.hh"

namespace obj::directory {

// The server's connections, as DeleteCoordinator needs them. send_to() and disconnect() ignore a
// peer that is not connected.
class PeerConnections {
 public:
  virtual ~PeerConnections() = default;
  virtual bool is_connected(PeerId peer) const = 0;
  // The peer is connected and has registered as a node.
  virtual bool is_node(PeerId peer) const = 0;
  virtual bool has_node_other_than(PeerId peer) const = 0;
  virtual std::vector<PeerId> nodes() const = 0;
  virtual void send_to(PeerId peer, std::span<const std::byte> message) = 0;
  virtual void disconnect(PeerId peer, const Error& why) = 0;
};

// A delete has up to three phases before its reply:
//
//   1. The known holders are ordered to delete their copies.
//   2. If a copy may be unreported, a flush barrier (RollCall) makes nodes send their reports, and
//      the ids that had no holder are deleted again.
//   3. The reply waits until the holders have confirmed (OpenDeletes).
//
// Lifetime: `state` and `peers` must outlive it.
// Threads:  the reactor thread.
class DeleteCoordinator {
 public:
  // `lease_ms`: how long a barrier waits for a node.
  DeleteCoordinator(DirectoryState& state, PeerConnections& peers, uint32_t lease_ms,
                    uint64_t now_ns)
      : state_(state), peers_(peers), lease_ns_(uint64_t{lease_ms} * 1'000'000), now_ns_(now_ns) {}

  // A client with too many unanswered deletes is disconnected.
  void on_request(PeerId client, uint64_t cookie, std::span<const ObjectId> ids);
  void on_barrier_ack(PeerId node, uint64_t number) { barrier_.answered(node, number); }
  void on_peer_down(PeerId peer) { barrier_.gone(peer); }

  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;

 private:
  void defer_unknown(std::vector<uint32_t>& holders) const;
  bool needs_barrier(PeerId client, std::span<const ObjectId> ids) const;
  void begin_barrier();
  std::vector<PeerId> barrier_nodes() const;
  void retry_unknown(Delete& request);
  void await_holders(PeerId client, uint64_t cookie, std::span<const ObjectId> ids,
                     const std::vector<uint32_t>& holders);
  void reply(PeerId client, uint64_t cookie, const std::vector<uint32_t>& holders);

  DirectoryState& state_;
  PeerConnections& peers_;
  const uint64_t lease_ns_;
  uint64_t now_ns_;
  RollCall barrier_;
  OpenDeletes unconfirmed_;

  // Scratch, so that a delete costs no allocation.
  wire::MessageWriter writer_;
  std::vector<uint32_t> holders_;  // how many nodes hold each id
};

}  // namespace obj::directory
