// SPDX-License-Identifier: Apache-2.0
// directory/etcd/election.hh -- wins and renews the leader's lease in etcd.
// See "Election" in docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/secrets.hh"
#include "directory/etcd/gateway.hh"
#include "directory/server/decision_store.hh"

namespace obj::etcd {

// One period in which the leader's key is this directory's.
struct Leadership {
  uint64_t lease_id = 0;     // etcd's; each term has another one
  directory::Lease lease{};  // `until_ns` is 0 before the first renewal
};

// Fingerprints tell clusters with different secrets apart, and do not reveal the secrets.
Secrets fingerprints_of(const Secrets& secrets);

// Lifetime: `gateway` must outlive it.  Threads: one at a time.
class Election {
 public:
  // `name` tells administrators who leads. `random` becomes the identity of an empty store.
  Election(Gateway& gateway, std::string prefix, Secrets fingerprints, std::string name,
           uint64_t random)
      : gateway_(gateway),
        prefix_(std::move(prefix)),
        fingerprints_(std::move(fingerprints)),
        name_(std::move(name)),
        random_(random) {}

  // Renews the term, or campaigns if nobody has one. It fails while the keys have neither
  // fingerprint, and the winner writes its own. `now_ns` is read before the call.
  Answer<void> turn(uint64_t now_ns);
  const std::optional<Leadership>& leadership() const { return leadership_; }
  // Ends the term and lets a successor begin at once. If etcd cannot be told, a later turn tells
  // it, or the lease expires. REQUIRES: this directory has stopped leading.
  void resign();
  // The next winner then gives the store a new identity. It does nothing once the term is over.
  void drop_identity();

 private:
  Answer<void> campaign();
  Answer<void> renew(uint64_t now_ns);
  Answer<Json> look();
  Answer<Json> read_leader();
  Answer<Json> revoke();

  Gateway& gateway_;
  const std::string prefix_;
  const Secrets fingerprints_;
  const std::string name_;
  uint64_t random_;
  uint64_t lease_id_ = 0;  // the last one that may hold the key
  std::optional<Leadership> leadership_;
  std::string seen_fingerprint_;  // these two at the last look
  bool is_foreign_ = false;
};

}  // namespace obj::etcd
