// SPDX-License-Identifier: Apache-2.0
// node/get/awaited_puts.hh -- subscribes to the ids whose next put a read of ranges or a parked get
// waits for. See "Reads that wait" in docs/internals/reads.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "node/get/loss_watch.hh"

namespace obj {

// An id has one subscription. This class and PullDriver share it, and the last of them ends it.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class AwaitedPuts {
 public:
  AwaitedPuts(directory::DirectoryClient& directory, LossWatch& losses, TimerQueue& timers,
              std::function<bool(const ObjectId&)> is_pulled)
      : directory_(directory),
        losses_(losses),
        is_pulled_(std::move(is_pulled)),
        timer_(timers, [this](uint64_t now_ns) { expire(now_ns); }) {}

  // It is called when an awaited id has a copy.
  using OnPut = std::function<void(const ObjectId&, const directory::Located&)>;
  void set_on_put(OnPut on_put) { on_put_ = std::move(on_put); }
  // Each round of a read renews it.
  void await(const ObjectId& id, uint64_t now_ns);
  // The subscription lasts through all puts, until shortly after end_watch(). False: no room.
  [[nodiscard]] bool watch(const ObjectId& id, uint64_t now_ns);
  void end_watch(const ObjectId& id, uint64_t now_ns);
  [[nodiscard]] bool is_awaited(const ObjectId& id) const {
    return !ids_.empty() && ids_.contains(id);
  }
  // A lookup would say the same.
  [[nodiscard]] bool is_absent(const ObjectId& id) const {
    return directory_.subscriptions().is_nowhere(id) && !losses_.has_state(id);
  }

  // REQUIRES: is_awaited(id).
  void on_locations(const ObjectId& id, const directory::Located& located);

 private:
  static constexpr uint64_t kKeptNs = 250'000'000;                     // several rounds
  static constexpr size_t kIdsMax = directory::kSubscriptionsMax / 4;  // the rest is for gets

  struct Awaited {
    uint64_t until_ns = 0;
    bool outlasts_puts = false;
  };

  Awaited* keep(const ObjectId& id, uint64_t until_ns);
  void release(const ObjectId& id);
  void expire(uint64_t now_ns);

  directory::DirectoryClient& directory_;
  LossWatch& losses_;
  const std::function<bool(const ObjectId&)> is_pulled_;
  OnPut on_put_;
  std::map<ObjectId, Awaited> ids_;
  Timer timer_;
};

}  // namespace obj
