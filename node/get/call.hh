// SPDX-License-Identifier: Apache-2.0
// node/get/call.hh -- a set of objects that this node wants in memory together.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/containers/id_table.hh"
#include "base/object_id.hh"
#include "client/session/layout.hh"
#include "fabric/pull/want.hh"
#include "store/extent_allocator.hh"
#include "store/intrusive.hh"
#include "store/object_ref.hh"
#include "store/room/memory_budget.hh"

namespace obj {

struct Call;

// The rest of its last page, which only objects below a page can use.
inline uint64_t padding_after(uint64_t extent_bytes) {
  return ExtentAllocator::aligned(extent_bytes, extent_bytes) - extent_bytes;
}

// One object of a call. Its Want is linked while the cluster looks for the object.
struct CallMember : Want {
  enum class State : uint8_t {
    kMissing,  // no node is known to have it, so its size is unknown
    kRemote,
    kStored,  // in this node's storage
    kInMemory,
    kFailed,  // the call goes on without it
  };
  static constexpr uint32_t kNoTag = UINT32_MAX;

  explicit CallMember(const ObjectId& object_id) : id(object_id) {}
  bool is_elsewhere() const { return state == State::kMissing || state == State::kRemote; }

  ObjectId id;
  uint32_t tag = kNoTag;  // of the request that waits for it
  uint32_t pin_cell = 0;
  GetHints hints{};
  State state = State::kMissing;
  bool is_held = false;       // by ObjectStore::hold()
  bool is_replaced = false;   // and then by a pin instead, because it has left the index
  bool is_duplicate = false;  // an earlier member has the same id
  bool has_arrived = false;   // says the cluster; the loader has not looked yet
  session::Outcome outcome = session::Outcome::kNotFound;  // if it is not in memory at the end
  uint32_t reason = 0;  // the message for that outcome: its place in Call::reasons plus 1, or 0
  uint64_t arena_bytes = 0;
  ObjectRef ref{};          // while it is in memory
  uint64_t get_number = 0;  // from ClusterLocator::follow()

  // CallTable's ring of the members with this id, whose oldest is in its table.
  Call* call = nullptr;
  CallMember* next = nullptr;
  CallMember* previous = nullptr;
  IdLink<CallMember> link{};
};

struct Call {
  enum class Kind : uint8_t {
    kGet,      // each member has a request of its own
    kLongGet,  // the client sends the ids, waits with one request, and then takes the views
    kPin,
    kRestore,
    // The background calls. Each has one member, holds nothing, and gives way to the calls above.
    kWait,
    // No request waits for these.
    kLeftOver,  // a transfer whose get or wait has ended
    kReplica,
    kPrefetch,
  };
  // CallAdmission's lists.
  enum class Queue : uint8_t {
    kNone,
    kIncomplete,  // some member is missing
    kWaiting,     // all sizes are known, and it waits for room
    kRevocable,   // incomplete, and loading while no other call needs the room
    kAdmitted,
    kReady,    // a long get that has ended, whose client takes the views
    kBehind,   // a background call that waits for its turn
    kRunning,  // a background call that is loading
  };

  bool is_background() const { return kind >= Kind::kWait; }
  bool has_client() const { return kind <= Kind::kWait; }
  // A get that still waits for some put may wait for long, so it fetches the new one instead.
  bool takes_replaced() const { return kind <= Kind::kLongGet && is_loading && missing() == 0; }
  // The space to plan for. Objects of a page or more start on a page boundary.
  Space size() const { return {arena_bytes + padding_bytes, slots}; }
  uint32_t& count(CallMember::State state) { return counts[static_cast<size_t>(state)]; }
  uint32_t missing() const { return counts[static_cast<size_t>(CallMember::State::kMissing)]; }
  uint32_t remote() const { return counts[static_cast<size_t>(CallMember::State::kRemote)]; }
  uint32_t stored() const { return counts[static_cast<size_t>(CallMember::State::kStored)]; }

  // Changes a member, and the sums with it.
  void set_state(CallMember& member, CallMember::State state, uint64_t bytes) {
    using enum CallMember::State;
    if ((state == kMissing) != (member.state == kMissing)) is_resized = true;
    count(std::exchange(member.state, state))--;
    count(state)++;
    const uint64_t before = std::exchange(member.arena_bytes, bytes);
    if (before == bytes) return;
    is_resized = true;
    if (member.is_duplicate) return;
    count_bytes(before, -1);
    count_bytes(bytes, 1);
  }
  // Adds an object of this size to the sums, or with a `sign` of -1 takes it out of them.
  void count_bytes(uint64_t bytes, int64_t sign) {
    if (bytes == 0) return;
    const auto factor = static_cast<uint64_t>(sign);
    slots += static_cast<uint32_t>(factor);
    arena_bytes += factor * bytes;
    padding_bytes += factor * padding_after(bytes);
    if (bytes < ExtentAllocator::kPageAlign) small_bytes += factor * bytes;
  }

  SessionId session = 0;
  Kind kind = Kind::kGet;
  uint64_t deadline_ns = kForeverNs;
  bool has_hints = false;    // some member has
  bool wants_newer = false;  // kGet: only a version above `after` answers it
  Version after = 0;
  std::string owner;  // kPin
  std::vector<CallMember> members;
  std::vector<std::string> reasons;

  // The sums over the members.
  std::array<uint32_t, static_cast<size_t>(CallMember::State::kFailed) + 1> counts{};  // by state
  uint32_t slots = 0;
  uint64_t arena_bytes = 0;
  uint64_t small_bytes = 0;  // the part of arena_bytes in objects below a page
  uint64_t padding_bytes = 0;
  bool is_resized = false;  // since CallAdmission last heard of it
  bool may_grow = false;    // a member was found outside the arena, and may have left that place

  // The members that this node had when the call started.
  uint32_t began_in_memory = 0;
  uint32_t began_stored = 0;

  // CallLoader's.
  uint32_t arrivals = 0;  // members with has_arrived
  bool is_loading = false;
  bool needs_request = false;    // the cluster has not been asked for some missing member
  bool is_changed = false;       // it is in the loader's list of changed calls
  bool has_new_holders = false;  // some member has, since the claim timer last started
  bool has_progressed = false;   // a member was located or has arrived since then
  uint64_t claim_delay_ns = 0;
  uint64_t claim_at_ns = 0;
  TreeHook claim_hook;

  // CallAdmission's.
  Queue queue = Queue::kNone;
  bool may_load = false;
  bool overflows = false;   // admitted without room, for the reserve or the fallback file
  bool is_restore = false;  // a background call whose object is in this node's storage
  uint8_t stops = 0;        // how often a background call had to give way
  Space charge;
  uint64_t turn = 0;  // of a background call: its rank, and then the order of arrival
  uint64_t queued_at_ns = 0;
  uint64_t rests_until_ns = 0;
  ListHook queue_hook;
  TreeHook turn_hook;

  // CallTable's.
  bool is_started = false;
  uint32_t requests = 0;
  std::list<Call>::iterator place;
  std::multimap<uint64_t, Call*>::iterator by_deadline;
};

// Calls in the order of one of their numbers.
template <TreeHook Call::* hook, uint64_t Call::* key>
struct CallOrder {
  bool operator()(const Call& a, const Call& b) const { return a.*key < b.*key; }
  using Set = intrusive::multiset<Call, intrusive::member_hook<Call, TreeHook, hook>,
                                  intrusive::compare<CallOrder>>;
};

}  // namespace obj
