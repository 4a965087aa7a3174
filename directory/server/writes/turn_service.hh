// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/turn_service.hh -- the leader's side of Topic::kTurns: it gives a free
// name to one put at a time. See docs/internals/puts.md.
//
//          Claims, and no member              Ended
//          may hold the name
//   Free ------------------------> Turn ----------------------> Free, or the reported put has it
//                                   |
//                                   | the node's connection ends
//                                   v        the node returns, and has not crashed
//                                Missing ---------------------> the same
//                                   '-------------------------> Lost
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "directory/server/directory_service.hh"
#include "directory/server/member_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/writes/claim_service.hh"
#include "directory/server/writes/delete_coordinator.hh"
#include "directory/turn_messages.hh"

namespace obj::directory {

// It keeps no claim that must wait: the node claims again.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class TurnService : public DirectoryService {
 public:
  struct Parts {
    MissingObjects& missing;
    MemberService& members;
    DeleteCoordinator& deletes;
    const ClaimService& replaces;
  };

  TurnService(DirectoryState& state, NodeChannel& nodes, const Parts& parts);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override;
  void on_disconnected(NodeId node) override;
  void on_epoch() override;
  void step(uint64_t now_ns) override;
  [[nodiscard]] uint64_t next_deadline_ns() const override;

 private:
  // The names whose turns were open when a node's connection ended.
  struct Unreported {
    uint64_t life = 0;  // see membership::Hello
    std::vector<ObjectId> ids{};
  };

  bool take(NodeId from, turns::Claims& claims);
  bool take(NodeId from, const turns::Ended& ended);
  bool take(NodeId from, const turns::Stands& stands);

  void answer(NodeId node, std::vector<turns::Claim>& claims);
  turns::Verdict decide(NodeId claimant, const turns::Claim& claim);
  std::optional<turns::Verdict> look_at_copies(NodeId claimant, const ObjectId& id);
  void tell_waiting_nodes(NodeId writer, const turns::Claim& claim);
  void end_turns_of(NodeId node);
  bool settle(NodeId node, const Unreported& unreported);
  void tell(NodeId node, const turns::ToNode& message);

  DirectoryState& state_;
  NodeChannel& nodes_;
  const Parts parts_;
  Turns& turns_;
  std::vector<std::pair<NodeId, std::vector<turns::Claim>>> claims_;  // until the next step
  std::map<NodeId, uint64_t> void_at_ns_;  // when the grants of a lost connection are void
  std::map<NodeId, Unreported> unreported_;
  bool has_ended_any_ = false;  // after the other services' step, which may wait for that
};

}  // namespace obj::directory
