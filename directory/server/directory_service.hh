// SPDX-License-Identifier: Apache-2.0
// directory/server/directory_service.hh -- seam: a part of the directory that has a topic of its
// own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/clock.hh"
#include "directory/location.hh"
#include "directory/topic.hh"

namespace obj::directory {

// How a service reaches the nodes.
class NodeChannel {
 public:
  virtual ~NodeChannel() = default;

  // The message follows all that the node was sent before. It is lost if the node is not connected,
  // or loses its connection. REQUIRES: at most kTopicMessageBytesMax.
  virtual void send(NodeId node, Topic topic, std::span<const std::byte> message) = 0;
};

// Threads: the directory's reactor thread. No call comes from inside NodeChannel::send().
class DirectoryService {
 public:
  virtual ~DirectoryService() = default;

  // A message of a registered node, in order with its other messages. The bytes are untrusted.
  // False: they are malformed, and the directory disconnects the node.
  virtual bool on_message(NodeId from, std::span<const std::byte> message) = 0;
  // The node has registered on a new connection. Messages of an earlier one may have been lost.
  virtual void on_connected(const NodeRef& /*node*/) {}
  // The node's connection has ended, and it has no newer one.
  virtual void on_disconnected(NodeId /*node*/) {}
  // An epoch has begun or ended, and all connections with it. The service drops what it has
  // decided, and loads its table if DirectoryState::decisions() has an epoch.
  virtual void on_epoch() {}
  // The member has left or has become a former one, so it owes nothing any more.
  virtual void on_member_removed(NodeId /*node*/) {}
  // The node subscribes to the locations of these objects, and hears of them after this call.
  virtual void on_subscribed(NodeId /*node*/, std::span<const ObjectId> /*ids*/) {}

  virtual void step(uint64_t /*now_ns*/) {}
  // step() also runs at least four times in a lease.
  virtual uint64_t next_deadline_ns() const { return kForeverNs; }
};

}  // namespace obj::directory
