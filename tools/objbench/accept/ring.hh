// SPDX-License-Identifier: Apache-2.0
// tools/objbench/accept/ring.hh -- the ranks of `objbench accept`, which talk through their store.
#pragma once

#include <obj/obj.h>

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tools/objbench/harness/client.hh"
#include "tools/outcome.hh"

namespace objbench {

struct RingMember {
  uint32_t rank = 0;
  std::string address;  // of its node
  uint64_t arena_bytes = 0;
};

// The lowest rank of each node is a member. Each member reads from the one before it, its source,
// and is read by the one after it, its reader. A note is a small kept object that holds JSON.
class Ring {
 public:
  struct Neighbours {
    nlohmann::json source;
    nlohmann::json reader;
  };

  Ring(const Client& client, uint32_t rank, uint32_t ranks, int32_t timeout_ms)
      : client_(client), rank_(rank), ranks_(ranks), timeout_ms_(timeout_ms) {}

  // Finds the members. All ranks call it. `status` is that of this rank's node.
  Outcome<void> meet(const nlohmann::json& status);
  // Gives `note` to both neighbours and waits for theirs. All members call it equally often.
  Outcome<Neighbours> exchange(const nlohmann::json& note = {});
  // The same with all members, whose notes it returns in their order. It waits longer, because a
  // member may first wait for a daemon that hangs at its start.
  Outcome<nlohmann::json> gather(const nlohmann::json& note);
  // Makes meet(), exchange() and gather() fail on all ranks.
  void stop(const std::string& reason) const;

  Outcome<void> post(const std::string& topic, const nlohmann::json& note) const;
  Outcome<nlohmann::json> await(const std::string& topic, uint32_t rank, int32_t timeout_ms) const;

  // The id of a rank's object or note. Jobs that share a store have different ones.
  [[nodiscard]] static obj_id id_of(const std::string& topic, uint32_t rank);

  [[nodiscard]] const Client& client() const { return client_; }
  [[nodiscard]] uint32_t rank() const { return rank_; }
  [[nodiscard]] int32_t timeout_ms() const { return timeout_ms_; }
  // Empty until meet() has succeeded.
  [[nodiscard]] const std::vector<RingMember>& members() const { return members_; }
  [[nodiscard]] bool is_member() const { return place() < members_.size(); }
  // REQUIRES: is_member().
  [[nodiscard]] const RingMember& source() const { return after(members_.size() - 1); }
  // The size of the largest objects: `wanted_bytes`, or less where an arena is small.
  [[nodiscard]] uint64_t object_bytes(uint64_t wanted_bytes) const;

 private:
  [[nodiscard]] size_t place() const;
  [[nodiscard]] const RingMember& after(size_t steps) const;
  Outcome<nlohmann::json> await_or_stop(const std::string& topic, uint32_t rank,
                                        int32_t extra_ms = 0) const;

  const Client& client_;
  const uint32_t rank_;
  const uint32_t ranks_;
  const int32_t timeout_ms_;
  std::vector<RingMember> members_;
  uint64_t exchanges_ = 0;
};

// Bytes that are no UTF-8 are replaced.
[[nodiscard]] std::string json_text(const nlohmann::json& json, int indent = -1);

}  // namespace objbench
