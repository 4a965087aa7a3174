// SPDX-License-Identifier: Apache-2.0
// node/replicas/replication.hh -- a node's side of the replication topic. It routes the
// reconciler's messages to the keeper, the open puts, the drainer and the pool, and reports the
// node's room.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "node/base/pool_mode.hh"
#include "node/delete/delete_agent.hh"
#include "node/members/membership.hh"
#include "node/put/commit_agent.hh"
#include "node/replicas/drainer.hh"
#include "node/replicas/pool_giver.hh"
#include "node/replicas/pool_host.hh"
#include "node/replicas/put_digests.hh"
#include "node/replicas/replica_keeper.hh"
#include "node/replicas/replicator.hh"

namespace obj {

// Lifetime: everything in `Parts` must outlive it.  Threads: the reactor thread.
class Replication : public Replicator, private directory::TopicListener, private ReconcilerLink {
 public:
  struct Parts {
    const ClusterParts& node;
    directory::DirectoryClient& directory;
    Membership& membership;
    PullDriver& pulls;
    DeleteAgent& deletes;
    ReplicaKeeper::Report report;
    const uint64_t& now_ns;  // the time of the current step
  };
  using Members = std::vector<replication::MemberInfo>;

  Replication(const Parts& parts, std::string failure_domain, PoolMode pool, uint64_t seed);

  void on_admitted() { timer_.wake(); }
  // Call it at the end of each turn.
  void flush();

  // Replicator.
  void set_version_apart(bool is_pending) override;
  void set_put_events(PutEvents events) override { put_events_ = std::move(events); }
  void replicate(const Placement& object, bool is_withdrawn) override {
    send(replication::Request{object.id, object.origin, replication::Purpose::kPut, is_withdrawn});
  }
  bool has_commits() const override {
    return (directory_.leader_features() & directory::wire::kFeatureCommits) != 0;
  }
  void begin(const Placement& staged) override { commits_.begin(staged); }
  void commit(const directory::PutName& put) override {
    commits_.send(directory::commits::Commit{put});
  }
  void abort(const directory::PutName& put) override {
    commits_.send(directory::commits::Abort{put});
  }
  std::string why_no_leader() const override;
  std::string why_no_help() const override { return giver_.why_no_help(); }
  bool has_given(const ObjectId& id) const override {
    return giver_.given_ids().contains(id) && is_connected() && !directory_.is_deleting(id);
  }
  bool has_given_any() const override { return !giver_.given_ids().empty(); }
  void forget_given(const ObjectId& id) override { giver_.forget_given(id); }
  void start_drain(bool may_evict, uint64_t now_ns) override;
  void cancel_drain() override;
  const DrainStatus& drain_status() const override { return drainer_.status(); }

  void on_fetched(const ObjectId& id, session::Outcome outcome) { keeper_.on_fetched(id, outcome); }
  // The node is shutting down, so it takes and confirms no copy any more.
  void stop() {
    is_stopping_ = true;
    follow_drain();
  }

  // Before the first step.
  void set_scopes(std::function<ScopeRoom(ScopeId)> room_of) { pool_.room_of = std::move(room_of); }
  // The node is about to stop. It takes no more puts and no more copies.
  void close() {
    host_.close();
    must_tell_ = true;
  }
  bool is_closed() const override { return host_.is_closed(); }
  Drainer& drainer() { return drainer_; }
  PoolGiver& giver() { return giver_; }
  CommitAgent& commits() { return commits_; }
  const CommitAgent& commits() const { return commits_; }
  const PoolGiver& giver() const { return giver_; }
  PoolHost& host() { return host_; }
  const PoolHost& host() const { return host_; }

  // ---- for operators ---------------------------------------------------------------------------
  const std::string& failure_domain() const { return failure_domain_; }
  // Partial while this node has no word from a leader.
  replication::Summary summary() const;
  const ReplicaCounters& counters() const { return keeper_.counters(); }
  // Calls `done` from a later step, with no members if the connection ends first.
  void list_members(std::function<void(const Members&)> done);

 private:
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;
  void send(const replication::ToDirectory& message) override { outbox_.push_back(message); }
  bool is_connected() const override { return membership_.is_admitted(); }
  bool has_pool() const override;

  void take(replication::Order order);
  void take(const replication::GuestOrder& order) { keeper_.on_order(order, host_); }
  void take(const replication::Declined& declined) { giver_.on_declined(declined); }
  void take(const replication::Answer& answer);
  void take(const replication::HeirLost&) { drainer_.start_over(); }
  void take(const replication::Summary& summary) { summary_ = summary; }
  void take(const replication::MemberInfo& member);

  void run(uint64_t now_ns);
  void start_session();
  void end_listings();
  void follow_drain();
  replication::NodeState state() const;
  bool is_state_due();
  void send_state();
  bool has_vacancy() const { return host_.takes_guests() && has_pool(); }

  const ClusterParts parts_;
  directory::DirectoryClient& directory_;
  const Membership& membership_;
  const uint64_t& now_ns_;
  const std::string failure_domain_;
  Timer timer_;
  PutDigests digests_;
  ReplicaKeeper keeper_;
  PutEvents put_events_;
  Drainer drainer_;
  PoolParts pool_;
  PoolHost host_;
  PoolGiver giver_;
  bool is_draining_ = false;
  bool is_stopping_ = false;
  CommitAgent commits_;

  // Messages wait for the timer, because a release order must be judged by the current time.
  std::vector<replication::ToNode> inbox_;
  std::vector<replication::ToDirectory> outbox_;
  bool is_new_session_ = false;  // it starts when the leader has admitted this node
  bool must_tell_ = false;
  bool told_vacancy_ = false;
  replication::NodeState told_;
  uint64_t compare_at_ns_ = 0;
  replication::Summary summary_{.is_partial = true};
  std::deque<std::function<void(const Members&)>> listings_;
  Members members_;  // of the first listing, so far
};

}  // namespace obj
