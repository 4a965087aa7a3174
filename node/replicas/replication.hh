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
#include "node/base/config.hh"
#include "node/base/node_parts.hh"
#include "node/members/membership.hh"
#include "node/replicas/drainer.hh"
#include "node/replicas/pool_giver.hh"
#include "node/replicas/pool_host.hh"
#include "node/replicas/put_digests.hh"
#include "node/replicas/replica_keeper.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Replication : private directory::TopicListener {
 public:
  // How often open requests and orders are checked for deadlines and deletes.
  static constexpr uint64_t kCheckEveryNs = 100'000'000;
  // Nodes that have lost their leader redial within this time.
  static constexpr uint64_t kRejoinNs = 3'000'000'000;

  using Members = std::vector<replication::MemberInfo>;

  Replication(NodeParts& parts, ClusterParts& cluster, std::string failure_domain, PoolMode pool,
              uint64_t seed);

  void on_admitted() { timer_.wake(); }
  // Call it at the end of each turn.
  void flush();
  // A change of this node's state waits for the message that takes the news of cache objects.
  void add_state_to_bundle();

  // Asks that enough nodes keep the sealed object, or withdraws that request.
  void replicate(const ObjectId& id, uint32_t origin, bool is_withdrawn) {
    send(replication::Request{id, origin, replication::Purpose::kPut, is_withdrawn});
  }
  // Returns a sentence with the cause, or "" if this node reaches the leader.
  std::string why_no_leader() const;
  // The message is lost if the connection is down or ends first.
  void send(const replication::ToDirectory& message) { outbox_.push_back(message); }
  // The messages that the next flush() sends.
  const std::vector<replication::ToDirectory>& outbox() const { return outbox_; }
  bool is_connected() const { return membership_.is_admitted(); }
  // The node is connected, and has repeated its requests on this connection.
  bool has_session() const { return is_connected() && !is_new_session_; }
  // The leader hears what the node offers to guests.
  bool has_vacancy() const { return host_.takes_guests() && has_session(); }
  // The node drains or shuts down.
  bool is_draining() const { return is_draining_; }
  // A drain that runs goes on. A drained node checks all its objects again.
  void start_drain(uint64_t now_ns);
  void cancel_drain();

  // The node is shutting down, so it takes and confirms no copy any more.
  void stop() {
    is_stopping_ = true;
    follow_drain();
  }

  // The node is about to stop. It takes no more puts and no more copies.
  void close();
  bool is_closed() const { return host_.is_closed(); }

  ReplicaKeeper& keeper() { return keeper_; }
  Drainer& drainer() { return drainer_; }
  const Drainer& drainer() const { return drainer_; }
  PoolGiver& giver() { return giver_; }
  const PoolGiver& giver() const { return giver_; }
  PoolHost& host() { return host_; }
  const PoolHost& host() const { return host_; }

  // ---- for operators ---------------------------------------------------------------------------
  const std::string& failure_domain() const { return failure_domain_; }
  // The summary is partial until this node has heard from a leader.
  replication::Summary summary() const;
  const ReplicaCounters& counters() const { return keeper_.counters(); }
  // Calls `done` from a later step, with no members if the connection ends first.
  void list_members(std::function<void(const Members&)> done);

 private:
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;

  void take(const replication::Order& order) { keeper_.on_order(order); }
  void take(const replication::GuestOrder& order) { keeper_.on_order(order); }
  void take(const replication::Declined& declined) { giver_.on_declined(declined); }
  void take(const replication::Answer& answer);
  void take(const replication::OrderAdvanced& advanced) { drainer_.on_advanced(advanced); }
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

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  Membership& membership_;
  const std::string failure_domain_;
  Timer timer_;
  PutDigests digests_;
  ReplicaKeeper keeper_;
  Drainer drainer_;
  PoolHost host_;
  PoolGiver giver_;
  bool is_draining_ = false;
  bool is_stopping_ = false;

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
