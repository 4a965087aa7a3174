// SPDX-License-Identifier: Apache-2.0
// node/cluster/replicated_puts.hh -- holds the answer to a put until enough nodes keep its object,
// and deletes the object if the put fails.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "node/base/replicator.hh"
#include "node/cluster/directory_queries.hh"
#include "node/cluster/reconciler_link.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it. `now_ns` is the time of the current step.
// Threads:  the reactor thread.
class ReplicatedPuts {
 public:
  // A put gets this long whatever its timeout: a new directory's grace period, and then the
  // reconciler's patience.
  static constexpr uint64_t kLeastNs = 6'000'000'000;

  ReplicatedPuts(const ClusterParts& parts, ClusterClient& cluster, DirectoryQueries& queries,
                 ReconcilerLink& link, const uint64_t& now_ns)
      : parts_(parts), cluster_(cluster), queries_(queries), link_(link), now_ns_(now_ns) {}

  // See Replicator.
  void add(const Placement& object, uint64_t key, uint64_t deadline_ns, uint64_t now_ns,
           Replicator::PutDone done);
  void cancel(uint64_t key);

  void on_answer(const replication::Answer& answer);
  void on_reconnected();
  bool is_idle() const { return puts_.empty(); }
  void step();
  uint64_t next_step_ns() const { return puts_.empty() ? kForeverNs : check_at_ns_; }

 private:
  using Name = std::pair<ObjectId, uint32_t>;  // id and origin
  struct Put {
    uint64_t key;
    uint32_t replicas;
    uint64_t deadline_ns;
    uint64_t connected_ns;  // when the directory was last reachable
    Replicator::PutDone done;
    bool is_cancelled = false;
    // Not kOk: it has failed, and its copies are being deleted until the deadline.
    session::Outcome outcome = session::Outcome::kOk;
    std::string why{};
  };

  void check(const Name& name);
  void fail(const Name& name, session::Outcome outcome, std::string why);
  void delete_elsewhere(const Name& name);
  void finish(const Name& name, bool is_clean = true);
  void request(const Name& name, bool is_withdrawn);

  const ClusterParts parts_;
  ClusterClient& cluster_;
  DirectoryQueries& queries_;
  ReconcilerLink& link_;
  const uint64_t& now_ns_;
  std::map<Name, Put> puts_;
  uint64_t check_at_ns_ = 0;
};

}  // namespace obj
