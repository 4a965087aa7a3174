// SPDX-License-Identifier: Apache-2.0
// node/cluster/replicated_puts.hh -- keeps the request of each replicated put open at the
// reconciler, and puts its answers into words.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "node/base/replicator.hh"
#include "node/cluster/reconciler_link.hh"

namespace obj {

// Lifetime: `link` must outlive it.  Threads: the reactor thread.
class ReplicatedPuts {
 public:
  ReplicatedPuts(SourceNode self, ReconcilerLink& link) : self_(self), link_(link) {}

  // See Replicator.
  void add(const Placement& object, Replicator::PutListener listener);
  void withdraw(const Placement& object);

  void on_answer(const replication::Answer& answer);
  void on_reconnected();

 private:
  using Name = std::pair<ObjectId, uint32_t>;  // id and origin

  Name name_of(const Placement& object) const {
    return {object.id, shape_of(object, self_).origin};
  }
  void request(const Name& name, bool is_withdrawn);

  const SourceNode self_;
  ReconcilerLink& link_;
  std::map<Name, Replicator::PutListener> puts_;
};

}  // namespace obj
