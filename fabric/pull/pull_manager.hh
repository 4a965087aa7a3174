// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_manager.hh -- which objects are pulled to this node, and in what order. Pure.
//
// Somebody who wants a set of objects here requests a bundle. The manager subscribes to where they
// are, starts bundles within the memory budget, pulls what is missing, each object once however
// many bundles want it, and reports each bundle's result once. See docs/internals/pull_manager.md.
//
// The driver reports what happened (on_...), then calls advance() and carries out the actions, in
// order. Events of one batch cost little; decisions are made in advance().
//
// Lifetime: no action refers to the manager; it may be destroyed at any time by a driver that knows
//           that no posted read is in flight.
// Threads:  the reactor thread.
// Limits:   kObjectsMax wanted at once; three quarters of it for waits, half for prefetches.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/id_table.hh"
#include "base/result.hh"
#include "base/spares.hh"
#include "fabric/pull/activation.hh"
#include "fabric/pull/bundle.hh"
#include "fabric/pull/overdue_bundles.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_budget.hh"
#include "fabric/pull/pull_options.hh"
#include "fabric/pull/pull_runner.hh"
#include "fabric/pull/start_queue.hh"
#include "fabric/pull/wanted_objects.hh"

namespace obj {

class PullManager final : private PullListener {
 public:
  static constexpr size_t kObjectsMax = 1u << 20;

  // `seed`: for jitter and the choice among many sources; different on each node.
  PullManager(const PullOptions& options, uint64_t seed);
  ~PullManager() override {
    bundles_.for_each([](Bundle& bundle) { delete &bundle; });
  }

  // ---- requests --------------------------------------------------------------------------------
  // All of `ids`, duplicates allowed, pinned here together for an instant; BundleDone or
  // BundleFailed follows; before, BundleParted may, and then it is so for each part: what cannot be
  // had fails alone. kLimit: more than kObjectsMax objects would be wanted.
  Result<BundleId> request(PullClass pull_class, std::span<const ObjectId> ids, uint64_t now_ns);
  // The same with the priority and bandwidth of a prefetch. No reader is expected, so unread
  // objects do not hold it back, and it queues before prefetches, which they may.
  Result<BundleId> request_replica(const ObjectId& id, uint64_t now_ns);
  // A bundle of the class kGet whose memory the caller accounts for, and whose objects it has not
  // found on this node. It pulls only between
  // set_pulling(true) and set_pulling(false), and is not parted for missing locations. An object
  // leaves it on arrival, without a pin.
  Result<BundleId> request_controlled(std::span<const ObjectId> ids, uint64_t now_ns);
  // One that ended already: no effect.
  void set_pulling(BundleId bundle, bool is_pulling);
  // Sizes of the objects of controlled bundles, in the order in which they became known.
  struct Size {
    ObjectId id;
    uint64_t extent_bytes;  // 0: it has no holder any more
  };
  // REQUIRES: `out` is empty.
  void take_sizes(std::vector<Size>& out) { out.swap(sizes_); }
  bool has_sizes() const { return !sizes_.empty(); }
  // No BundleDone or BundleFailed will come any more. One that ended already: no effect.
  void cancel(BundleId bundle);
  // Cancels all bundles, and asks for the completion of all that is posted.
  void stop(uint64_t now_ns);

  // ---- what is the case ------------------------------------------------------------------------
  // The directory's word on a subscribed object; without this node's own copies. Others: ignored.
  void on_located(const ObjectId& id, ObjectRecord record, uint64_t now_ns) {
    if (WantedObject* const object = find_wanted(id)) on_located(*object, record, now_ns);
  }
  // The same for an object of find_wanted(). It leaves any value in `record`, for its capacity.
  // While the object has neither a shape nor a pull, the driver may fill `object.record` and pass
  // that.
  void on_located(WantedObject& object, ObjectRecord& record, uint64_t now_ns);
  // Sealed in this node's memory, whoever brought it. Not subscribed: ignored.
  void on_local(const ObjectId& id, uint64_t extent_bytes, uint64_t now_ns);
  // No longer: evicted before a Pin, or deleted.
  void on_local_gone(const ObjectId& id, uint64_t now_ns);
  // The directory declared this life of the node dead. One that was only stopped comes back: then
  // records name it again.
  void on_node_down(SourceNode node, uint64_t now_ns);
  // limit_bytes: the arena less what others hold. Pinning by pulls never changes it.
  // capacity_bytes: the arena, or whatever a bundle can be at most.
  void on_budget(uint64_t limit_bytes, uint64_t capacity_bytes);
  // While gets run that the manager does not know, no other bundle may exceed the limit.
  void set_strict_limit(bool is_strict) { budget_.set_strict(is_strict); }
  // What prefetches brought (Seal::is_ahead) and nobody has read yet: others that would push it out
  // wait. room_bytes: what copies may take, these and those of pulls, before only copies must go.
  void on_unread(uint64_t unread_bytes, uint64_t room_bytes) {
    budget_.set_unread(unread_bytes, room_bytes);
  }

  // Bytes per second of all pulls to this node, or of one class; 0: no limit.
  void set_pull_bandwidth(uint64_t bytes_per_s, uint64_t now_ns) {
    has_news_ = true;
    runner_.scheduler().set_bandwidth(bytes_per_s, now_ns);
  }
  void set_pull_bandwidth(PullClass pull_class, uint64_t bytes_per_s, uint64_t now_ns) {
    has_news_ = true;
    runner_.scheduler().set_bandwidth(pull_class, bytes_per_s, now_ns);
  }
  ReadScheduler& scheduler() { return runner_.scheduler(); }
  FailedPaths& failed_paths() { return runner_.failed_paths(); }

  // ---- answers to actions ----------------------------------------------------------------------
  // REQUIRES: not answered before. Ignored if the pull has ended: its Release follows.
  void on_granted(PullKey pull, uint64_t destination_offset, uint64_t now_ns) {
    if (!runner_.on_granted(pull, destination_offset, now_ns)) has_news_ = true;
  }
  void on_refused(PullKey pull, const Error& error, uint64_t now_ns) {
    has_news_ = true;
    runner_.on_refused(pull, error, now_ns);
  }
  // It was deleted while it was pulled. Who wants it waits for another put, or for a pull anew.
  void on_seal_failed(const ObjectId& id, uint64_t now_ns);
  // REQUIRES: `ticket` was posted and not completed.
  CompletedPart on_read_done(ReadTicket ticket, const Result<ReadProof>& result, uint64_t now_ns) {
    const CompletedPart part = runner_.on_read_done(ticket, result, now_ns);
    if (!part.was_single) has_news_ = true;
    return part;
  }
  CompletedPart on_check_done(ReadTicket ticket, const Result<SlotSighting>& result,
                              uint64_t now_ns) {
    has_news_ = true;
    return runner_.on_check_done(ticket, result, now_ns);
  }

  // ---- decisions -------------------------------------------------------------------------------
  // Takes the memory of pulls whose sources have delivered nothing for stall_ms: always if they
  // have nothing to lose, and else if `is_memory_wanted`. Their objects count as not located until
  // a source answers. Looks at every pull, so call it a few times a second.
  void park_stalled(bool is_memory_wanted, uint64_t now_ns);
  // Appends what must be done now. Call it after events, and at next_deadline_ns().
  void advance(uint64_t now_ns, std::vector<PullAction>& out);
  // Some events lead straight to an action. This hands those out, without advance()'s decisions.
  // REQUIRES: `out` is empty, and has_news() is false.
  void take_actions(std::vector<PullAction>& out) { out.swap(actions_); }
  bool has_actions() const { return !actions_.empty(); }
  // False: advance() has nothing to decide before next_deadline_ns().
  bool has_news() const { return has_news_ || activation_.needs_plan(); }
  uint64_t next_deadline_ns();

  // ---- looking at it ---------------------------------------------------------------------------
  // False: all bundles are controlled, so on_budget() and the like do not matter.
  bool needs_budget() const { return bundles_.size() > controlled_bundles_; }
  const PullBudget& budget() const { return budget_; }
  const Activation& activation() const { return activation_; }
  uint64_t in_flight_bytes() const { return runner_.in_flight_bytes(); }
  size_t wanted_objects() const { return objects_.size(); }
  // Null if no bundle wants it. Valid until the driver's next other call.
  WantedObject* find_wanted(const ObjectId& id) const {
    WantedObject* const object = objects_.find(id);
    return object != nullptr && object->wants != nullptr ? object : nullptr;
  }
  // A get or wait needs it, and it is not here.
  bool is_awaited(const ObjectId& id) const;
  size_t running_pulls() const { return runner_.size(); }
  std::vector<TransferDescription> transfers(uint64_t now_ns) { return runner_.transfers(now_ns); }
  // Aborts the process if any account differs from the same counted anew. For tests; slow.
  void check_invariants();

 private:
  struct Doom {
    uint64_t at_ns;
    ObjectId id;
  };

  // Bundles.
  enum class Purpose : uint8_t { kPlain, kReplica, kControlled };
  Result<BundleId> open_bundle(PullClass pull_class, std::span<const ObjectId> ids, Purpose purpose,
                               uint64_t now_ns);
  Bundle& add_bundle(PullClass pull_class, std::span<const ObjectId> ids);
  void review(Bundle& bundle, uint64_t now_ns);
  void plan_parting(Bundle& bundle, uint64_t now_ns);
  void forget_parting(Bundle& bundle);
  void part_bundles(uint64_t now_ns);
  void part(Bundle& bundle, uint64_t now_ns);
  uint64_t piece_bytes(const Bundle& bundle) const;
  bool can_be_cut(const Bundle& bundle) const;
  void cut(Bundle& bundle, uint64_t now_ns);
  Bundle& move_to_part(Bundle& bundle, std::vector<ObjectId> ids);
  void end_bundle(Bundle& bundle);
  bool leave_controlled(WantedObject& object);
  void leave_waiting_prefetches(WantedObject& object);
  void leave(Want& want);
  void let_go(WantedObject& object);
  static bool is_done(const Bundle& bundle);
  void note_whole(const Bundle& bundle);
  void complete_bundles(std::vector<PullAction>& out);
  void tell_parted(std::vector<PullAction>& out);
  void note_failure(const WantedObject& object, const PullFailure& failure, bool active_only);
  void tell_failures(uint64_t now_ns);
  void fail(Bundle& bundle, std::vector<PullFailure> failures, uint64_t now_ns);
  void refuse_too_large(const std::vector<Bundle*>& bundles);
  void plan(uint64_t now_ns);
  void claim_overdue(uint64_t now_ns);
  static std::vector<Bundle*> planned_bundles_of(const WantedObject& object);

  // What is known of objects.
  bool is_plausible(const ObjectShape& shape) const;
  void keep_usable(const ObjectId& id, ObjectRecord& record) const;
  void set_extent(WantedObject& object, uint64_t extent_bytes);
  void follow_record(WantedObject& object, uint64_t now_ns);
  void note_local(WantedObject& object, uint64_t extent_bytes, bool is_for_get, uint64_t now_ns);
  void note_size(const WantedObject& object);
  void update_located(WantedObject& object, uint64_t now_ns);
  void review_planned_bundles(WantedObject& object, uint64_t now_ns);
  static void note_holders(WantedObject& object, uint64_t now_ns);
  static bool is_bereft(const WantedObject& object);
  void forget_node(WantedObject& object, SourceNode node, uint64_t now_ns);
  void doom(WantedObject& object, uint64_t now_ns);
  void run_dooms(uint64_t now_ns);

  // What their pulls and pins must be follows from who wants them.
  void mark(WantedObject& object) {
    if (!std::exchange(object.unsettled, true)) unsettled_.push_back(&object);
  }
  void mark_all(const Bundle& bundle);
  void settle_marked(uint64_t now_ns);
  void start_waiting(uint64_t now_ns);
  void settle(WantedObject& object, uint64_t now_ns);
  void start_pull(WantedObject& object, uint64_t now_ns);
  void settle_pull(WantedObject& object, uint64_t now_ns);

  void on_pull_ended(WantedObject& object) override { mark(object); }
  void on_pull_failed(const WantedObject& object, const PullFailure& failure) override;

  static void check_bundle(const Bundle& bundle);
  void check_object(const WantedObject& object) const;

  const PullOptions options_;
  const uint64_t choice_seed_;
  BundleId next_bundle_ = 1;
  size_t controlled_bundles_ = 0;
  bool has_news_ = false;

  IdTable<Bundle, BundleId, std::identity> bundles_{{}};  // owns them
  Spares<Bundle, 1024> spare_bundles_;
  WantedObjects objects_;
  PullBudget budget_;
  Activation activation_;
  StartQueue starts_;
  OverdueBundles overdue_{options_};

  std::vector<BundleId> whole_;  // nothing of them was missing at some time since advance()
  std::vector<WantedObject*> unsettled_;
  std::vector<WantedObject*> fresh_;                  // that add_bundle() found unwanted
  std::vector<Bundle*> replanned_;                    // scratch
  std::set<std::pair<uint64_t, BundleId>> partings_;  // by Bundle::parts_at_ns
  std::deque<Doom> dooms_;           // by time, since the grace period is the same for all
  std::vector<PullAction> actions_;  // decided, not yet handed out
  std::vector<pull_action::BundleParted> parted_;
  std::vector<Size> sizes_;
  std::map<BundleId, std::vector<PullFailure>> failures_;  // of their objects, since advance()
  PullRunner runner_;
};

}  // namespace obj
