// SPDX-License-Identifier: Apache-2.0
// directory/etcd/election.hh -- wins and renews the leader's lease in etcd.
// See "Election" in docs/internals/decision_stores.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "directory/etcd/gateway.hh"
#include "directory/server/decision_store.hh"

namespace obj::etcd {

// One period in which the leader's key is this directory's.
struct Leadership {
  uint64_t lease_id = 0;     // etcd's; each term has another one
  directory::Lease lease{};  // `until_ns` is 0 before the first renewal
};

// Tells clusters with different secrets apart, and does not reveal the secret.
std::string fingerprint_of(std::string_view secret);

// Lifetime: `gateway` must outlive it.  Threads: one at a time.
class Election {
 public:
  // `name` tells administrators who leads. `random` becomes the identity of an empty store.
  Election(Gateway& gateway, std::string prefix, std::string fingerprint, std::string name,
           uint64_t random)
      : gateway_(gateway),
        prefix_(std::move(prefix)),
        fingerprint_(std::move(fingerprint)),
        name_(std::move(name)),
        random_(random) {}

  // Renews the term, or campaigns if nobody has one. It fails while the keys have another
  // fingerprint. `now_ns` is read before the call.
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
  const std::string fingerprint_;
  const std::string name_;
  uint64_t random_;
  uint64_t lease_id_ = 0;  // the last one that may hold the key
  std::optional<Leadership> leadership_;
  bool is_foreign_ = false;  // at the last look
};

}  // namespace obj::etcd
