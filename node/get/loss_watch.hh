// SPDX-License-Identifier: Apache-2.0
// node/get/loss_watch.hh -- what the directory says of missing and lost objects: the state of
// those that this node waits for, the events that its clients subscribe to, and the sums.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <unordered_map>

#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "directory/wire/loss_message.hh"
#include "node/base/cluster_health.hh"

namespace obj {

// Why an object with that status, from kMissing on, cannot be read.
std::string explain_absence(directory::LookupStatus status, directory::NodeId last_holder);

// What the directory has said about an object that is requested and not on this node.
enum class Availability : uint8_t {
  kNowhere,
  kInMemory,
  kUnknown,  // the directory has not answered yet, or is unreachable
  kSpilled,  // only in storage
  kSilent,   // its last holder is silent, and may return with it
};

// The directory's side is directory/server/loss_service.hh.
//
// Lifetime: `directory` must outlive it.  Threads: the reactor thread.
class LossWatch : private directory::TopicListener {
 public:
  struct Events {
    // is_expected() or may_return() may have changed.
    std::function<void(const ObjectId&)> on_changed;
    // Requests that wait for the object must fail. False: a new put may still serve them, so the
    // event comes again.
    std::function<bool(const ObjectId&, const std::string& why)> on_lost;
  };
  // False: it has no room now, and gets the same event again later. It must not call LossWatch.
  using Subscriber = std::function<bool(const directory::Loss&)>;

  LossWatch(directory::DirectoryClient& directory, TimerQueue& timers, Events events);

  // Begins with the objects that are lost already. After a reconnect it begins again.
  uint32_t subscribe(ScopeId scope, Subscriber subscriber);
  void unsubscribe(uint32_t number);

  // False: no object that this node waits for is missing or lost.
  bool has_states() const { return !states_.empty(); }
  bool has_state(const ObjectId& id) const { return states_.contains(id); }
  // The node has a new request for the object.
  void on_requested(const ObjectId& id, uint64_t now_ns);
  // The node no longer waits for the object.
  void forget(const ObjectId& id) { states_.erase(id); }
  // The object is kept and missing or lost, so its pull waits for the directory's verdict.
  bool is_expected(const ObjectId& id) const {
    return states_.contains(id) && state_of(id) != directory::LossState::kSilent;
  }
  // Its last holder is silent, and not lost.
  bool may_return(const ObjectId& id) const {
    return !states_.empty() && directory::may_return(status_of(state_of(id)));
  }
  [[nodiscard]] Availability availability(const ObjectId& id) const;
  // A sentence for a request that timed out. Empty if the object is not missing.
  std::string explain(const ObjectId& id) const;
  bool is_lost(const ObjectId& id) const { return state_of(id) == directory::LossState::kLost; }
  ClusterHealth& health() { return health_; }

 private:
  // A get fails only after this time, because the report of a new put may be on its way.
  static constexpr uint64_t kConfirmNs = 50'000'000;
  static constexpr uint64_t kRedeliverNs = 10'000'000;

  struct State {
    directory::LossState state;
    directory::NodeId node;
    uint64_t last_due_ns = 0;  // of its entries in failing_
  };
  struct Subscription {
    ScopeId scope = kNoScope;
    Subscriber subscriber;
    std::deque<directory::Loss> undelivered{};
  };
  struct Failing {
    ObjectId id;
    uint64_t due_ns;
  };

  bool on_topic_message(size_t directory, std::span<const std::byte> message) override;
  void on_directory_queried(size_t directory) override;
  void take(const directory::wire::LossEvents& events);
  void take(const directory::wire::ObjectState& object);
  void take(const directory::Health& health) { health_.on_health(health); }
  directory::LossState state_of(const ObjectId& id) const;
  void send(const directory::wire::LossRequest& request);
  void confirm_later(const ObjectId& id, uint64_t now_ns);
  void step(uint64_t now_ns);
  void deliver(uint64_t now_ns);

  directory::DirectoryClient& directory_;
  const Events events_;
  Timer timer_;
  std::unordered_map<ObjectId, State, SeededIdHash> states_{16, SeededIdHash::random()};
  std::deque<Failing> failing_;
  std::map<uint32_t, Subscription> subscriptions_;
  uint32_t last_number_ = 0;
  ClusterHealth health_;
};

}  // namespace obj
