// SPDX-License-Identifier: Apache-2.0
// node/replicas/reconciler_link.hh -- seam: how a node's replication classes reach the reconciler.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "directory/replication_messages.hh"
#include "node/base/cluster_parts.hh"
#include "node/get/locations.hh"

namespace obj {

class ReconcilerLink {
 public:
  // How often open requests and orders are checked for deadlines and deletes.
  static constexpr uint64_t kCheckEveryNs = 100'000'000;

  virtual ~ReconcilerLink() = default;

  // The message is lost if the connection is down or ends first.
  virtual void send(const replication::ToDirectory& message) = 0;
  virtual bool is_connected() const = 0;
  // It is connected, and all members know the messages of pooled memory.
  virtual bool has_pool() const { return false; }
  // A sentence, or empty if is_connected().
  virtual std::string why_no_leader() const = 0;
};

// The put that this node has sealed in memory, or in storage.
inline std::optional<directory::ObjectShape> held_put(const ClusterParts& parts,
                                                      const ObjectId& id) {
  if (const auto sight = parts.store.look_up(id); sight && sight->sealed) {
    return shape_of(sight->placement, parts.self);
  }
  const SpilledObject* const record = parts.find_record(id);
  return record != nullptr ? std::optional(shape_of(record->copy)) : std::nullopt;
}

inline std::optional<uint32_t> held_origin(const ClusterParts& parts, const ObjectId& id) {
  const auto put = held_put(parts, id);
  return put ? std::optional(put->origin) : std::nullopt;
}

}  // namespace obj
