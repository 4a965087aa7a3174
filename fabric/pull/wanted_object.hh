// SPDX-License-Identifier: Apache-2.0
// fabric/pull/wanted_object.hh -- all that the pull manager and its driver know of one object.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.hh"
#include "base/containers/id_table.hh"
#include "base/object_id.hh"
#include "fabric/pull/pull_action.hh"
#include "fabric/pull/pull_class.hh"
#include "fabric/pull/source.hh"
#include "fabric/pull/want.hh"

namespace obj {

// An object that some call wants, or whose pull has not ended yet.
struct WantedObject {
  ObjectId id;
  IdLink<WantedObject> link;
  ObjectRecord record;
  Want* wants = nullptr;  // the oldest; null: only the pull keeps this record
  Want* last_want = nullptr;
  PerClass<uint32_t> pulling;  // how many of them are pulling
  uint64_t located_bytes = 0;  // as WantListener::on_located() has last said
  bool sealing = false;        // Seal was asked for, and is not answered
  bool unsettled = false;      // it waits for PullManager::settle()
  PullKey pull = kNoPull;
  PullTimeline timeline;

  // Its pull is parked. It counts as not located until that pull ends.
  bool is_stalled = false;
  uint32_t slow_stalls = 0;                // of pulls that lost chunks or reads by it
  uint64_t refused_since_ns = kForeverNs;  // each pull since has stalled with nothing to lose

  uint64_t deaths_seen = 0;  // how many of the manager's deaths this record reflects
  // The last node known to hold all of it, or to be able to restore it.
  SourceNode last_holder;
  uint64_t held_until_ns = kForeverNs;  // when the directory said that nobody has it any more
  bool holder_died = false;
  // That node died, and no other has anything of it: without a new holder it fails at this time.
  uint64_t fails_at_ns = kForeverNs;

  bool is_in_use() const { return wants != nullptr || pull != kNoPull || sealing; }
  // The most urgent class of the wants that are pulling; nothing if there is none.
  std::optional<PullClass> active_class() const {
    for (const PullClass pull_class : kAllPullClasses) {
      if (pulling[pull_class] > 0) return pull_class;
    }
    return std::nullopt;
  }
  bool is_wanted_for(Want::Purpose purpose) const {
    for (const Want* want = wants; want != nullptr; want = want->next_want) {
      if (want->purpose == purpose) return true;
    }
    return false;
  }
};

}  // namespace obj
