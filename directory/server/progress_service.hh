// SPDX-License-Identifier: Apache-2.0
// directory/server/progress_service.hh -- polls the readers of broadcasts, so that their trees can
// find slow nodes.
#pragma once

#include <cstdint>
#include <span>
#include <utility>

#include "directory/server/directory_service.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/topic.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the directory's reactor thread.
class ProgressService : public DirectoryService {
 public:
  ProgressService(DirectoryState& state, NodeChannel& nodes)
      : broadcasts_(state.holdings().broadcasts()), nodes_(nodes) {}

  bool on_message(NodeId from, std::span<const std::byte> message) override {
    const auto answers = decode_batch<wire::ProgressMessage>(message);
    if (!answers) return false;
    for (const wire::ProgressMessage& answer : *answers) {
      for (const auto& [id, ready_bytes] : std::get<wire::ProgressPoll>(answer).entries) {
        broadcasts_.on_progress(id, from, ready_bytes);
      }
    }
    return true;
  }
  void step(uint64_t now_ns) override {
    if (broadcasts_.empty()) {
      round_ends_ns_ = kForeverNs;
    } else if (round_ends_ns_ == kForeverNs) {
      round_ends_ns_ = now_ns + BroadcastTree::kRoundNs;
    } else if (now_ns >= round_ends_ns_) {
      round_ends_ns_ = now_ns + BroadcastTree::kRoundNs;
      for (const auto& [node, ids] : broadcasts_.end_round()) poll(node, ids);
    }
  }
  uint64_t next_deadline_ns() const override { return round_ends_ns_; }

 private:
  void poll(NodeId node, std::span<const ObjectId> ids) {
    wire::ProgressPoll message;
    for (const ObjectId& id : ids) {
      message.entries.push_back({id, 0});
      if (message.entries.size() < wire::ProgressPoll::kEntriesMax && &id != &ids.back()) continue;
      nodes_.send(node, Topic::kProgress,
                  encode_message(wire::ProgressMessage(std::exchange(message, {}))).bytes());
    }
  }

  Broadcasts& broadcasts_;
  NodeChannel& nodes_;
  uint64_t round_ends_ns_ = kForeverNs;  // while there is no tree
};

}  // namespace obj::directory
