// SPDX-License-Identifier: Apache-2.0
// directory/server/claim_service.hh -- lets one of several exclusive puts of an id be sealed.
//
// A node claims the id before it seals. The claim stands in for the object until its copy is
// reported. Other claimants retry meanwhile, so a loser can read the winner's object at once.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <unordered_map>

#include "base/seeded_id_hash.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/wire/claim_message.hh"
#include "directory/server/delete_coordinator.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class ClaimService : public DirectoryService, private ObjectObserver {
 public:
  ClaimService(DirectoryState& state, NodeChannel& nodes, MissingObjects& missing,
               DeleteCoordinator& deletes);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_epoch() override;
  void step(uint64_t now_ns) override;

 private:
  struct Claim {
    NodeId node = kNoNode;
    uint64_t ends_ns = 0;  // by then its node has reported the object, or is lost
    Version sealed = 0;    // 0: not yet
  };
  struct Ending {
    ObjectId id;
    uint64_t ends_ns;
  };

  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  wire::ClaimMessage decide(NodeId claimant, const ObjectId& id);
  NodeId silent_holder(const ObjectId& id) const;
  void on_done(NodeId claimant, const ObjectId& id, Version sealed);

  DirectoryState& state_;
  NodeChannel& nodes_;
  MissingObjects& missing_;
  DeleteCoordinator& deletes_;
  std::unordered_map<ObjectId, Claim, SeededIdHash> claims_{16, SeededIdHash::random()};
  std::deque<Ending> endings_;  // the earliest first; some are outdated
};

}  // namespace obj::directory
