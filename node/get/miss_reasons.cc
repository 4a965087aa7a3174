// SPDX-License-Identifier: Apache-2.0
#include "node/get/miss_reasons.hh"

#include <algorithm>
#include <utility>

#include "base/clock.hh"
#include "base/parse.hh"
#include "node/get/loss_watch.hh"
#include "node/get/pull_driver.hh"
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
  ClusterParts* const cluster = parts_.cluster;
  if (cluster != nullptr && cluster->losses.availability(id) == Availability::kSilent)
    return std::nullopt;
  if (cluster != nullptr && cluster->losses.is_expected(id))
    return Miss{Outcome::kLost, cluster->losses.explain(id)};
  std::string why = evictions_.explain(id);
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
  if (std::string why = parts_.cluster->losses.explain(id); !why.empty()) {
    return {Outcome::kTimeout, std::move(why)};
  }
  const PullFailure* const cause = parts_.cluster->driver.pulls().last_cause(id);
  if (cause != nullptr && cause->error.code == ErrorCode::kLimit) {
    return {Outcome::kTimeout, "another node holds it, and could not be read: " + to_text(*cause)};
  }
  switch (parts_.cluster->losses.availability(id)) {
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

EvictionLog::EvictionLog(const NodeParts& parts) : parts_(parts) {
  parts_.store.listeners().add(*this);
}

void EvictionLog::on_gone(const Placement& placement, Departure why) {
  if (why != Departure::kEvicted || placement.role != CopyRole::kPrimary) return;
  if (placement.attributes.is_cache() && parts_.find_record(placement.id) == nullptr) {
    add(placement.id);
  }
}

void EvictionLog::add(const ObjectId& id) {
  if (ring_.size() < kEntriesMax) ring_.emplace_back();
  ring_[count_++ % kEntriesMax] = {id, parts_.now_ns};
}

std::string EvictionLog::explain(const ObjectId& id) {
  const Entry* const entry = find(id);
  if (entry == nullptr || entry->at_ns == kForeverNs) return {};
  const uint64_t age_s = (parts_.now_ns - std::min(entry->at_ns, parts_.now_ns)) / 1'000'000'000;
  return "this node evicted it " + std::to_string(age_s) +
         " s ago to make room; it was put with --cache" +
         (parts_.storage != nullptr ? ", and storage was full or failing" : "");
}

void EvictionLog::forget(const ObjectId& id) {
  if (Entry* const entry = find(id)) entry->at_ns = kForeverNs;
}

EvictionLog::Entry* EvictionLog::find(const ObjectId& id) {
  if (count_ == 0) return nullptr;
  const uint64_t oldest = count_ - ring_.size();
  // A rebuild drops the ids that have left the ring.
  if (index_.size() + (count_ - indexed_) > 2 * kEntriesMax) {
    index_.clear();
    indexed_ = 0;
  }
  for (indexed_ = std::max(indexed_, oldest); indexed_ < count_; indexed_++) {
    index_[ring_[indexed_ % kEntriesMax].id] = indexed_;
  }
  const auto found = index_.find(id);
  if (found == index_.end() || found->second < oldest) return nullptr;
  return &ring_[found->second % kEntriesMax];
}

}  // namespace obj
