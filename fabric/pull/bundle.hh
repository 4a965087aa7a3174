// SPDX-License-Identifier: Apache-2.0
// fabric/pull/bundle.hh -- who wants which objects: the records that the pull manager's parts
// share.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/clock.hh"
#include "base/id_table.hh"
#include "base/object_id.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_class.hh"
#include "fabric/pull/pull_timeline.hh"
#include "fabric/pull/source.hh"

namespace obj {

struct Bundle;
struct WantedObject;

// One bundle's interest in one object. Part of the bundle; linked into the object's list.
struct Want {
  Bundle* bundle = nullptr;
  WantedObject* object = nullptr;
  Want* next = nullptr;
  Want* previous = nullptr;
};

// What a bundle would add to the budget if it started: see PullBudget.
struct BundleNeeds {
  uint64_t added_bytes = 0;
  uint64_t draining_bytes = 0;
  uint64_t beside_urgent_bytes = 0;
};

// Its place among the bundles of its class that queue: the least is next.
struct QueuePlace {
  uint64_t turn = 0;    // in the order in which they were located; prefetches: in which they came
  uint32_t piece = 0;   // of a prefetch that was cut, in the order of its ids
  BundleId bundle = 0;  // tells parts of the same piece apart

  friend auto operator<=>(const QueuePlace&, const QueuePlace&) = default;
};

//            every object located            may start
//   Locating -------------------> Queued <---------------> Active
//      ^                             |     displaced          |
//      +--- one is lost or has no holder any more ------------+
struct Bundle {
  enum class State : uint8_t { kLocating, kQueued, kActive };

  BundleId id = 0;
  IdLink<Bundle> link{};
  PullClass pull_class = PullClass::kGet;
  bool is_replica = false;  // see PullManager::request_replica()
  State state = State::kLocating;
  // The driver starts and stops it: it is Active or Locating, whatever is located, and never
  // Queued.
  bool is_controlled = false;
  bool is_timed = false;        // OverdueBundles has a timer for it
  bool has_progressed = false;  // an object was located or has arrived since that timer began
  std::vector<Want> wants{};    // one for each distinct object
  uint32_t missing = 0;         // of them, not in this node's memory
  uint32_t unlocated = 0;       // of them, neither here nor to be had anywhere
  uint64_t extent_bytes = 0;    // of all whose size is known
  QueuePlace place{};           // valid while Queued or Active; a prefetch's: always
  uint64_t queued_at_ns = 0;    // since when it could run
  uint32_t stops = 0;           // a prefetch's: how often it had to make way
  uint64_t rests_until_ns = 0;
  // When what can be had leaves a bundle that is Locating. Forever: there is none, or no such rest.
  uint64_t parts_at_ns = kForeverNs;
  // PullBudget's: a queue is looked through whenever others take memory or give it back, and a
  // bundle may have a million objects. Nothing: not summed yet, or one of them has changed since.
  mutable std::optional<BundleNeeds> needs{};

  bool awaits_reader() const { return pull_class == PullClass::kPrefetch && !is_replica; }
};

// An object that some bundle wants, or whose pull has not ended yet. The manager and its driver
// keep all that they know of it here.
struct WantedObject {
  ObjectId id;
  IdLink<WantedObject> link;
  ObjectRecord record;
  Want* wants = nullptr;      // the list's head; null: only the pull keeps this record
  bool local = false;         // sealed in this node's memory
  bool pinned = false;        // Pin was asked for
  bool sealing = false;       // Seal was asked for, not answered
  bool located = false;       // as counted in its bundles' `unlocated`
  bool unsettled = false;     // waits for PullManager::settle()
  uint64_t extent_bytes = 0;  // 0: not known
  PullKey pull = kNoPull;
  PerClass<uint32_t> active_bundles;  // that are not controlled
  uint32_t active_controlled = 0;
  PullTimeline timeline;

  // Its pull is parked. It counts as not located until that pull ends.
  bool is_stalled = false;
  uint32_t slow_stalls = 0;                // of pulls that lost chunks or reads by it
  uint64_t refused_since_ns = kForeverNs;  // each pull since has stalled with nothing to lose

  // What it weighs and what it counts for in the budget, as PullBudget::update() left it.
  uint64_t weighed_bytes = 0;
  uint64_t charged_bytes = 0;
  std::optional<PullClass> charged_class;

  // The last node known to hold all of it, or to be able to restore it.
  SourceNode last_holder;
  uint64_t held_until_ns = kForeverNs;  // when the directory said that nobody has it any more
  bool holder_died = false;
  // It died, and nobody else has anything of it: without another holder it fails then.
  uint64_t doomed_at_ns = kForeverNs;

  // A bundle or a pull still needs this record.
  bool is_in_use() const { return wants != nullptr || pull != kNoPull || sealing; }
  // What it takes of the budget while an active bundle wants it, or its pull holds memory.
  uint64_t weight_bytes() const { return is_stalled ? 0 : extent_bytes; }
  // The most urgent class of the active bundles that want it; nothing if there is none.
  std::optional<PullClass> active_class() const {
    return active_controlled > 0 ? PullClass::kGet : budget_class();
  }
  // The same without the controlled bundles, whose memory is not the manager's to count.
  std::optional<PullClass> budget_class() const {
    for (const PullClass pull_class : kAllPullClasses) {
      if (active_bundles[pull_class] > 0) return pull_class;
    }
    return std::nullopt;
  }
};

// Whether only prefetches want the object.
inline bool is_ahead(const WantedObject& object) {
  for (const Want* want = object.wants; want != nullptr; want = want->next) {
    if (!want->bundle->awaits_reader()) return false;
  }
  return object.wants != nullptr;
}

}  // namespace obj
