// SPDX-License-Identifier: Apache-2.0
// directory/client/directory_client_owner.hh -- seam: what a node's directory client asks of the
// node and tells it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/object_id.hh"
#include "base/result.hh"
#include "directory/location.hh"
#include "directory/location_answer.hh"

namespace obj::directory {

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

  // Keep this generation as a primary, if it is still there, and report() it as one.
  virtual void on_promote_order(const PromoteOrder& order) = 0;

  // The next three must not call the client.
  // The leader has applied these reports. It shows their copies, except for those that on_hidden()
  // has named.
  virtual void on_acknowledged(std::span<const CopyReport> /*reports*/) {}
  virtual void on_hidden(const ObjectId& /*id*/, const Copy& /*copy*/) {}
  // It is called before the leader hears that this node knows.
  virtual void on_absent(NodeId /*node*/) {}
};

// Hears of the subscriptions. It is called as the owner is, under the same rules.
class LocationListener {
 public:
  virtual ~LocationListener() = default;

  // A subscribed id: once with what is known at first, then once for each real change. All copies,
  // but perhaps this node's own secondary one; none, said twice perhaps, while this node is having
  // the object deleted. `located` is valid until the node subscribes after unsubscribing from
  // `id`.
  virtual void on_locations(const ObjectId& id, const Located& located) = 0;
};

// Lets a node hold back the subscriptions of objects that it locates in another way.
class SubscriptionGate {
 public:
  virtual ~SubscriptionGate() = default;

  // Called for each subscribe(). True: the gate subscribes later, if that is still needed.
  virtual bool defers(const ObjectId& id) = 0;
  virtual void on_unsubscribed(const ObjectId& id) = 0;
};

// A node's side of a directory service.
// `directory` is a position in the node's list of directories.
//
// Threads: the reactor thread. DirectoryClient calls it when it calls its owner, under the same
//          rules.
class TopicListener {
 public:
  virtual ~TopicListener() = default;

  // The bytes are untrusted. False: they are malformed, and the client reconnects.
  virtual bool on_topic_message(size_t directory, std::span<const std::byte> message) = 0;
  // A new connection is registered. Earlier messages may have been lost, and the directory may have
  // restarted. What is sent from here arrives before the end of an inventory, so the directory has
  // it before it stops rebuilding.
  virtual void on_directory_connected(size_t /*directory*/) {}
  // The node queries this directory from now on: repeat the requests that are open. If it leads,
  // DirectoryClient::has_leader() holds until the connection ends.
  virtual void on_directory_queried(size_t /*directory*/) {}
};

}  // namespace obj::directory
