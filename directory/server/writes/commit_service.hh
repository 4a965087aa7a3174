// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/commit_service.hh -- the leader's side of Topic::kCommits: it has the
// copies of a replacing put staged, and then commits or drops them. See docs/internals/replace.md.
//
//            Begin              Commit: the claim lasts, and its condition holds
//   (none) ---------> staging ---------------------------------------------------> CommitLog
//                        |
//                        '--> (none): Abort, a delete, a rival, or the end of the writer's
//                        connection
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>

#include "directory/commit_messages.hh"
#include "directory/server/replicas/replication_service.hh"
#include "directory/server/writes/claim_service.hh"
#include "directory/server/writes/commit_log.hh"

namespace obj::directory {

// The reconciler chooses the holders as for any put, and knows a staged one by its staged_key().
//
// Lifetime: all of `Parts` must outlive it.  Threads: the directory's reactor thread.
class CommitService : public DirectoryService {
 public:
  struct Parts {
    MemberService& members;
    ClaimService& claims;
    ReplicationService& replicas;
    CommitLog& log;
  };

  CommitService(DirectoryState& state, NodeChannel& channel, const Parts& parts);

  // The leader has decided to remove what the tombstone covers.
  void on_removal(const Tombstone& tombstone, bool is_delete);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override { on_disconnected(node.node); }
  void on_disconnected(NodeId node) override;
  void on_member_removed(NodeId node) override { parts_.log.on_member_removed(node); }
  void on_epoch() override;
  void step(uint64_t now_ns) override;

 private:
  using Why = commits::Refused::Why;

  // A comparison that stays open for so long ends the put's claim, so that its writer can fail.
  static constexpr uint64_t kCompareNs = 2'000'000'000;

  struct Staging {
    [[nodiscard]] NodeId source_node() const { return source.location.node.node; }

    PutSource source;
    std::set<NodeId> ordered{};    // may have a staged copy
    std::set<NodeId> confirmed{};  // have one, on their present connection
  };
  // An order that waits for the store.
  struct Unsent {
    NodeId node;
    commits::Stage order;
    uint64_t change;
  };

  void take(NodeId from, const commits::Join& /*join*/) { parts_.log.on_joined(from); }
  void take(NodeId from, const commits::Begin& begin);
  void take(NodeId from, const commits::Staged& staged);
  void take(NodeId from, const commits::Commit& commit);
  void take(NodeId from, const commits::Abort& abort);
  void take(NodeId from, const commits::Published& published) {
    parts_.log.on_published(from, published);
  }

  bool is_writer(NodeId node, const PutName& put) const;
  void ask_reconciler(const PutName& put, bool is_withdrawn);
  std::optional<replication::PutView> describe(const ObjectId& key);
  bool divert(NodeId node, const replication::ToNode& message);
  void order(NodeId node, const PutName& put, uint64_t number);
  void decide(const PutName& put, uint64_t until_ns);
  void refuse(const PutName& put, Why why);
  void end(const PutName& put);
  void tell(NodeId node, const commits::ToNode& message);

  DirectoryState& state_;
  NodeChannel& channel_;
  const Parts parts_;
  std::map<PutName, Staging> staging_;
  std::map<ObjectId, PutName> keys_;      // of those, by staged_key()
  std::map<PutName, uint64_t> deciding_;  // with the time at which each is refused
  std::deque<Unsent> unsent_;
};

}  // namespace obj::directory
