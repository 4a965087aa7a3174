// SPDX-License-Identifier: Apache-2.0
// node/write/holdership.hh -- what a node does for the writes of all nodes: it gives up revoked
// copies, and finishes the writes that are decided on it. See docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "directory/write_messages.hh"
#include "node/base/node_parts.hh"

namespace obj {

class WriteLink;

// A decided write stays until the leader has it finished or dropped. The node tells each leader of
// it before that admits the node.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Holdership {
 public:
  using PutName = directory::PutName;

  Holdership(NodeParts& parts, WriteLink& link);
  Holdership(const Holdership&) = delete;
  Holdership& operator=(const Holdership&) = delete;
  ~Holdership();

  // ---- decided writes --------------------------------------------------------------------------

  // These two take a staged put, or a delete with its version.
  void decide(const PutName& write, bool is_delete);
  // The node has the turn, and only its own copy is left.
  void swap(const PutName& write, bool is_delete);
  void take(const directory::writes::Steps& steps);
  // The value is true for a delete.
  [[nodiscard]] const std::map<PutName, bool>& decided() const { return decided_; }
  // The predecessor has left this write.
  void adopt(const PutName& write, bool is_delete);
  // A removal has taken the staged put.
  void on_dropped(const PutName& put) { decided_.erase(put); }

  // ---- orders ----------------------------------------------------------------------------------

  void take(const directory::writes::Orders& orders);
  void take(directory::FreeOrder order);
  // Answers the orders so far, when their removals are durable.
  void acknowledge();

  void on_new_connection();
  // Call it before the node tells the leader that it has listed its copies.
  void on_listed();

 private:
  void finish(const PutName& write, bool is_delete, bool has_replicas, bool is_short);
  void resume(const PutName& write, bool is_delete);
  void drop(const PutName& write);
  void take_committed(const PutName& put);
  void forget_locations(const ObjectId& id, bool is_replaced) const;
  void remove(const directory::Tombstone& tombstone, bool is_replaced);
  void tell_unsynced();

  NodeParts& parts_;
  WriteLink& link_;
  std::map<PutName, bool> decided_;
  uint64_t connection_ = 0;  // counts them
  bool has_listed_ = false;  // on this one
  bool has_told_unsynced_ = false;

  // Of the orders that are not acknowledged yet.
  uint32_t applied_ = 0;
  std::vector<directory::Tombstone> unconfirmed_;  // whose records may return
  bool must_sync_ = false;
  size_t confirming_ = 0;  // earlier batches that wait for storage or the journal
};

}  // namespace obj
