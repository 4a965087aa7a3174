// SPDX-License-Identifier: Apache-2.0
// directory/client/directory_client_owner.hh -- seam: what a node's directory client asks of the
// node and tells it.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/result.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

// The caller's name for one request; it may be any number, also one that is in use.
using RequestTag = uint64_t;

// From next_of_inventory(): nothing now, but the inventory must not end yet. It is called again.
inline constexpr size_t kInventoryPending = SIZE_MAX;

// Called from the client's step() and on_message(). The on_...() functions may call anything of the
// client but step() and the MessageHandler's functions.
class DirectoryClientOwner {
 public:
  virtual ~DirectoryClientOwner() = default;

  // Writes the next held copies, as they are at this moment, to `chunk` and moves `cursor`, which
  // is 0 at first. Returns how many; 0: that was all. Every copy that is held from the first call
  // to the last must appear; copies that come, change or go meanwhile must also be reported. It
  // must not call the client.
  virtual size_t next_of_inventory(uint64_t& cursor, std::span<CopyReport> chunk) = 0;

  // The end of a lookup(). kNotFound: no node holds it. kTimeout: no answer, or nobody could say
  // yet. kDisconnected: the directory could not be reached.
  virtual void on_located(RequestTag tag, const Result<Located>& located) = 0;
  // A subscribed id: once with what is known at first, then once for each real change. All copies,
  // but perhaps this node's own secondary one; none, said twice perhaps, while this node is having
  // the object deleted. `located` is valid until the owner subscribes after unsubscribing from
  // `id`.
  virtual void on_locations(const ObjectId& id, const Located& located) = 0;
  // The end of a find_node() or list_nodes().
  virtual void on_node(RequestTag tag, const Result<NodeAnswer>& node) = 0;
  virtual void on_nodes(RequestTag tag, const Result<std::vector<NodeAnswer>>& nodes) = 0;

  // Keep this generation as a primary, if it is still there, and report() it as one.
  virtual void on_promote_order(const PromoteOrder& order) = 0;
  // We hold `id`, but another node's put of the same id is what others see.
  virtual void on_conflict(const ObjectId& id) = 0;
};

}  // namespace obj::directory
