// SPDX-License-Identifier: Apache-2.0
// directory/client/topic_listener.hh -- seam: a node's side of a directory service.
#pragma once

#include <cstddef>
#include <span>

namespace obj::directory {

// `directory` is a position in the node's list of directories.
//
// Threads: the reactor thread. DirectoryClient calls it when it calls its owner, under the same
//          rules (directory_client_owner.hh).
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
