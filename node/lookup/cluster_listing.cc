// SPDX-License-Identifier: Apache-2.0
#include "node/lookup/cluster_listing.hh"

#include <utility>

#include "base/clock.hh"
#include "base/fields.hh"
#include "directory/listed.hh"

namespace obj {

ClusterListing::ClusterListing(directory::DirectoryClient& directory, TimerQueue& timers)
    : directory_(directory), pending_(timers, std::bind_front(&ClusterListing::on_due, this)) {
  directory_.listen(directory::Topic::kNames, *this);
}

void ClusterListing::list(const ListQuery& query, uint64_t now_ns, Done done) {
  if (pending_.size() >= kPendingMax) {
    return done({.error = "too many listings wait for the directory: try again"});
  }
  pending_.add({query, std::move(done), now_ns + kAdmissionNs}, now_ns + kTimeoutNs, 0);
}

void ClusterListing::on_due(uint64_t tag, bool is_late) {
  if (!is_late) return pending_.set_due(tag, send(tag));
  const Pending late = pending_.take(tag);
  late.done(
      {.error = late.saw_rebuilding
                    ? "the directory is rebuilding its table from the nodes' reports, so a list "
                      "would be incomplete: try again in a few seconds"
                    : "the directory does not answer: `objctl doctor` checks the connection"});
}

uint64_t ClusterListing::send(uint64_t tag) {
  const Pending& pending = pending_.at(tag);
  const ByteWriter out =
      encode_record(directory::ListRequest{tag, pending.query, pending.is_first_page()});
  const bool is_sent = directory_.send_to_queried(directory::Topic::kNames, out.bytes());
  return is_sent ? kForeverNs : pending_.now_ns() + kRetryNs;
}

bool ClusterListing::on_topic_message(size_t /*directory*/, std::span<const std::byte> message) {
  auto answer = decode_record<directory::ListAnswer>(message);
  if (!answer) return false;
  auto& [tag, is_rebuilding, page, has_flushed] = *answer;
  Pending* const found = pending_.find(tag);
  if (found == nullptr) return true;  // it timed out, or was sent twice
  if (page.objects.size() > found->query.count_max) return false;
  const bool is_unflushed = found->is_first_page() && !has_flushed;
  if (is_rebuilding || (is_unflushed && pending_.now_ns() < found->takes_gap_ns)) {
    found->saw_rebuilding |= is_rebuilding;
    pending_.set_due(tag, pending_.now_ns() + kRetryNs);
    return true;
  }
  if (is_unflushed) page.gaps |= kGapUnflushed;
  pending_.take(tag).done(std::move(page));
  return true;
}

}  // namespace obj
