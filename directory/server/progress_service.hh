// SPDX-License-Identifier: Apache-2.0
// directory/server/progress_service.hh -- polls the readers of broadcasts, so that their trees can
// find slow nodes.
#pragma once

#include <cstdint>
#include <span>

#include "directory/server/directory_service.hh"
#include "directory/server/table/directory_state.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class ProgressService : public DirectoryService {
 public:
  ProgressService(DirectoryState& state, NodeChannel& nodes)
      : broadcasts_(state.broadcasts()), nodes_(nodes) {}

  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override { return round_ends_ns_; }

 private:
  void poll(NodeId node, std::span<const ObjectId> ids);

  Broadcasts& broadcasts_;
  NodeChannel& nodes_;
  uint64_t round_ends_ns_ = kForeverNs;  // while there is no tree
};

}  // namespace obj::directory
