// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/replication_service.hh -- connects the reconciler to the directory's
// table and to the nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "directory/server/directory_service.hh"
#include "directory/server/replicas/reconciler.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"
#include "directory/topic.hh"

namespace obj::directory {

// Lifetime: `state` and `channel` must outlive it.  Threads: the directory's thread.
class ReplicationService : public DirectoryService,
                           private ObjectObserver,
                           private replication::ReconcilerHost {
 public:
  ReplicationService(DirectoryState& state, NodeChannel& channel, uint64_t seed);

  // The puts that are not in the table, because they are staged.
  struct Staging {
    std::function<std::optional<replication::PutView>(const ObjectId& key)> describe;
    // True: the message is about one of them, and has been dealt with.
    std::function<bool(NodeId, const replication::ToNode&)> divert;
  };

  // Call it before the first message.
  void set_staging(Staging staging) { staging_ = std::move(staging); }
  // `find` returns the nodes that are about to report their copies of the id's put.
  void set_publishers(std::function<std::vector<NodeId>(const ObjectId&)> find) {
    publishers_ = std::move(find);
  }
  replication::Reconciler& reconciler() { return reconciler_; }

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override { on_disconnected(node.node); }
  void on_disconnected(NodeId node) override;
  void on_epoch() override;
  void on_member_removed(NodeId node) override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override { return reconciler_.next_step_ns(); }

 private:
  void note_stop(NodeId node);
  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;

  std::optional<replication::PutView> describe(const ObjectId& id) override;
  bool has_any_put(const ObjectId& id) override { return state_.holdings().has_put(id); }
  bool is_leading() const override { return state_.is_leading(); }
  bool is_rebuilding() const override { return state_.rebuilding(); }
  bool is_settled() const override { return state_.is_settled(); }
  bool is_sweeping() const override { return state_.has_retired_copies(); }
  bool is_any_restarting() const override { return state_.is_any_restarting(); }
  bool expects_nodes() override;
  bool is_alive(NodeId node) const override;
  bool is_lost(NodeId node) const override;
  void send(NodeId node, const replication::ToNode& message) override;

  DirectoryState& state_;
  NodeChannel& channel_;
  replication::Reconciler reconciler_;
  Staging staging_;
  std::function<std::vector<NodeId>(const ObjectId&)> publishers_;
  std::pair<NodeId, uint64_t> last_stop_{};  // the last member that began to stop, and when
  bool do_several_stop_ = false;             // another one had begun just before it
  std::optional<bool> expects_nodes_;        // in this step
  std::map<NodeId, TopicBatch<replication::ToNode>> batches_;  // sent at the end of the step
};

}  // namespace obj::directory
