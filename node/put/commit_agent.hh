// SPDX-License-Identifier: Apache-2.0
// node/put/commit_agent.hh -- the node's side of Topic::kCommits: it reports this node's staged
// puts to the leader, and stages and publishes those of others. See docs/internals/replace.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>

#include "directory/client/directory_client.hh"
#include "directory/commit_messages.hh"
#include "directory/topic.hh"
#include "node/base/node_parts.hh"
#include "node/members/return_review.hh"
#include "node/put/staged_fetches.hh"
#include "node/replicas/pool_host.hh"

namespace obj {

class Replication;

// It decides nothing: a staged copy stays until the leader has it published or dropped.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class CommitAgent : private directory::TopicListener {
 public:
  CommitAgent(NodeParts& parts, ClusterParts& cluster, Replication& replication);

  void begin(const Placement& staged);
  void send(const directory::commits::ToLeader& message) { mail_.add(message); }
  // Call it at the end of each turn.
  void flush() {
    if (!mail_.empty()) send_mail();
  }
  // Ends the fetches that a removal covers. Call it before the removal is carried out.
  void on_removal(const directory::Tombstone& tombstone);
  // Ends all fetches without a reply.
  void cancel_fetches();
  [[nodiscard]] size_t reads_in_flight() const { return fetches_.reads_in_flight(); }
  // The node stops, so it ends the stages that it has not confirmed.
  void refuse_fetches();

 private:
  using PutName = directory::PutName;

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;

  void take(const directory::commits::Stage& order);
  void take(const directory::commits::Refused& refused) const;
  void take(const directory::commits::Publish& publish);
  void take(const directory::commits::Settled& settled);

  void on_fetched(const PutName& put, replication::Reply reply, const std::string& why);
  void answer(const PutName& put, uint64_t number, replication::Reply reply,
              const std::string& why);
  void confirm(const PutName& put, uint64_t number);
  [[nodiscard]] bool is_needless(const directory::commits::Publish& publish) const;
  void send_mail();

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  ReturnReview& review_;
  Replication& replication_;
  StagedFetches fetches_;
  std::map<PutName, uint64_t> fetching_;  // with the number of the latest order
  std::set<PutName> unsettled_;           // staged on earlier connections
  uint64_t store_ = 0;                    // the last leader's decision store; 0: there was none
  bool is_doubted_ = false;               // the next leader cannot know of their commits
  uint64_t connection_ = 0;
  directory::TopicBatch<directory::commits::ToLeader> mail_;
};

}  // namespace obj
