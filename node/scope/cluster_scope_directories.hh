// SPDX-License-Identifier: Apache-2.0
// node/scope/cluster_scope_directories.hh -- connects a ScopeTable to the cluster's directories.
#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "directory/client/directory_client.hh"
#include "node/scope/scope_table.hh"

namespace obj {

// Lifetime: the constructor's arguments must live until the last call.
class ClusterScopeDirectories : public ScopeDirectories, private directory::TopicListener {
 public:
  ClusterScopeDirectories(ScopeTable& table, directory::DirectoryClient& client)
      : table_(table), client_(client) {
    table_.attach(*this);
    client_.listen(directory::Topic::kScopes, *this);
  }

  size_t count() const final { return client_.directory_count(); }
  bool is_connected(size_t directory) const final { return client_.is_connected(directory); }
  std::optional<size_t> queried() const final { return client_.queried(); }
  void send(size_t directory, const directory::ScopeMessage& message) final {
    directory::encode_scope_message(message, [&](std::span<const std::byte> bytes) {
      client_.send(directory, directory::Topic::kScopes, bytes);
    });
  }

 private:
  bool on_topic_message(size_t directory, std::span<const std::byte> bytes) final {
    const auto message = directory::decode_scope_message(bytes);
    if (message) table_.on_message(directory, *message);
    return message.has_value();
  }
  void on_directory_connected(size_t directory) final { table_.on_connected(directory); }
  void on_directory_queried(size_t directory) final { table_.on_queried(directory); }

  ScopeTable& table_;
  directory::DirectoryClient& client_;
};

}  // namespace obj
