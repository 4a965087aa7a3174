// SPDX-License-Identifier: Apache-2.0
// node/etcd/election.hh -- wins and renews the leader's lease in etcd.
// See "Election" in docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "directory/server/decision_store.hh"
#include "node/etcd/gateway.hh"

namespace obj::etcd {

// One period in which the leader's key is this directory's.
struct Tenure {
  uint64_t lease_id = 0;     // etcd's; each tenure has another one
  directory::Lease lease{};  // `until_ns` is 0 before the first renewal
};

// Lifetime: `gateway` must outlive it.  Threads: one at a time.
class Election {
 public:
  // `name` tells administrators who leads. `random` becomes the identity of an empty store.
  Election(Gateway& gateway, std::string prefix, std::string name, uint64_t random)
      : gateway_(gateway), prefix_(std::move(prefix)), name_(std::move(name)), random_(random) {}

  // Renews the tenure, or campaigns if nobody has one. `now_ns` is read before the call.
  Answer<void> turn(uint64_t now_ns);
  const std::optional<Tenure>& tenure() const { return tenure_; }
  // Ends the tenure and lets a successor begin at once. If etcd cannot be told, a later turn tells
  // it, or the lease expires. REQUIRES: this directory has stopped leading.
  void resign();

 private:
  Answer<void> campaign();
  Answer<void> renew(uint64_t now_ns);
  Answer<Json> read_leader();
  Answer<Json> revoke();

  Gateway& gateway_;
  const std::string prefix_;
  const std::string name_;
  uint64_t random_;
  uint64_t lease_id_ = 0;  // the last one that may hold the key
  std::optional<Tenure> tenure_;
};

}  // namespace obj::etcd
