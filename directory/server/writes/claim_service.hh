// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/claim_service.hh -- lets one replacing put of an id be sealed at a time.
//
// A node claims the id before it seals. The claim lasts until the removal of the older puts is
// decided, or the put has failed. Other claims queue meanwhile.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "directory/commit_messages.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/member_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/writes/commit_log.hh"
#include "directory/server/writes/delete_coordinator.hh"

namespace obj::directory {

// A member that is joining and lists this put, although it is deleted; kNoNode: there is none.
NodeId withdrawing_holder(DirectoryState& state, const ObjectId& id, const Located& located);

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class ClaimService : public DirectoryService {
 public:
  ClaimService(DirectoryState& state, NodeChannel& nodes, MissingObjects& missing,
               MemberService& members, DeleteCoordinator& deletes, const CommitLog& commits);

  // ---- for a put that is staged under its claim ------------------------------------------------
  // Returns false if the node's connection does not hold the claim for this put.
  bool begin_staging(NodeId node, const PutName& put);
  // kGranted: the claim lasts, and its condition holds now. kRetry: that is not known yet.
  wire::ClaimMessage::Kind check_commit(const PutName& put);
  // True if the put is conditional, or has lost its claim.
  bool has_condition(const PutName& put) {
    const Claim* const claim = find(put);
    return claim == nullptr || claim->condition.has_value();
  }
  // The put lacks nodes or room, so a rival may take its claim. Returns false if a rival has it.
  bool yield(const PutName& put);
  // Ends the claim of the id, if it belongs to this put.
  void end(const PutName& put);

  bool is_claimed(const ObjectId& id) const { return !claims_.empty() && claims_.contains(id); }
  // The member that a claim must wait for, because its put may outrank what the table shows.
  NodeId awaited_holder(const ObjectId& id, Version shown = 0) const;
  // Whether a delete of the id must wait.
  bool awaits_conditional_put(const ObjectId& id);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_disconnected(NodeId node) override;
  void on_epoch() override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override {
    return queue_.empty() ? kForeverNs : queue_.front().until_ns;
  }

 private:
  // A node uses no grant that is twice as old.
  static constexpr uint64_t kQueueNs = 250'000'000;

  struct Claim {
    NodeId node = kNoNode;
    uint64_t ends_ns = 0;          // by then its node has reported the object, or is lost
    Version sealed = 0;            // 0: not yet
    std::optional<PeerId> peer{};  // the connection on which it was granted
    std::optional<Version> condition{};
    Version deleted = 0;  // the id was deleted up to this version since the grant
    bool is_staging = false;
    bool is_yielding = false;
  };
  // A claim before its answer.
  struct Queued {
    NodeId node;
    wire::ClaimMessage request;
    uint64_t until_ns;
    uint64_t round = 0;  // the flush that it waits for; 0: none
  };
  struct Ending {
    ObjectId id;
    uint64_t ends_ns;
  };

  wire::ClaimMessage decide_replace(Queued& queued);
  wire::ClaimMessage compare(const ObjectId& id, Version wanted);
  bool has_all_reports(Queued& queued);
  Claim* find(const PutName& put);
  bool is_reported(const PutName& put);
  NodeId rival_of(const Queued& queued);
  void answer(NodeId node, const wire::ClaimMessage& request, wire::ClaimMessage message);
  void serve_queue();
  void on_done(NodeId claimant, const ObjectId& id, Version sealed);

  DirectoryState& state_;
  NodeChannel& nodes_;
  MissingObjects& missing_;
  MemberService& members_;
  DeleteCoordinator& deletes_;
  const CommitLog& commits_;
  std::unordered_map<ObjectId, Claim, SeededIdHash> claims_{16, SeededIdHash::random()};
  std::deque<Ending> endings_;  // the earliest first; some are outdated
  std::vector<Queued> queue_;   // the earliest first
};

}  // namespace obj::directory
