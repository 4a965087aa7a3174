// SPDX-License-Identifier: Apache-2.0
// node/get/miss_reasons.hh -- says why a request ends without its object.
#pragma once

#include <optional>
#include <string>

#include "node/base/node_parts.hh"
#include "node/get/call.hh"
#include "node/get/eviction_log.hh"

namespace obj {

struct Miss {
  session::Outcome outcome;
  std::string why;
};

// Threads: the reactor thread.
class MissReasons {
 public:
  explicit MissReasons(NodeParts& parts) : parts_(parts), evictions_(parts) {}

  // For a request that asks only this node.
  Miss here(const ObjectId& id);
  // `lacks_room`: the call was not admitted.
  Miss at_deadline(const ObjectId& id, bool lacks_room);
  // For a get that waits for no put, when no other node has the object. Nothing: one may.
  std::optional<Miss> nowhere(const ObjectId& id);
  // Nothing: the known objects of the call fit into an empty arena.
  std::optional<Miss> too_large(const Call& call) const;

  void on_evicted(const ObjectId& id) { evictions_.add(id); }
  void on_deleted(const ObjectId& id) { evictions_.forget(id); }
  uint64_t evicted_primaries() const { return evictions_.count(); }

 private:
  Miss stored(const SpillCopy& copy, bool lacks_room);
  Miss remote(const ObjectId& id, bool lacks_room);
  std::string holders_if_short(bool lacks_room);

  NodeParts& parts_;
  EvictionLog evictions_;
};

}  // namespace obj
