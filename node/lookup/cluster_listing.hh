// SPDX-License-Identifier: Apache-2.0
// node/lookup/cluster_listing.hh -- asks the directory for pages of the cluster's objects.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>

#include "base/listing.hh"
#include "base/loop/open_requests.hh"
#include "directory/client/directory_client.hh"
#include "directory/client/directory_client_owner.hh"

namespace obj {

// A query is repeated while the directory rebuilds or cannot be reached, until its deadline.
//
// Threads: the reactor thread.  Lifetime: `directory` must outlive it.
class ClusterListing : private directory::TopicListener {
 public:
  using Done = std::function<void(ListPage)>;

  // libobj waits 10 s for its page.
  static constexpr uint64_t kTimeoutNs = 8'000'000'000;

  ClusterListing(directory::DirectoryClient& directory, TimerQueue& timers);

  // `done` is called once, now or later; a failure is a page with an error.
  void list(const ListQuery& query, uint64_t now_ns, Done done);

 private:
  static constexpr size_t kPendingMax = 1024;
  // Only the leader can hold a first page until the open puts are reported, and only for a node
  // that it has admitted. A listing waits this long for that, and then takes a page with a gap.
  static constexpr uint64_t kAdmissionNs = 1'000'000'000;
  static constexpr uint64_t kRetryNs = 100'000'000;

  struct Pending {
    ListQuery query;
    Done done;
    uint64_t takes_gap_ns;  // from then on, a first page need not be flushed
    bool saw_rebuilding = false;

    [[nodiscard]] bool is_first_page() const { return query.from.epoch == 0; }
  };

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_connected(size_t /*directory*/) override { pending_.resend_all(); }
  void on_directory_queried(size_t /*directory*/) override { pending_.resend_all(); }
  void on_due(uint64_t tag, bool is_late);
  // Returns when it is due again.
  uint64_t send(uint64_t tag);

  directory::DirectoryClient& directory_;
  OpenRequests<Pending> pending_;
};

}  // namespace obj
