// SPDX-License-Identifier: Apache-2.0
// node/cluster/delete_agent.hh -- the node's side of the directories' barriers: it keeps tombstones
// and members, reports them again, and acknowledges when its deletes are durable. See
// docs/internals/deletes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "directory/barrier.hh"
#include "directory/client/directory_client.hh"
#include "node/cluster/cluster_parts.hh"
#include "node/cluster/return_review.hh"
#include "node/cluster/saved_clock.hh"

namespace obj {

struct DeleteOptions {
  // The cluster's only directory runs in this process, so no delete has returned without it.
  bool runs_only_directory = false;
  UnconfirmedPolicy unconfirmed = UnconfirmedPolicy::kWithhold;
};

// Lifetime: the arguments must outlive it.  Threads: the reactor thread.
class DeleteAgent : private directory::TopicListener {
 public:
  // `subscribe_pulls`: subscribes to the objects that are pulled from cached locations, and says
  // whether there were any.
  DeleteAgent(const ClusterParts& parts, directory::DirectoryClient& directory,
              DirectoryQueries& queries, const DeleteOptions& options,
              std::function<bool()> subscribe_pulls);

  bool is_idle() const {
    for (const Exchange& exchange : exchanges_) {
      if (exchange.is_new || exchange.has_news) return false;
    }
    return !holds_inventory_ && review_.is_idle();
  }
  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;
  // The node serves nobody any more, so deletes need not wait for its lease to expire.
  void say_goodbye();

  ReturnReview& review() { return review_; }
  // The latest round of barriers that this node has heard of, and the latest whose deletes a
  // directory has been able to order here.
  Version round_heard() const { return round_heard_; }
  Version round_applied() const { return round_applied_; }
  size_t tombstones() const { return parts_.tombstones.size(); }

 private:
  // How long the inventory waits for withheld records, once a directory is connected.
  static constexpr uint64_t kHoldInventoryNs = 5'000'000'000;

  // With one directory, on the present connection.
  struct Exchange {
    uint64_t number = 0;  // of the last barrier
    bool is_new = false;  // step() has not seen it yet
    bool has_more = false;
    bool has_all = false;
    bool has_subscribed = false;  // pulls have, when it arrived
    bool has_news = false;        // the directory must be asked for a barrier
    // What the directory is yet to be told.
    std::set<directory::NodeId> members;
    std::deque<ObjectId> tombstones;
  };

  // TopicListener.
  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_connected(size_t directory) override;

  void load_members();
  void merge(const directory::Member& member, const Exchange* source);
  void set_presence(directory::Presence presence);
  void keep(const directory::Tombstone& tombstone, const Exchange& source);
  void clear_suspects(Version version);
  void answer(size_t directory);
  void send(size_t directory, directory::BarrierAck ack);
  void take_backlog(Exchange& exchange, directory::BarrierAck& ack);

  const ClusterParts parts_;
  directory::DirectoryClient& directory_;
  const std::function<bool()> subscribe_pulls_;
  SavedClock saved_clock_;
  ReturnReview review_;
  std::map<directory::NodeId, directory::Member> members_;
  std::vector<Exchange> exchanges_;  // by directory
  Version round_heard_ = 0;
  Version round_applied_ = 0;
  bool has_history_ = false;
  bool is_stopping_ = false;
  bool holds_inventory_ = false;
  uint64_t hold_until_ns_ = kForeverNs;
};

}  // namespace obj
