// SPDX-License-Identifier: Apache-2.0
// store/object_ref.hh -- names for one object's place and for who made it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj {

// One object, exactly: a slot and the generation that it had when the object was made.
struct ObjectRef {
  uint32_t slot;
  uint64_t generation;

  friend bool operator==(const ObjectRef&, const ObjectRef&) = default;
};

// A client's session with the daemon; never used twice in a daemon's life. 0: nobody.
using SessionId = uint32_t;
// No client's: who creates what is pulled from other nodes, and whose pins the daemon's own are.
inline constexpr SessionId kPullSession = UINT32_MAX;
inline constexpr SessionId kDaemonSession = UINT32_MAX - 1;
// Who creates what comes back from storage, and whose pins are on what goes there.
inline constexpr SessionId kSpillSession = UINT32_MAX - 2;
// Who has the staged puts that wait for the leader's commit.
inline constexpr SessionId kStagedSession = UINT32_MAX - 3;
inline constexpr SessionId kClientSessionMax = UINT32_MAX - 4;

// Whether the bytes of a primary are anywhere but in memory.
enum class Safety : uint8_t {
  kOnlyCopy,
  kBeingSpilled,
  kSpilled,
  // Only copies that storage will not take. The store chooses these two itself.
  kKept,        // it must stay
  kExpendable,  // a cache object: it may go
  // Of a secondary copy on a node without storage, if the store ranks it apart: see Tier.
  kNewCopy,
};

// Whether an object may leave memory. A clean one may: another node or a spill record has it, or it
// is expendable. An only copy must be spilled first.
enum class Worth : uint8_t { kClean, kOnlyCopy, kBeingSpilled };

// The parts of the worths, in the order in which objects leave.
enum class Tier : uint8_t {
  kNewCopy,  // Worth::kClean: a copy that was used once, on a node that holds cache objects
  kClean,
  kOnlyCopy,
  kBeingSpilled,
};
inline constexpr size_t kTiers = 4;
inline constexpr std::array kTierOfSafety{Tier::kOnlyCopy, Tier::kBeingSpilled, Tier::kClean,
                                          Tier::kOnlyCopy, Tier::kClean,        Tier::kNewCopy};
constexpr Tier tier_of(CopyRole role, Safety safety) {
  if (role == CopyRole::kSecondary && safety < Safety::kNewCopy) return Tier::kClean;
  return kTierOfSafety[static_cast<size_t>(safety)];
}
constexpr Worth worth_of(Tier tier) {
  if (tier <= Tier::kClean) return Worth::kClean;
  return tier == Tier::kBeingSpilled ? Worth::kBeingSpilled : Worth::kOnlyCopy;
}

// Where an object lies in the arena.
struct Placement {
  ObjectRef ref;
  uint64_t offset;
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  ObjectId id;
  CopyRole role = CopyRole::kPrimary;
  uint32_t origin = 0;     // the put that it is a copy of, as its creator named it; 0: none named
  bool is_moving = false;  // it is sealed, but not all of its bytes have arrived at `offset` yet
  Version version = 0;     // of that put; 0 until a client's object is sealed
  AttributesRef attributes{};
};

struct CreateSpec {
  ObjectId id;
  uint64_t data_bytes;
  uint32_t metadata_bytes;
  SessionId creator;
  CopyRole role = CopyRole::kPrimary;
  uint32_t origin = 0;                // the put that this will be a copy of; 0: a put of its own
  Safety safety = Safety::kOnlyCopy;  // kSpilled: it comes from its spill record
  bool is_urgent = false;             // it cannot wait for a spill or for another node
  Version version = 0;  // of that put; a client's object gets its own when it is sealed
  AttributesRef attributes{};

  // A replacing put is filled beside the object that has its id.
  [[nodiscard]] bool is_staged() const {
    return attributes && (creator == kStagedSession ||
                          (attributes->is_replacing && creator <= kClientSessionMax));
  }
};

// Whether create() repeats a slow search for room that has failed before.
enum class Search : uint8_t {
  kQuick,     // only if the arena has more to offer than it had then
  kThorough,  // always, which takes many calls among a million objects
};

}  // namespace obj
