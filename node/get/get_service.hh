// SPDX-License-Identifier: Apache-2.0
// node/get/get_service.hh -- requests that wait for objects: get, wait, pin and restore; and
// the calls that no request waits for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/location.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/get/call_admission.hh"
#include "node/get/calls.hh"
#include "node/get/miss_reasons.hh"
#include "node/get/version_watch.hh"

namespace obj {

// The objects of the gets that objd has answered, by where it found them.
struct GetCounts {
  uint64_t local_memory = 0;
  uint64_t local_storage = 0;
  uint64_t elsewhere = 0;  // on another node, or in a put that the get has waited for
  uint64_t nowhere = 0;
  uint64_t unknown = 0;  // the get has failed for another reason
};

// A request that cannot be answered at once becomes a Call, and the gets of a multi-get become one.
// CallLoader finds the objects, CallAdmission decides when they may be loaded, and this class
// answers when all of them are in memory or have failed, or at the deadline. Prefetches and
// replicas are calls too.
//
// Threads: the reactor thread.
class GetService : public RestoreListener {
 public:
  // Of prefetches and left-over transfers. Each takes a directory subscription, which gets need
  // too.
  static constexpr size_t kUnawaitedMax = directory::kSubscriptionsMax / 2;

  explicit GetService(NodeParts& parts)
      : parts_(parts),
        misses_(parts),
        room_(make_call_room(parts)),
        loader_(parts),
        admission_(*room_) {}

  void get(RequestId request, const op::Get& get);
  void wait(RequestId request, const op::Wait& wait);
  void pin(RequestId request, const op::Pin& pin);
  void restore(RequestId request, const op::Restore& restore);
  // A get of a newer version waits in watch(). That calls fetch_newer() when such a version exists.
  VersionWatch& watch() { return watch_; }
  const VersionWatch& watch() const { return watch_; }
  void fetch_newer(const VersionWatch::Get& get);
  // A long get: see "Multi-gets" in docs/internals/session_protocol.md.
  void add_to_call(RequestId request, const op::CallAdd& add);
  void wait_for_call(RequestId request, const op::CallWait& wait);
  void end_call(RequestId request, const op::CallEnd& end);
  // Does not answer. False: `request` is not waiting.
  bool cancel(RequestId request);
  void end_session(SessionId session);

  // Hears that a prefetch has ended. `copy`: what it brought for a reader who has yet to come, or
  // null. It must not call this class.
  using PrefetchEnded = std::function<void(const Placement* copy)>;
  void set_prefetch_listener(PrefetchEnded listener) { on_prefetch_ended_ = std::move(listener); }
  void prefetch(const ObjectId& id, uint64_t deadline_ns, GetHints hints);
  void cancel_oldest_prefetches(size_t count);

  // Ends calls at their deadlines, and admits others.
  void advance() { is_idle() ? admission_.on_progress() : advance_calls(); }
  // Sends the answers that have waited for the end of their object's move.
  void answer_moved() {
    if (!after_move_.empty()) answer_after_move();
  }
  void set_alarm() { is_idle() ? alarm_.cancel() : set_alarm_for_calls(); }
  const CallTable& calls() const { return calls_; }
  using LongGets = std::map<std::pair<SessionId, uint32_t>, Call*>;
  const LongGets& long_gets() const { return long_gets_; }
  const CallAdmission& admission() const { return admission_; }

  void on_sealed(const Placement& placement);
  // `is_replaced`: another put of the id takes its place, here or on another node.
  void on_deleted(const ObjectId& id, bool is_replaced);

  // What the cluster tells and asks.
  WantListener& wants() { return loader_; }
  // The batch of WantListener::on_located() calls is over, so calls may be admitted.
  void on_located_batch(uint64_t now_ns);
  // Whether the want's call would finish with a put that is replaced while it is pulled.
  bool takes_replaced(const Want& want) const {
    return static_cast<const CallMember&>(want).call->takes_replaced();
  }
  // Such a put has arrived, as a withdrawn object. It is for the wants that may_take_replaced().
  void on_replaced_pulled(const Placement& placement);
  // The object came by a hint or a ticket, and is unsealed. It is for the gets that began before
  // its read.
  void on_unconfirmed_pulled(const Placement& placement);
  // As on_sealed(), for such a copy.
  void on_confirmed(const Placement& placement);
  // Only a stream's prefetch names a holder.
  static bool is_wanted_by_stream(const WantedObject& object);
  // The batch of pulled copies is over. Clients need not wait for the bookkeeping that follows.
  void on_pulled_batch() { parts_.answers.flush(); }
  // The last copy of a kept object is gone, and nobody is going to put it again.
  // False: the object is being put again on this node, so its calls go on waiting.
  bool on_lost(const ObjectId& id, const std::string& why);
  // No node has the requested object. This holds for the gets whose number from
  // ClusterLocator::follow() is at most `last_get`. Never called from inside a call to the cluster.
  void on_nowhere(const ObjectId& id, uint64_t last_get);
  // Some call waits for room, or for its turn.
  bool has_waiting_calls() const { return admission_.waiting() + admission_.behind() > 0; }
  // Nothing: no get waits for room.
  std::optional<BlockedCall> blocked_call() const { return admission_.blocked(); }
  // Starts a call that brings the object to this node. ReplicaKeeper::on_fetched() follows,
  // never from inside this call, unless cancel_replica() comes first.
  void fetch_replica(const ObjectId& id, PullClass pull_class);
  void cancel_replica(const ObjectId& id);

  const GetCounts& counts() const { return counts_; }
  // Primary copies that were evicted without a record.
  uint64_t evicted_primaries() const { return misses_.evicted_primaries(); }

  // RestoreListener.
  void on_restored(const Placement& placement) override { on_sealed(placement); }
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
  // A poll waits so long for the leader to confirm the copy that a get has just brought.
  static constexpr int32_t kConfirmMs = 1'000;
  // Storage does not report every end of a restore, so a prefetch waits for one at most this long.
  static constexpr uint64_t kPrefetchRestoreNs = 10'000'000'000;

  Call& add_single(RequestId request, Call::Kind kind, const ObjectId& id, int32_t timeout_ms);
  Call& add_background(Call::Kind kind, const ObjectId& id, PullClass pull_class,
                       Want::Purpose purpose, uint64_t deadline_ns);
  void start_local(RequestId request, const ObjectId& id, int32_t timeout_ms,
                   const std::string& owner);
  bool awaits_confirmation(const ObjectId& id) const;
  session::Outcome poll(RequestId request, const ObjectId& id, uint32_t pin_cell);
  void take_view(RequestId request, const op::Get& get);
  void start_arriving();
  void start(Call& call);

  bool is_idle() const { return calls_.is_empty() && !admission_.is_dirty(); }
  void advance_calls();
  void set_alarm_for_calls();
  void settle() {
    while (loader_.has_changed()) {
      if (Call* const call = loader_.take_changed()) settle(*call);
    }
  }
  void settle(Call& call);
  void follow_admission(Call& call);
  void follow_hints(Call& call);
  void guess_holders(const Call& call);
  void fail_if_not_waiting(CallMember& member);
  void admit();
  bool find_all(Call& call);
  bool keep_replaced(CallMember& member);
  void expire(Call& call);
  void keep_transfers(const Call& call, uint64_t until_ns);
  void finish(Call& call);
  bool return_to_watch(Call& call);
  void count_gets(Call& call);
  void count_get(session::Outcome outcome);
  void finish_unrequested(Call& call);
  void answer(RequestId request, const CallMember& member);
  void answer(RequestId request, const Placement& found);
  void answer_after_move();
  void discard(Call& call);
  LongGets::iterator discard(LongGets::iterator long_get);

  NodeParts& parts_;
  PrefetchEnded on_prefetch_ended_;
  MissReasons misses_;
  const std::unique_ptr<CallRoom> room_;
  CallTable calls_;
  CallLoader loader_;
  CallAdmission admission_;
  VersionWatch watch_{parts_};
  Timer alarm_{parts_.timers};
  Call* arriving_ = nullptr;              // a multi-get whose last request has not come
  LongGets long_gets_;                    // by session and the client's number
  std::map<SessionId, size_t> long_ids_;  // the members of each session's long gets
  std::vector<Call*> replanned_;          // scratch
  std::vector<std::pair<RequestId, Placement>> after_move_;  // answers that wait
  bool has_seen_replace_ = false;
  GetCounts counts_;
};

}  // namespace obj
