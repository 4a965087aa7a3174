// SPDX-License-Identifier: Apache-2.0
// node/base/cluster_health.hh -- what the leader last said is wrong with the cluster. Every node
// logs it, so that an administrator need not know which one leads.
#pragma once

#include <cstdint>
#include <utility>

#include "base/clock.hh"
#include "directory/wire/loss_message.hh"

namespace obj {

// Threads: the reactor thread.
class ClusterHealth {
 public:
  // The next Health is from another directory, or from a new life of it.
  void on_new_directory() { is_same_directory_ = false; }
  void on_health(directory::Health health);
  // Logs the problems that have lasted. Call it several times a second.
  void check(uint64_t under_replicated, uint64_t now_ns);

  const directory::Health& last() const { return health_; }
  // The losses that this node has heard of since it started.
  uint64_t losses() const { return losses_; }

 private:
  // A count that is worth a line when it has been above the last logged one for a while.
  class LastingCount {
   public:
    bool has_grown(uint64_t count, uint64_t now_ns);
    // True once, when a count that was logged is 0 again.
    bool has_ended() { return logged_ == 0 && std::exchange(was_logged_, false); }

   private:
    // Busy nodes miss a lease, and a replicated put lacks its copies for a moment.
    static constexpr uint64_t kLastingNs = 1'500'000'000;

    uint64_t logged_ = 0;
    uint64_t above_since_ns_ = kForeverNs;
    bool was_logged_ = false;
  };

  directory::Health health_;
  bool is_same_directory_ = false;
  uint64_t losses_ = 0;
  LastingCount absent_;
  LastingCount under_replicated_;
};

}  // namespace obj
