// SPDX-License-Identifier: Apache-2.0
// directory/server/name_service.hh -- lists the objects of the cluster, page by page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>

#include "base/listing.hh"
#include "base/name_index.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/directory_state.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/object_observer.hh"
#include "directory/server/reconciler.hh"

namespace obj::directory {

// Keeps the names in order, and asks the table for everything else. It remembers nothing of a
// listing: the cursor comes with each query.
//
// Threads: the directory's reactor thread.
// Limits:  16 bytes for each name. A step, and each part of a page, visits at most kVisitsMax
// objects.
class NameService : public DirectoryService, private ObjectObserver {
 public:
  static constexpr uint32_t kVisitsMax = 2048;

  NameService(DirectoryState& state, NodeChannel& nodes, uint64_t epoch, MissingObjects& missing,
              const replication::Reconciler& reconciler);

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override {
    return doubtful_.empty() ? kForeverNs : state_.now_ns();
  }

 private:
  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  ListPage page_of(const ListQuery& query);
  bool is_selected(const ListQuery& query, const ObjectId& id) const;
  void add_names(const ListQuery& query, PageBuilder& builder);
  void add_unnamed(const ListQuery& query, PageBuilder& builder);
  void add_lost(const ListQuery& query, PageBuilder& builder);

  DirectoryState& state_;
  NodeChannel& nodes_;
  const uint64_t epoch_;
  MissingObjects& missing_;
  const replication::Reconciler& reconciler_;
  // Every name that the table shows, and those in doubtful_. They share the table's memory.
  NameIndex names_;
  std::deque<AttributesRef> doubtful_;  // a copy has gone, and it may have been the last
};

}  // namespace obj::directory
