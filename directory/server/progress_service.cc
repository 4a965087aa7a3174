// SPDX-License-Identifier: Apache-2.0
#include "directory/server/progress_service.hh"

#include <utility>

#include "directory/wire/progress_message.hh"

namespace obj::directory {

bool ProgressService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto answers = decode_batch<wire::ProgressMessage>(message);
  if (!answers) return false;
  for (const wire::ProgressMessage& answer : *answers) {
    for (const auto& [id, ready_bytes] : std::get<wire::ProgressPoll>(answer).entries) {
      broadcasts_.on_progress(id, from, ready_bytes);
    }
  }
  return true;
}

void ProgressService::step(uint64_t now_ns) {
  if (broadcasts_.empty()) {
    round_ends_ns_ = kForeverNs;
  } else if (round_ends_ns_ == kForeverNs) {
    round_ends_ns_ = now_ns + BroadcastTree::kRoundNs;
  } else if (now_ns >= round_ends_ns_) {
    round_ends_ns_ = now_ns + BroadcastTree::kRoundNs;
    for (const auto& [node, ids] : broadcasts_.end_round()) poll(node, ids);
  }
}

void ProgressService::poll(NodeId node, std::span<const ObjectId> ids) {
  wire::ProgressPoll message;
  for (const ObjectId& id : ids) {
    message.entries.push_back({id, 0});
    if (message.entries.size() < wire::ProgressPoll::kEntriesMax && &id != &ids.back()) continue;
    nodes_.send(node, Topic::kProgress,
                encode_message(wire::ProgressMessage(std::exchange(message, {}))).bytes());
  }
}

}  // namespace obj::directory
