// SPDX-License-Identifier: Apache-2.0
// fabric/pull/activation.hh -- which bundles run: order, ageing, displacement. Pure.
//
// Bundles queue, class by class, in the order in which their last object was located; prefetches in
// the order in which they were asked for, since that is when they will be read. One that does not
// fit may be passed by others that do, for a while; then nobody behind it starts before it. One
// whose room is only being drained keeps that room. A bundle stops others of less urgent classes,
// the newest prefetch first, if that makes room for it. A prefetch that was stopped rests a moment,
// longer each time: to start it costs work for each of its objects, and what it had read in part is
// read anew. At least one bundle runs if any can, unless the limit is strict.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "fabric/pull/bundle.hh"
#include "fabric/pull/pull_budget.hh"
#include "fabric/pull/pull_options.hh"

namespace obj {

// Moves bundles between their states and keeps WantedObject::active_bundles and the budget in step.
// What that means for pulls and pins is the caller's to do, for every bundle in `changed`.
class Activation {
 public:
  // Both must outlive it.
  Activation(const PullOptions& options, PullBudget& budget) : options_(options), budget_(budget) {}

  // All its objects are located. REQUIRES: Locating.
  void enqueue(Bundle& bundle, uint64_t now_ns);
  // Starts a controlled bundle, whatever the limit. REQUIRES: Locating.
  void activate(Bundle& bundle);
  // Out of the queue, or stopped. Already Locating: no effect.
  void suspend(Bundle& bundle);
  // The bundle wants this object of it no more. Not Active: no effect.
  void give_up(const Bundle& bundle, WantedObject& object);

  // Starts and stops what must be, if anything changed since the last time.
  void plan(uint64_t now_ns, std::vector<Bundle*>& changed);

  bool needs_plan() const { return (dirty_ || budget_.has_changed()) && has_planned_bundles(); }
  // Some bundle that plan() starts and stops, and thus no controlled one, is queued or active.
  bool has_planned_bundles() const { return planned_bundles_ > 0; }

  // When plan() may start one that rests. kForeverNs: none does.
  uint64_t next_deadline_ns() const { return rested_at_ns_; }

  size_t queued_bundles() const;
  size_t active_bundles() const;

 private:
  void start(Bundle& bundle, std::vector<Bundle*>& changed);
  void stop(Bundle& bundle, uint64_t now_ns, std::vector<Bundle*>& changed);
  void count(Bundle& bundle, bool active);
  void shrink(uint64_t now_ns, std::vector<Bundle*>& changed);
  bool fill(PullClass pull_class, uint64_t now_ns, std::vector<Bundle*>& changed);
  bool may_start(const Bundle& bundle) const;
  bool would_push_out_unread(const Bundle& bundle) const;
  bool has_room_coming(const Bundle& bundle) const;
  void displace_for(const Bundle& bundle, uint64_t now_ns, std::vector<Bundle*>& changed);
  Bundle* newest_active() const;

  const PullOptions& options_;
  PullBudget& budget_;
  bool dirty_ = false;
  size_t planned_bundles_ = 0;
  size_t active_controlled_ = 0;  // these bundles are in no map
  uint64_t next_turn_ = 0;
  uint64_t rested_at_ns_ = kForeverNs;
  uint64_t promised_bytes_ = 0;  // while planning: room on its way to bundles passed over
  PerClass<std::map<QueuePlace, Bundle*>> queued_;
  PerClass<std::map<BundleId, Bundle*>> active_;
};

}  // namespace obj
