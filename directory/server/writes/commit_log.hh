// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/commit_log.hh -- the puts that the leader has committed, until each
// holder has published its copy and the older puts are being removed. See
// docs/internals/replace.md.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <ranges>
#include <tuple>
#include <utility>
#include <vector>

#include "directory/commit_messages.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/member_service.hh"
#include "directory/server/missing_objects.hh"
#include "directory/server/writes/delete_coordinator.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class CommitLog {
 public:
  // An entry of DecisionTable::kCommits.
  struct Record {
    PutName put{};
    std::vector<NodeId> holders{};  // in memory: those that have not published
    bool is_repair = false;

    static auto fields(auto& m) { return std::tie(m.put, m.holders, m.is_repair); }
  };

  CommitLog(DirectoryState& state, NodeChannel& channel, MemberService& members,
            DeleteCoordinator& deletes, MissingObjects& missing)
      : state_(state), channel_(channel), members_(members), deletes_(deletes), missing_(missing) {}

  // `listener` hears, perhaps twice, when a put needs its writer's claim no longer.
  void set_on_released(std::function<void(const PutName&)> listener) {
    on_released_ = std::move(listener);
  }

  // Stores the decision, and then tells the holders. `writer` will ask for the removal of the older
  // puts, unless it is kNoNode.
  void add(const Record& record, NodeId writer);
  [[nodiscard]] bool contains(const PutName& put) const { return entries_.contains(put); }
  // The holders that have yet to publish a put of the id above that version.
  [[nodiscard]] std::vector<NodeId> unpublished(const ObjectId& id, Version above) const;
  // The table is about to show more copies of the id, so a removal must wait.
  [[nodiscard]] bool is_publishing(const ObjectId& id) const;

  void on_joined(NodeId node) { joining_[node] = last_change_; }
  void on_published(NodeId node, const commits::Published& published);
  void on_removal(const Tombstone& tombstone);
  void on_disconnected(NodeId node);
  void on_member_removed(NodeId node);
  void on_epoch();
  void step();

 private:
  // The leader refuses removals while it hears a minority, so it repeats its own.
  static constexpr uint64_t kRemoveAgainNs = 1'000'000'000;

  struct Entry {
    Record record;
    NodeId writer = kNoNode;
    uint64_t change = 0;        // of the store; 0: it is durable, and the holders were told
    bool is_published = false;  // by some holder
    bool is_cleared = false;    // the removal of the older puts is decided
  };
  using Entries = std::map<PutName, Entry>;

  [[nodiscard]] auto of_id(const ObjectId& id, Version above = 0) const {
    return std::ranges::subrange(entries_.upper_bound({id, above}),
                                 entries_.upper_bound({id, UINT64_MAX}));
  }
  void tell(NodeId node, const commits::ToNode& message);
  void release_writer(Entry& entry);
  void advance(const PutName& put);

  DirectoryState& state_;
  NodeChannel& channel_;
  MemberService& members_;
  DeleteCoordinator& deletes_;
  MissingObjects& missing_;
  std::function<void(const PutName&)> on_released_;
  Entries entries_;
  std::deque<PutName> unstored_;
  std::map<NodeId, uint64_t> joining_;    // with the change that must be durable first
  std::map<PutName, uint64_t> clearing_;  // without a writer, with the time of the next request
  uint64_t last_change_ = 0;
};

}  // namespace obj::directory
