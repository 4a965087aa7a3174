// SPDX-License-Identifier: Apache-2.0
// node/get/remote_restores.hh -- restores for pulls, from this node's or from shared storage,
// and the search for a good copy when a record is damaged.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>

#include "directory/client/directory_client.hh"
#include "node/base/node_parts.hh"

namespace obj {

// `copies` from the first record on that another node wrote to storage which this one reaches.
// `storage` may be null.
std::span<const directory::Location> find_shared(std::span<const directory::Location> copies,
                                                 SourceNode self, const Storage* storage);

// Lifetime: the constructor's arguments must outlive it. `now_ns` is the time of the current step.
// Threads:  the reactor thread.
class RemoteRestores : private RecordRecovery {
 public:
  // `on_changed`: is_shared() has another answer for the same locations.
  using OnChanged = std::function<void(const ObjectId&, const directory::Located&)>;
  RemoteRestores(NodeParts& parts, directory::DirectoryClient& directory, const uint64_t& now_ns,
                 OnChanged on_changed);
  ~RemoteRestores() override;

  // Whether this node reads the object from shared storage, and not from its writer's records.
  bool is_shared(const ObjectId& id, const directory::Located& located) const;
  // Restores a record that another node wrote to shared storage.
  void restore_shared(const ObjectId& id);

 private:
  // How long such a restore waits for memory, and how long an unreadable record is avoided.
  static constexpr uint64_t kRestoreTimeoutNs = 30'000'000'000;

  // RecordRecovery.
  bool find_elsewhere(const ObjectId& id, bool only_in_memory,
                      std::function<void(bool)> done) override;
  bool on_unreadable(const ObjectId& id) override;

  NodeParts& parts_;
  directory::DirectoryClient& directory_;
  const uint64_t& now_ns_;
  const OnChanged on_changed_;
  // Objects whose shared record this node could not read, and until when their writers serve them.
  std::map<ObjectId, uint64_t> unreadable_;
  uint64_t sweep_at_ns_ = 0;
};

}  // namespace obj
