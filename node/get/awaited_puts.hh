// SPDX-License-Identifier: Apache-2.0
// node/get/awaited_puts.hh -- subscribes to the absent ids that reads of ranges wait for, so that
// their rounds need no lookups. See "Reads that wait" in docs/internals/reads.md.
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

// An id has one subscription. While a get wants the id, that belongs to PullDriver.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class AwaitedPuts {
 public:
  AwaitedPuts(directory::DirectoryClient& directory, LossWatch& losses, TimerQueue& timers)
      : directory_(directory),
        losses_(losses),
        timer_(timers, [this](uint64_t now_ns) { expire(now_ns); }) {}

  // It is called when an awaited id has a copy.
  using OnPut = std::function<void(const ObjectId&, const directory::Located&)>;
  void set_on_put(OnPut on_put) { on_put_ = std::move(on_put); }
  // Each round of a read renews it. `is_wanted`: by a get.
  void await(const ObjectId& id, bool is_wanted, uint64_t now_ns);
  [[nodiscard]] bool is_awaited(const ObjectId& id) const { return ids_.contains(id); }
  // A lookup would say the same.
  [[nodiscard]] bool is_absent(const ObjectId& id) const {
    return directory_.subscriptions().is_nowhere(id) && !losses_.has_state(id);
  }

  // These three are for PullDriver. True: the subscription was one of this class.
  [[nodiscard]] bool empty() const { return ids_.empty(); }
  bool on_locations(const ObjectId& id, const directory::Located& located);
  // The next subscription then begins with a snapshot.
  void release(const ObjectId& id);

 private:
  static constexpr uint64_t kKeptNs = 250'000'000;                     // several rounds
  static constexpr size_t kIdsMax = directory::kSubscriptionsMax / 4;  // the rest is for gets

  struct Awaited {
    uint64_t until_ns = 0;
    bool is_subscriber = false;
  };

  void expire(uint64_t now_ns);

  directory::DirectoryClient& directory_;
  LossWatch& losses_;
  OnPut on_put_;
  std::map<ObjectId, Awaited> ids_;
  Timer timer_;
};

}  // namespace obj
