// SPDX-License-Identifier: Apache-2.0
#include "node/get/miss_reasons.hh"

#include <algorithm>
#include <utility>

#include "base/parse.hh"
#include "node/network/remote_objects.hh"
#include "store/shared/slot.hh"

namespace obj {

using session::Outcome;

Miss MissReasons::here(const ObjectId& id) {
  if (const SpillCopy* const copy = parts_.find_cold(id)) return stored(*copy, false);
  if (parts_.store.look_up(id)) return {Outcome::kTimeout, {}};  // it is not sealed yet
  if (parts_.is_withheld(id)) {
    return {Outcome::kTimeout,
            "this node withholds it, since it may have been deleted while it was away: start the "
            "directory and the other nodes, or set unconfirmed_objects = serve and reload objd"};
  }
  return {Outcome::kNotFound, evictions_.explain(id)};
}

Miss MissReasons::at_deadline(const ObjectId& id, bool lacks_room) {
  if (const SpillCopy* const copy = parts_.find_cold(id)) return stored(*copy, lacks_room);
  if (parts_.cluster == nullptr || parts_.store.look_up(id) || parts_.is_withheld(id)) {
    return here(id);
  }
  return remote(id, lacks_room);
}

std::optional<Miss> MissReasons::nowhere(const ObjectId& id) {
  if (parts_.is_withheld(id)) return std::nullopt;
  RemoteObjects* const cluster = parts_.cluster;
  if (cluster != nullptr && cluster->availability(id) == Availability::kSilent) return std::nullopt;
  std::string why = cluster != nullptr ? cluster->losses().explain(id) : "";
  if (why.empty()) why = evictions_.explain(id);
  return Miss{Outcome::kNotFound, why.empty() ? "no node has it" : std::move(why)};
}

// While nothing can be spilled, only the reserve and the fallback file are certain to have room.
Miss MissReasons::stored(const SpillCopy& copy, bool lacks_room) {
  std::string why = "it is in storage, and was not back in memory in time";
  const std::string storage_error = parts_.storage->spiller().why_no_room();
  const uint64_t bytes = transfer_bytes(copy.data_bytes, copy.metadata_bytes);
  if (!storage_error.empty() && !parts_.store.room().could_fit_in_reserve(bytes)) {
    const Ledger& ledger = parts_.store.ledger();
    why += "; " + storage_error + ", and it is larger than the " +
           size_text(ledger.reserve_capacity_bytes) +
           " that memory keeps for such times: make room in spill_directory, or " +
           (ledger.fallback_capacity_bytes == 0 ? "set fallback_directory"
                                                : "set a larger fallback_capacity");
  }
  return {Outcome::kTimeout, why + holders_if_short(lacks_room)};
}

Miss MissReasons::remote(const ObjectId& id, bool lacks_room) {
  if (std::string why = parts_.cluster->losses().explain(id); !why.empty()) {
    return {Outcome::kTimeout, std::move(why)};
  }
  switch (parts_.cluster->availability(id)) {
    case Availability::kNowhere: return here(id);
    case Availability::kInMemory:
      return {Outcome::kTimeout, "another node holds it, and it did not arrive in time" +
                                     holders_if_short(lacks_room)};
    case Availability::kSpilled:
      return {Outcome::kTimeout,
              "it is in no node's memory, and did not arrive from storage in time" +
                  holders_if_short(lacks_room)};
    case Availability::kSilent:
    case Availability::kUnknown: break;
  }
  return {Outcome::kTimeout, "the directory did not say in time where it is"};
}

std::string MissReasons::holders_if_short(bool lacks_room) {
  return lacks_room || parts_.admission.waiting() > 0 ? "; " + parts_.memory_holders() : "";
}

std::optional<Miss> MissReasons::too_large(const Call& call) const {
  const Space capacity = parts_.admission.budget().capacity();
  if (call.slots > capacity.slots) {
    return Miss{Outcome::kTooLarge, "this call has at least " + std::to_string(call.slots) +
                                        " objects, and the object table holds " +
                                        std::to_string(capacity.slots) +
                                        " (objects_max): ask for fewer at once"};
  }
  // No two objects of a page or more share a page.
  const uint64_t page_bytes = call.arena_bytes - call.small_bytes + call.padding_bytes;
  const bool fits = call.arena_bytes <= capacity.bytes &&
                    page_bytes <= capacity.bytes + padding_after(capacity.bytes);
  if (fits) return std::nullopt;
  const char* const fix = call.members.size() > 1 ? "ask for fewer at once"
                                                  : "read it in byte ranges, or enlarge the arena";
  return Miss{Outcome::kTooLarge, "the objects of this call take " +
                                      size_text(std::max(call.arena_bytes, page_bytes)) +
                                      ", and the arena has " + size_text(capacity.bytes) +
                                      " (object_store_memory): " + fix};
}

}  // namespace obj
