// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/cluster_listing.hh"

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
  pending_.add({query, std::move(done), is_new ? now_ns + kOwnReportsNs : 0}, now_ns + kTimeoutNs,
               is_new ? now_ns + kReportsNs : 0);
}

void ClusterListing::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  while (const auto due = pending_.first_due(now_ns)) {
    if (!due->is_late) {
      pending_.set_due(due->tag, send(due->tag));
      continue;
    }
    const Pending late = pending_.take(due->tag);
    late.done(
        {.error = late.saw_rebuilding
                      ? "the directory is rebuilding its table from the nodes' reports, so a list "
                        "would be incomplete: try again in a few seconds"
                      : "the directory does not answer: `objctl doctor` checks the connection"});
  }
}

uint64_t ClusterListing::send(uint64_t tag) {
  const Pending& pending = pending_.at(tag);
  if (now_ns_ < pending.patient_until_ns && !directory_.caught_up()) return now_ns_ + kReportsNs;
  const ByteWriter out = encode_record(directory::ListRequest{tag, pending.query});
  const bool is_sent = directory_.send_to_queried(directory::Topic::kNames, out.bytes());
  return is_sent ? kForeverNs : now_ns_ + kRetryNs;
}

bool ClusterListing::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  auto answer = decode_record<directory::ListAnswer>(message);
  if (!answer) return false;
  auto& [tag, is_rebuilding, page] = *answer;
  Pending* const found = pending_.find(tag);
  if (found == nullptr) return true;  // it timed out, or was sent twice
  if (page.objects.size() > found->query.count_max) return false;
  if (is_rebuilding) {
    found->saw_rebuilding = true;
    pending_.set_due(tag, now_ns_ + kRetryNs);
    return true;
  }
  pending_.take(tag).done(std::move(page));
  return true;
}

}  // namespace obj
