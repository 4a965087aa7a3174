// SPDX-License-Identifier: Apache-2.0
// node/service/get_service.hh -- requests that wait for an object: get, wait, pin and restore.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/flat_map.hh"
#include "node/service/call_turns.hh"
#include "node/service/eviction_log.hh"
#include "node/service/operation.hh"
#include "node/service/prefetcher.hh"
#include "node/service/service_context.hh"
#include "node/service/waiters.hh"

namespace obj {

// A request is answered at once if its object is sealed in memory. Otherwise it becomes a Waiter,
// and the object is restored from this node's storage or requested from the cluster. Whatever seals
// the object (a put, a pull, a restore) answers its waiters.
//
// The gets of a multi-get arrive one by one, and start together as a "call". The objects that a
// call needs from other nodes form one bundle, which runs while any of its requests waits.
//
// Threads: the reactor thread.
class GetService : public BundleListener, public RestoreListener {
 public:
  GetService(ServiceContext& context, Prefetcher& prefetcher)
      : context_(context), prefetcher_(prefetcher), evictions_(context) {}

  void get(RequestId request, const op::Get& get);
  void wait(RequestId request, const op::Wait& wait);
  void pin(RequestId request, const op::Pin& pin);
  void restore(RequestId request, const op::Restore& restore);
  // Does not answer. False: `request` is not waiting.
  bool cancel(RequestId request, bool is_wanted_again);
  void end_session(SessionId session);

  // Expires waiters and starts calls. Due at waiters().next_deadline_ns().
  void advance();
  const Waiters& waiters() const { return waiters_; }

  // Answers the object's waiters. False: it had none.
  bool on_sealed(const Placement& placement);
  // `was_cold`: the object was only in storage.
  void on_deleted(const ObjectId& id, bool was_cold);

  // BundleListener.
  void on_pulled(const Placement& placement) override { on_sealed(placement); }
  void on_pulled_batch() override { context_.answers.flush(); }
  void on_bundle_done(BundleId bundle, uint64_t now_ns) override;
  void on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures,
                        uint64_t now_ns) override;
  void on_bundle_split(BundleId bundle, BundleId part, std::span<const ObjectId> ids) override;

  // RestoreListener.
  void on_restored(const Placement& placement) override;
  void on_restore_failed(const ObjectId& id, const Error& error, const std::string& why) override;
  void on_record_dropped(const ObjectId& id) override;
  void on_record_evicted(const ObjectId& id) override {
    evictions_.add(id);
    on_record_dropped(id);
  }
  void on_record_found(const ObjectId& id) override;

 private:
  // A transfer goes on for this long after its get polled or timed out. Otherwise each retry would
  // start at the first byte again, and a loop of short gets would never finish.
  static constexpr uint64_t kKeepAfterPollNs = 1'000'000'000;
  // The same for the objects that obj_wait() no longer needed, but not beyond its deadline.
  static constexpr uint64_t kKeepAfterWaitNs = 10'000'000'000;

  struct Bundle {
    PullClass pull_class = PullClass::kGet;
    size_t ids = 0;                    // including those that no request waits for any more
    size_t waiting = 0;                // requests
    std::vector<RequestId> members{};  // including those that left, whose tags may be reused
  };

  Waiter waiter_of(RequestId request, const ObjectId& id, int32_t timeout_ms) const;
  void start_call();
  void start_admitted_calls();
  void start(std::span<const Waiter> call, PullClass pull_class);
  void start_local(const Waiter& waiter);
  bool needs_restore(std::span<const Waiter> call) const;
  uint64_t arena_bytes_of(std::span<const Waiter> call);
  bool refuse_too_large(std::vector<Waiter>& call, uint64_t bytes);
  void wait_for_restore(const Waiter& waiter);

  void wait_for_pull(std::span<const Waiter> waiters, PullClass pull_class);
  void pull_instead(std::span<Waiter> waiters);
  void join_bundle(BundleId bundle, PullClass pull_class, size_t ids,
                   std::span<const Waiter> waiters);
  void leave_bundle(Waiter& waiter, uint64_t keep_until_ns = 0);
  std::vector<Waiter> take_waiters(BundleId bundle, Bundle& ended);

  void grant(const Waiter& waiter, const Placement& placement);
  void fail(std::span<Waiter> waiters, session::Outcome outcome, const std::string& why);
  void not_found(const Waiter& waiter);
  void expire(const Waiter& waiter);
  void expire_local(const Waiter& waiter);
  void expire_cold(const Waiter& waiter, const SpillCopy& copy);
  void expire_remote(const Waiter& waiter);
  std::string holders_if_short();

  ServiceContext& context_;
  Prefetcher& prefetcher_;
  EvictionLog evictions_;
  Waiters waiters_;
  FlatMap<BundleId, Bundle> bundles_;
  std::vector<Waiter> call_;  // the gets of the call that is arriving
  CallTurns turns_;
  std::vector<Waiter> due_;  // scratch
};

}  // namespace obj
