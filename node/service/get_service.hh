// SPDX-License-Identifier: Apache-2.0
// node/service/get_service.hh -- requests that wait for objects: get, wait, pin and restore.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "node/service/call_admission.hh"
#include "node/service/call_loader.hh"
#include "node/service/call_table.hh"
#include "node/service/miss_reasons.hh"
#include "node/service/operation.hh"
#include "node/service/prefetcher.hh"
#include "node/service/service_context.hh"

namespace obj {

// A request that cannot be answered at once becomes a Call, and the gets of a multi-get become one.
// CallLoader finds the objects, CallAdmission decides when they may be loaded, and this class
// answers when all of them are in memory or have failed, or at the deadline.
//
// Threads: the reactor thread.
class GetService : public BundleListener, public RestoreListener {
 public:
  GetService(ServiceContext& context, Prefetcher& prefetcher)
      : context_(context),
        prefetcher_(prefetcher),
        misses_(context),
        loader_(context, prefetcher),
        admission_(context) {}

  void get(RequestId request, const op::Get& get);
  void wait(RequestId request, const op::Wait& wait);
  void pin(RequestId request, const op::Pin& pin);
  void restore(RequestId request, const op::Restore& restore);
  // A long get: see "Multi-gets" in docs/internals/session_protocol.md.
  void add_to_call(RequestId request, const op::CallAdd& add);
  void wait_for_call(RequestId request, const op::CallWait& wait);
  void end_call(RequestId request, const op::CallEnd& end);
  // Does not answer. False: `request` is not waiting.
  bool cancel(RequestId request);
  void end_session(SessionId session);

  // Ends calls at their deadlines, and admits others.
  void advance() { is_idle() ? admission_.on_progress() : advance_calls(); }
  uint64_t next_deadline_ns() const { return is_idle() ? kForeverNs : next_call_deadline_ns(); }
  const CallTable& calls() const { return calls_; }
  const CallAdmission& admission() const { return admission_; }

  // False: no call waits for the object.
  bool on_sealed(const Placement& placement);
  void on_deleted(const ObjectId& id);

  // BundleListener.
  void on_located(const ObjectId& id, uint64_t arena_bytes) override;
  void on_located_batch(uint64_t now_ns) override;
  void on_pulled(const Placement& placement) override { on_sealed(placement); }
  void on_pulled_batch() override { context_.answers.flush(); }
  void on_bundle_done(BundleId bundle, uint64_t now_ns) override;
  void on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures,
                        uint64_t now_ns) override;
  void on_bundle_split(BundleId bundle, BundleId part, std::span<const ObjectId> ids) override;
  void on_lost(const ObjectId& id, const std::string& why) override;
  void on_nowhere(const ObjectId& id, uint64_t last_get) override;

  // Primary copies that were evicted without a record.
  uint64_t evicted_primaries() const { return misses_.evicted_primaries(); }

  // RestoreListener.
  void on_restored(const Placement& placement) override;
  void on_restore_failed(const ObjectId& id, const Error& error, const std::string& why) override;
  void on_record_dropped(const ObjectId& id) override;
  void on_withheld_gone(const ObjectId& id) override;
  void on_record_evicted(const ObjectId& id) override {
    misses_.on_evicted(id);
    on_record_dropped(id);
  }
  void on_record_found(const ObjectId& id) override;

 private:
  // A transfer goes on for this long after its get polled or timed out. Otherwise each retry would
  // start at the first byte again, and a loop of short gets would never finish.
  static constexpr uint64_t kKeepAfterPollNs = 1'000'000'000;
  // The same for the objects that obj_wait() no longer needed, but not beyond its deadline.
  static constexpr uint64_t kKeepAfterWaitNs = 10'000'000'000;

  using LongGets = std::map<std::pair<SessionId, uint32_t>, Call*>;

  Call& add_single(RequestId request, Call::Kind kind, const ObjectId& id, int32_t timeout_ms);
  void start_local(RequestId request, const ObjectId& id, int32_t timeout_ms,
                   const std::string& owner);
  void poll(RequestId request, const ObjectId& id, uint32_t pin_cell);
  void take_view(RequestId request, const op::Get& get);
  void start_arriving();
  void start(Call& call);

  bool is_idle() const { return calls_.is_empty() && !admission_.is_dirty(); }
  void advance_calls();
  uint64_t next_call_deadline_ns() const;
  void settle() {
    while (loader_.has_changed()) {
      if (Call* const call = loader_.take_changed()) settle(*call);
    }
  }
  void settle(Call& call);
  void follow_hints(Call& call);
  void fail_if_not_waiting(CallMember& member);
  void admit();
  bool find_all(Call& call);
  void expire(Call& call);
  void finish(Call& call, uint64_t keep_until_ns);
  void answer(RequestId request, const CallMember& member);
  void discard(Call& call, uint64_t keep_until_ns = 0);
  LongGets::iterator discard(LongGets::iterator long_get);

  ServiceContext& context_;
  Prefetcher& prefetcher_;
  MissReasons misses_;
  CallTable calls_;
  CallLoader loader_;
  CallAdmission admission_;
  Call* arriving_ = nullptr;              // a multi-get whose last request has not come
  LongGets long_gets_;                    // by session and the client's number
  std::map<SessionId, size_t> long_ids_;  // the members of each session's long gets
  std::vector<Call*> replanned_;          // scratch
};

}  // namespace obj
