// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/cluster_listing.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/fields.hh"
#include "directory/listed.hh"

namespace obj {

ClusterListing::ClusterListing(directory::DirectoryClient& directory) : directory_(directory) {
  directory_.listen(directory::Topic::kNames, *this);
}

void ClusterListing::list(const ListQuery& query, uint64_t now_ns, Done done) {
  if (pending_.size() >= kPendingMax) {
    return done({.error = "too many listings wait for the directory: try again"});
  }
  const bool is_new = query.from.epoch == 0;
  pending_.emplace(++last_tag_, Pending{.query = query,
                                        .done = std::move(done),
                                        .deadline_ns = now_ns + kTimeoutNs,
                                        .send_at_ns = is_new ? now_ns + kReportsNs : 0,
                                        .patient_until_ns = is_new ? now_ns + kOwnReportsNs : 0});
}

void ClusterListing::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  while (!pending_.empty() && pending_.begin()->second.deadline_ns <= now_ns) {
    const auto late = pending_.extract(pending_.begin());
    late.mapped().done(
        {.error = late.mapped().saw_rebuilding
                      ? "the directory is rebuilding its table from the nodes' reports, so a list "
                        "would be incomplete: try again in a few seconds"
                      : "the directory does not answer: `objctl doctor` checks the connection"});
  }
  for (auto& [tag, pending] : pending_) {
    if (pending.send_at_ns <= now_ns) send(tag, pending);
  }
}

uint64_t ClusterListing::next_step_ns() const {
  uint64_t next_ns = kForeverNs;
  for (const auto& [tag, pending] : pending_) {
    next_ns = std::min({next_ns, pending.send_at_ns, pending.deadline_ns});
  }
  return next_ns;
}

void ClusterListing::send(uint64_t tag, Pending& pending) {
  if (now_ns_ < pending.patient_until_ns && !directory_.caught_up()) {
    pending.send_at_ns = now_ns_ + kReportsNs;
    return;
  }
  const ByteWriter out = encode_record(directory::ListRequest{tag, pending.query});
  const bool is_sent = directory_.send_to_queried(directory::Topic::kNames, out.bytes());
  pending.send_at_ns = is_sent ? kForeverNs : now_ns_ + kRetryNs;
}

void ClusterListing::send_all_again() {
  for (auto& [tag, pending] : pending_) {
    if (pending.send_at_ns == kForeverNs) pending.send_at_ns = 0;
  }
}

bool ClusterListing::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  auto answer = decode_record<directory::ListAnswer>(message);
  if (!answer) return false;
  auto& [tag, is_rebuilding, page] = *answer;
  const auto found = pending_.find(tag);
  if (found == pending_.end()) return true;  // it timed out, or was sent twice
  if (page.objects.size() > found->second.query.count_max) return false;
  if (is_rebuilding) {
    found->second.saw_rebuilding = true;
    found->second.send_at_ns = now_ns_ + kRetryNs;
    return true;
  }
  pending_.extract(found).mapped().done(std::move(page));
  return true;
}

}  // namespace obj
