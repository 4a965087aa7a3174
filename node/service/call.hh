// SPDX-License-Identifier: Apache-2.0
// node/service/call.hh -- a set of objects that a client waits for and receives together.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "base/clock.hh"
#include "base/get_hints.hh"
#include "base/id_table.hh"
#include "base/object_id.hh"
#include "client/session/layout.hh"
#include "fabric/pull/bundle_id.hh"
#include "store/intrusive.hh"
#include "store/memory_budget.hh"
#include "store/object_ref.hh"

namespace obj {

struct Call;

// One object of a call.
struct CallMember {
  enum class State : uint8_t {
    kMissing,  // no node is known to have it, so its size is unknown
    kRemote,
    kStored,  // in this node's storage
    kInMemory,
    kFailed,  // the call goes on without it
  };
  static constexpr uint32_t kNoTag = UINT32_MAX;

  ObjectId id;
  uint32_t tag = kNoTag;  // of the request that waits for it
  uint32_t pin_cell = 0;
  GetHints hints{};
  State state = State::kMissing;
  bool is_held = false;                                    // by ObjectStore::hold()
  bool is_duplicate = false;                               // an earlier member has the same id
  session::Outcome outcome = session::Outcome::kNotFound;  // if it is not in memory at the end
  uint32_t reason = 0;  // the message for that outcome: its place in Call::reasons plus 1, or 0
  uint64_t arena_bytes = 0;
  ObjectRef ref{};          // while it is in memory
  BundleId bundle = 0;      // that locates and pulls it
  uint64_t get_number = 0;  // from Locator::follow()

  // CallTable's ring of the members with this id, whose oldest is in its table.
  Call* call = nullptr;
  CallMember* next = nullptr;
  CallMember* previous = nullptr;
  IdLink<CallMember> link{};
};

// A get, a multi-get, or a wait, pin or restore of one object.
struct Call {
  enum class Kind : uint8_t {
    kGet,      // each member has a request of its own
    kLongGet,  // the client sends the ids, waits with one request, and then takes the views
    kWait,
    kPin,
    kRestore,
  };
  // CallAdmission's lists.
  enum class Queue : uint8_t {
    kNone,
    kIncomplete,  // some member is missing
    kWaiting,     // all sizes are known, and it waits for room
    kRevocable,   // incomplete, and loading while no other call needs the room
    kAdmitted,
    kReady,  // a long get that has ended, whose client takes the views
  };

  // The space to plan for. Objects of a page or more start on a page boundary.
  Space size() const { return {arena_bytes + padding_bytes, slots}; }
  uint32_t& count(CallMember::State state) { return counts[static_cast<size_t>(state)]; }
  uint32_t missing() const { return counts[static_cast<size_t>(CallMember::State::kMissing)]; }
  uint32_t remote() const { return counts[static_cast<size_t>(CallMember::State::kRemote)]; }
  uint32_t stored() const { return counts[static_cast<size_t>(CallMember::State::kStored)]; }

  SessionId session = 0;
  Kind kind = Kind::kGet;
  uint64_t deadline_ns = kForeverNs;
  bool has_hints = false;  // some member has
  std::string owner;       // kPin
  std::vector<CallMember> members;
  std::vector<std::string> reasons;

  // CallLoader's sums over the members.
  std::array<uint32_t, static_cast<size_t>(CallMember::State::kFailed) + 1> counts{};  // by state
  uint32_t slots = 0;
  uint64_t arena_bytes = 0;
  uint64_t small_bytes = 0;  // the part of arena_bytes in objects below a page
  uint64_t padding_bytes = 0;
  std::vector<BundleId> bundles;
  bool is_loading = false;
  bool is_resized = false;    // since CallAdmission last heard of it
  bool needs_bundle = false;  // some missing member has none
  bool is_changed = false;    // it is in the loader's list of changed calls

  // CallAdmission's.
  Queue queue = Queue::kNone;
  bool may_load = false;
  bool overflows = false;  // admitted without room, for the reserve or the fallback file
  Space charge;
  uint64_t queued_at_ns = 0;
  uint64_t rests_until_ns = 0;
  ListHook queue_hook;

  // CallTable's.
  bool is_started = false;
  uint32_t requests = 0;
  std::list<Call>::iterator place;
  std::multimap<uint64_t, Call*>::iterator by_deadline;
};

}  // namespace obj
