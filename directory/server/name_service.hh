// SPDX-License-Identifier: Apache-2.0
// directory/server/name_service.hh -- lists the objects of the cluster, page by page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>

#include "base/listing.hh"
#include "directory/listed.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/folders/cluster_folders.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/replicas/reconciler.hh"
#include "directory/server/table/directory_state.hh"

namespace obj::directory {

// It remembers nothing between two pages: the cursor comes with each query. A first page waits for
// the open turns.
//
// Threads: the directory's reactor thread.
// Limits:  each part of a page visits at most kVisitsMax objects.
class NameService : public DirectoryService {
 public:
  static constexpr uint32_t kVisitsMax = 2048;
  // A member that has stopped delays a listing by so much, until it is absent.
  static constexpr uint64_t kFlushTimeoutNs = 250'000'000;

  NameService(DirectoryState& state, NodeChannel& nodes, uint64_t epoch, MissingObjects& missing,
              const replication::Reconciler& reconciler, ClusterFolders& folders);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override { on_disconnected(node.node); }
  void on_disconnected(NodeId node) override;
  void on_epoch() override { waiting_.clear(); }
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override;

 private:
  static constexpr size_t kWaitingMax = 4096;

  struct Waiting {
    NodeId node;
    ListRequest request;
    uint64_t turns;  // the last batch that it waits for
    uint64_t deadline_ns;
  };

  [[nodiscard]] bool can_flush_for(NodeId node) const;
  [[nodiscard]] uint64_t next_answer_ns() const;
  void answer(NodeId node, const ListRequest& request, std::optional<uint64_t> turns);
  [[nodiscard]] bool is_rebuilding() const;
  bool answer_found_file(NodeId node, const ListRequest& request);
  ListPage page_of(const ListQuery& query);
  bool is_selected(const ListQuery& query, const ObjectId& id) const;
  [[nodiscard]] bool can_tell_gaps(const ListQuery& query) const;
  std::optional<ListedObject> find(const ListQuery& query, const std::string& name, uint32_t& gaps);
  void add_names(const ListQuery& query, PageBuilder& builder);
  void add_unnamed(const ListQuery& query, PageBuilder& builder);
  void add_lost(const ListQuery& query, PageBuilder& builder);

  DirectoryState& state_;
  NodeChannel& nodes_;
  const uint64_t epoch_;
  MissingObjects& missing_;
  const replication::Reconciler& reconciler_;
  ClusterFolders& folders_;
  std::deque<Waiting> waiting_;  // the earliest first
};

}  // namespace obj::directory
