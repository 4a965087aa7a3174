// SPDX-License-Identifier: Apache-2.0
// node/scope/lifetimes.hh -- frees this node's copies when their scope ends or their TTL is over.
//
// It owns the other classes of this folder. No I/O and no clock. See docs/internals/scopes.md.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "node/base/cluster_client.hh"
#include "node/base/spilled_objects.hh"
#include "node/scope/cluster_scope_directories.hh"
#include "node/scope/lifetime_index.hh"
#include "node/scope/own_scope_directory.hh"
#include "node/scope/scope_table.hh"
#include "store/object_store.hh"

namespace obj {

// Copies on this node, since it started.
struct LifetimeCounters {
  Holding freed;  // with their scope
  Holding expired;
};

// Lifetime: the constructor's arguments must outlive it. What is attached must live until the last
//           call, and be destroyed first.
// Threads:  the reactor thread.
class Lifetimes {
 public:
  // Null: no directory has answered in time.
  using ListReader = std::function<void(const std::vector<ScopeUses::Use>* totals)>;

  // libobj waits 10 s for an answer.
  static constexpr uint64_t kAnswerNs = 8'000'000'000;

  // `journal` may be null.
  Lifetimes(ObjectStore& store, DeleteListener& deleter, Journal* journal);
  ~Lifetimes();

  // Both before the first step(). Without a directory client the node is alone.
  void attach(ColdStorage& storage, const SpilledObjects& found);
  void attach(directory::DirectoryClient& client) { cluster_.emplace(table_, client); }

  // A node that is alone also runs the scopes' coordinator, which is never idle.
  bool is_idle() const {
    return cluster_ && index_.is_idle() && table_.is_idle() && lists_.empty();
  }
  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;

  // Calls `done` once, from a later step(), with the use of each scope in the whole cluster.
  void list(uint64_t now_ns, ListReader done);

  ScopeTable& table() { return table_; }
  const ScopeTable& table() const { return table_; }
  ScopeUses& uses() { return uses_; }
  const ScopeUses& uses() const { return uses_; }
  LifetimeIndex& index() { return index_; }
  Journal* journal() const { return journal_; }
  const LifetimeCounters& counters() const { return counters_; }

 private:
  // In one step: about a millisecond.
  static constexpr uint32_t kFreesMax = 1024;

  struct PendingList {
    ScopeTable::Ticket ticket;
    uint64_t deadline_ns;
    ListReader done;
  };

  void free(const LifetimeIndex::Due& due);
  void answer_lists(uint64_t now_ns);

  ObjectStore& store_;
  DeleteListener& deleter_;
  Journal* const journal_;
  const ColdStorage* storage_ = nullptr;

  ScopeUses uses_;
  ScopeTable table_;
  LifetimeIndex index_;
  std::optional<ClusterScopeDirectories> cluster_;
  std::optional<OwnScopeDirectory> alone_;
  std::vector<PendingList> lists_;  // oldest first
  LifetimeCounters counters_;
};

}  // namespace obj
