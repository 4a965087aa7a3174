// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/write_service.hh -- the leader's side of Topic::kWrites: it gives each
// name to one put, replace or delete at a time. See docs/internals/writes.md.
//
//                      no other node has a copy
//   Claims --> waiting ---------------------------------------------------------> short turn
//               |  | |  only readers have copies                                   ^     |
//               |  | '------------------------------------------> Revoking --------'     |
//               |  |  something of value goes                      ^   |                 |
//               |  '-----------> Asking --> Deciding --> Committing    '--> Linking      |
//               |  it needs copies ^                       ^                   v         |
//               '--> Staging ------'                       |                Granted      |
//                                                        Resume                v  kEnded v
//                                                                            the next claim
//
// The writer is bound from the end of Asking on. Before that, and in a short turn, it may decline.
// Answers about the name wait from Revoking on.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <vector>

#include "directory/server/directory_service.hh"
#include "directory/server/writes/staging.hh"
#include "directory/server/writes/write_rules.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class WriteService : public DirectoryService {
 public:
  WriteService(DirectoryState& state, NodeChannel& nodes, MemberService& members,
               MissingObjects& missing, ReplicationService& replicas, ClusterFolders& folders);

  // The table wants the node to carry out this order.
  void on_order(NodeId node, const FreeOrder& order);
  // These two are described in MemberService::Events.
  void on_hello(NodeId node) { staging_.on_hello(node); }
  void on_unlinked(NodeId node, const std::deque<OrderQueues::Item>& unapplied);
  // As that of FolderHost.
  [[nodiscard]] bool is_writing(const ObjectId& id, ScopeId scope) const;

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_epoch() override;
  void step(uint64_t now_ns) override;
  [[nodiscard]] uint64_t next_deadline_ns() const override;

 private:
  using Claim = writes::Claim;
  using Verdict = writes::Verdict;
  using Nodes = std::vector<NodeId>;
  template <class Value>
  using ByName = std::unordered_map<ObjectId, Value, SeededIdHash>;

  // After so long, a staged put lets a delete of its name pass. One that lacks nodes or room lets
  // every write pass.
  static constexpr uint64_t kYieldNs = 200'000'000;

  struct Waiting {
    NodeId node;
    Claim claim;
    Version decided = 0;    // the version of a write that is resumed
    bool has_call = false;  // see writes::Resume
    Verdict told{};
  };
  // A write that takes more than one round trip.
  struct Write {
    enum class Stage : uint8_t {
      kStaging,
      kAsking,      // the writer
      kDeciding,    // the other holders of its put
      kCommitting,  // a durable put
      kRevoking,
      kLinking,  // the other holders, so that all show the put when its call returns
      kGranted,  // the writer
    };

    [[nodiscard]] PutName put() const { return {claim.id, version}; }

    uint64_t number;
    NodeId writer;
    Claim claim;
    Stage stage;
    uint64_t moved_ns;      // when it entered its stage
    Version version = 0;    // 0: its writer has not named one
    AttributesRef old{};    // of the put that it removes
    Nodes holders{};        // that will get its grant
    Nodes awaited{};        // that owe an answer in this stage
    Nodes revoked{};        // that were sent a revoke
    size_t revokes = 0;     // without an answer
    uint64_t change = 0;    // of the store that must be durable
    uint64_t sync = 0;      // the last one that it waits for
    NodeId left = kNoNode;  // a holder whose connection has ended
    bool is_short = false;  // it skips the decision, and ends in a short turn
    bool is_resumed = false;
    bool has_revoked = false;
  };
  // The turns that a node had when its connection ended.
  struct Unreported {
    uint64_t life = 0;  // see membership::Hello
    std::vector<ObjectId> puts{};
    std::vector<Tombstone> deletes{};
    bool has_turns = true;
  };

  bool take(NodeId from, writes::Claims& claims);
  bool take(NodeId from, writes::Resume& resume);
  bool take(NodeId from, const writes::Begin& begin);
  bool take(NodeId from, const writes::Staged& staged);
  bool take(NodeId from, const writes::Replies& replies);
  bool take(NodeId from, const writes::Ends& ends);
  bool take(NodeId from, const writes::Applied& applied);
  bool take(NodeId from, const writes::Unsynced& unsynced);
  void on_ended(NodeId node, const ObjectId& id);
  void on_declined(NodeId node, const ObjectId& id);
  void on_applied(const OrderQueues::Item& item);

  [[nodiscard]] std::optional<Verdict> find_rival(const ObjectId& id) const;
  Verdict begin(NodeId writer, Claim& claim);
  AttributesRef put_of(const ObjectId& id, const Located& shown);
  bool is_prepared(NodeId writer, const Claim& claim, const AttributesRef& old);
  Write& open(NodeId writer, Claim claim, Write::Stage stage);
  void grant_short(NodeId writer, Claim& claim, Located before);
  void resume(const ObjectId& id);
  void serve(const ObjectId& id);

  Write* find(const ObjectId& id);
  void enter(Write& write, Write::Stage stage);
  void advance(Write& write);
  void end_staging(Write& write);
  bool revoke(Write& write);
  void hold_answers(const Write& write);
  void revoke_at(NodeId node, Write& write, const Tombstone& older);
  void revoke_at_joining(const Claim& claim, const Tombstone& older);
  void hide(Write& write, const Tombstone& older);
  [[nodiscard]] static NodeId swapper_of(const Write& write);
  [[nodiscard]] uint64_t note_removal();
  uint64_t begin_sync();
  void grant(Write& write);
  void grant_writer(Write& write);
  void abort(Write& write, std::optional<Verdict> verdict);
  void finish(Write& write);
  void end_turn(const ObjectId& id);

  void leave(NodeId node, Write& write);
  void note_unreported_turns(NodeId node);
  bool settle(NodeId node, Unreported& unreported);
  void review();

  DirectoryState& state_;
  MemberService& members_;
  OrderQueues& queues_;
  MissingObjects& missing_;
  replication::Reconciler& reconciler_;
  Turns& turns_;
  ClusterFolders& folders_;
  WriteRules rules_;
  Staging staging_;

  ByName<std::list<Waiting>> waiting_{16, SeededIdHash::random()};  // none is empty
  ByName<Write> writes_{16, SeededIdHash::random()};
  std::vector<ObjectId> due_;  // their write may advance, or their next claim be served
  std::deque<std::pair<ObjectId, uint64_t>> storing_;  // with the change that a write waits for
  uint64_t last_number_ = 0;                           // of writes and syncs
  uint64_t review_ns_ = 0;
  Write* hiding_ = nullptr;  // the table's orders are for this write

  std::set<NodeId> unsynced_;
  std::map<uint64_t, size_t> syncs_;  // with the answers that each lacks
  std::map<NodeId, Unreported> unreported_;
};

}  // namespace obj::directory
