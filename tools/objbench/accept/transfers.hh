// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/transfers.hh -- one member's part in each kind of transfer between nodes.
#pragma once

#include <obj/obj.h>

#include <array>
#include <cstdint>
#include <vector>

#include "tools/objbench/accept/ring.hh"
#include "tools/objbench/harness/client.hh"
#include "tools/outcome.hh"

namespace objbench {

// All members write() for a kind, and then all read(), which compares every byte. The kinds come
// in this order, since a replace needs the object of the kind before it.
//
// Lifetime: the ring and the client outlive it.
class Transfers {
 public:
  enum class Kind : uint8_t { kSpilledReads, kBroadcast, kAllHosts, kReplicas, kReplaces };
  static constexpr std::array kNames{"spilled_reads", "broadcast", "all_hosts", "replicas",
                                     "replaces"};

  // REQUIRES: the client's node has storage, and an empty arena of arena_bytes().
  Transfers(const Ring& ring, const Client& client, int32_t timeout_ms)
      : ring_(ring), client_(client), timeout_ms_(timeout_ms) {}

  [[nodiscard]] static uint64_t arena_bytes(const Ring& ring);

  Outcome<void> write(Kind kind) const;
  Outcome<void> read(Kind kind) const;

 private:
  Outcome<void> put(Kind kind, uint32_t flags, uint32_t replicas) const;
  Outcome<void> push_into_storage(const obj_id& id) const;
  [[nodiscard]] std::vector<uint32_t> writers_to_read(Kind kind) const;
  Outcome<void> read_ranges(Kind kind, const std::vector<uint32_t>& writers) const;
  Outcome<void> get(Kind kind, const std::vector<uint32_t>& writers) const;

  const Ring& ring_;
  const Client& client_;
  const int32_t timeout_ms_;
};

}  // namespace objbench
