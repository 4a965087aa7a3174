// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/staging.hh -- has the copies of a replicated or durable put made before
// it takes effect, and stores the commits of durable ones. See "Staged puts" in
// docs/internals/writes.md.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "directory/server/member_service.hh"
#include "directory/server/replicas/replication_service.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/write_messages.hh"

namespace obj::directory {

// The reconciler chooses the holders as for any put, and knows a staged one by its staged_key().
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class Staging {
 public:
  // An entry of DecisionTable::kCommits.
  struct Commit {
    PutName put{};
    std::vector<NodeId> holders{};  // in memory: those that have not published
    bool is_repair = false;         // only release 0.5 has stored such a commit

    static auto fields(auto& m) { return std::tie(m.put, m.holders, m.is_repair); }
  };
  enum class Progress : uint8_t { kCopying, kShort, kComplete, kNotStored };

  // `on_progress` hears of each put whose progress() may have changed.
  Staging(DirectoryState& state, NodeChannel& channel, MemberService& members,
          ReplicationService& replicas, std::function<void(const ObjectId&)> on_progress);

  // A crash may bring the records of a durable put to light before its write is decided. That does
  // no harm only if it has one copy and replaces nothing.
  static bool needs_commit(const AttributesRef& attributes) {
    return attributes.is_durable() && (attributes->replicas > 1 || attributes.is_replacing());
  }

  // ---- copies ----------------------------------------------------------------------------------

  void begin(const writes::Begin& begin);
  void take(NodeId from, const writes::Staged& staged);
  // REQUIRES of these two: the put has begun, and not ended.
  [[nodiscard]] Progress progress(const PutName& put) const;
  // Returns the nodes that have a copy, or with `is_void` none. The others drop what they have.
  std::vector<NodeId> end(const PutName& put, bool is_void);
  // The node drops its staged copy.
  void drop(NodeId node, const PutName& put) { members_.order(node, Tombstone::of_staged(put)); }

  // ---- commits ---------------------------------------------------------------------------------

  // From then on, the holders' records outlast a crash. Returns the store's change.
  uint64_t commit(const PutName& put, const std::vector<NodeId>& holders);
  // Reminds a joining member of its commits.
  void on_hello(NodeId node);
  // Forgets the holders that are gone, or present while no write of the name is open.
  void trim(const std::function<bool(const ObjectId&)>& is_open);
  void on_published(NodeId node, const PutName& put);

  void on_disconnected(NodeId node);
  void on_epoch();
  void step();

 private:
  struct Copies {
    [[nodiscard]] NodeId writer() const { return source.location.node.node; }

    PutSource source;
    std::set<NodeId> ordered{};    // may have a staged copy
    std::set<NodeId> confirmed{};  // have one, on their present connection
    bool is_short = false;         // of nodes or room
    bool is_unstored = false;
  };
  // An order that waits for the store.
  struct Unsent {
    NodeId node;
    writes::Stage order;
    uint64_t change;
  };

  void ask_reconciler(const PutName& put, bool is_withdrawn);
  std::optional<replication::PutView> describe(const ObjectId& key);
  bool divert(NodeId node, const replication::ToNode& message);
  void order(NodeId node, const PutName& put, uint64_t number);

  DirectoryState& state_;
  NodeChannel& channel_;
  MemberService& members_;
  ReplicationService& replicas_;
  const std::function<void(const ObjectId&)> on_progress_;
  std::map<PutName, Copies> puts_;
  std::map<ObjectId, PutName> keys_;  // of those, by staged_key()
  std::deque<Unsent> unsent_;
  std::map<PutName, std::vector<NodeId>> commits_;
};

}  // namespace obj::directory
