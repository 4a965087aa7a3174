// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/pool_giver.hh"

#include <algorithm>
#include <utility>

#include "base/log.hh"
#include "directory/client/directory_client.hh"
#include "node/base/location_reporter.hh"
#include "node/get/get_service.hh"
#include "node/replicas/replication.hh"
#include "node/scope/lifetimes.hh"
#include "node/write/writes.hh"
#include "store/extent_allocator.hh"
#include "store/object_entry.hh"

namespace obj {
namespace {

// Open offers. They keep a network busy, and a look at all of them takes about 30 us.
constexpr size_t kOffersMax = 512;
constexpr uint64_t kOfferedBytesMax = uint64_t{64} << 20;
constexpr size_t kColdLooksMax = 4 * kOffersMax;
// Clients release views without a word, so a plan is repeated this often while anything waits.
constexpr uint64_t kGiverReplanNs = 10'000'000;
// After a look that found no cache object to offer.
constexpr uint64_t kLookAheadNs = 1'000'000;
// A move that is slower than 100 MB/s does not count as progress.
constexpr uint64_t kStallNsEachByte = 10;
// A move earns this much of the time that allocations wait. Open offers share their round trips.
constexpr uint64_t kEarnedNsEachByte = 20;
constexpr uint64_t kEarnedNsEachRound = 10'000'000;
// Kept objects leave this much beyond the need, so that small puts do not each wait for a move.
constexpr uint64_t kKeptAheadShare = 128;
constexpr uint64_t kKeptAheadBytesMax = uint64_t{256} << 10;

uint64_t memory_of(const Placement& object) { return Footprint::padded(extent_bytes(object)); }

Space space_of(const Holding& holding) { return {holding.bytes, holding.objects}; }

Space need_of(const CreateSpec& spec) {
  return {Footprint::padded(extent_bytes(spec.data_bytes, spec.metadata_bytes)), 1};
}

// The first allocation has had its try, and fails only because the holes cannot be joined well
// enough. What is free is then of no use to it, but more room would be.
bool lacks_hole(NodeParts& node) {
  const CreateSpec* const front = node.admission.front();
  if (front == nullptr || node.admission.needs_turn()) return false;
  const Fragmentation found = node.store.room().fragmentation();
  return extent_bytes(front->data_bytes, front->metadata_bytes) <=
         std::min(found.unheld_bytes, found.largest_gap_bytes);
}

// A load counts only if it is for a client.
BlockedCall first_blocked(const Admission& admission, const std::optional<BlockedCall>& call,
                          bool is_taking) {
  const CreateSpec* const front = admission.front();
  if (front != nullptr && front != admission.first_create() && !is_taking) {
    return {front->id, need_of(*front)};
  }
  return call.value_or(BlockedCall{});
}

Space part_of(Space whole, uint64_t share) { return {whole.bytes / share, whole.slots / share}; }

}  // namespace

PoolGiver::PoolGiver(NodeParts& parts, Replication& link, const PoolHost& host, bool is_on)
    : parts_(parts),
      link_(link),
      is_on_(is_on),
      timer_(parts.timers, [this](uint64_t /*now_ns*/) { is_due_ = true; }),
      overflow_(parts, host) {
  if (!is_on_ || parts_.storage == nullptr) return;
  parts_.storage->spiller().set_diversion(
      [this](const Placement& object) { return divert(object); });
}

PoolGiver::~PoolGiver() {
  if (!is_on_) return;
  parts_.admission.spare_primaries(false);
  if (parts_.storage != nullptr) parts_.storage->spiller().set_diversion(nullptr);
}

// ---- events -------------------------------------------------------------------------------------

void PoolGiver::on_released(const ObjectId& id, uint64_t bytes) {
  const auto found = open_.find(id);
  if (found == open_.end()) return;
  close(found);
  if (bytes == 0) return;
  count_given(bytes);
  const uint64_t earned_ns =
      (kEarnedNsEachRound / (open_.size() + 1)) + (bytes * kEarnedNsEachByte);
  lag_ns_ -= std::min(lag_ns_, earned_ns);
  progress_ns_ = now_ns();
  rest_until_ns_ = 0;
}

void PoolGiver::on_declined(const replication::Declined& declined) {
  const auto found = open_.find(declined.id);
  if (found == open_.end() || found->second.origin != declined.origin) return;
  close(found);
  const auto put = parts_.held_put(declined.id);
  if (!put || put->origin != declined.origin) return;
  counters_.declined++;
  if (!vacancy_) refused_since_ns_ = now_ns();
  vacancy_ = declined.vacancy;
  vacancy_ns_ = now_ns();
  refused_.insert(declined.id);
  if (declined.has_failed) rest();
}

void PoolGiver::close(std::map<ObjectId, OpenOffer>::iterator offer) {
  leaving_ = leaving_ - Space{offer->second.bytes, 1};
  if (!offer->second.is_cache) leaving_kept_ = leaving_kept_ - Space{offer->second.bytes, 1};
  open_.erase(offer);
  is_due_ = true;
}

void PoolGiver::start_over() {
  open_.clear();
  leaving_ = leaving_kept_ = {};
  is_due_ = true;
}

std::string PoolGiver::why_no_help() const {
  if (open_.empty() && now_ns() >= needed_until_ns_) return "";
  if (!link_.is_connected()) return "no object can move to another node: " + link_.why_no_leader();
  if (is_resting()) return "the node that was to take objects does not fetch them (see its log)";
  return open_.empty() ? "no other node has room for this node's objects"
                       : "objects are still moving to other nodes";
}

// ---- the plan -----------------------------------------------------------------------------------

void PoolGiver::plan(bool is_taking) {
  ObjectStore& store = parts_.store;
  const uint64_t allocated_bytes = store.inventory().allocated_bytes();
  const bool has_allocated = std::exchange(allocated_bytes_, allocated_bytes) != allocated_bytes;
  wants_headroom_ =
      wants_headroom_ || (has_allocated && !is_taking && store.inventory().has_had_cache());
  if (vacancy_ && now_ns() >= refused_since_ns_ + kRefusalNs) {
    vacancy_.reset();
    refused_.clear();
  }
  if (!open_.empty()) check_progress();

  const Admission::Demand demand = parts_.admission.demand();
  const std::optional<BlockedCall> call = parts_.gets->blocked_call();
  note_lag(demand.all.slots > 0 && !open_.empty());
  if (demand.all.slots > 0 && is_lagging() && !is_spilling()) drop_cache(demand.all);
  if (is_spilling()) {
    set_waiting(false);
  } else if (demand.all.slots > 0 || (wants_headroom_ && now_ns() >= look_ahead_ns_)) {
    set_waiting(give_droppable(demand) && !is_resting());
  } else if (!vacancy_ && !is_resting() && link_.has_session()) {
    set_waiting(true);
  }
  if (demand.all.slots > 0 || call) {
    give_kept(demand, first_blocked(parts_.admission, call, is_taking));
    timer_.fire_by(now_ns() + kGiverReplanNs);
  } else {
    blocked_.reset();
  }
  if (vacancy_) timer_.fire_by(refused_since_ns_ + kRefusalNs);
  if (is_resting()) timer_.fire_by(rest_until_ns_);
  is_due_ = false;
  mark_ = mark();
}

void PoolGiver::set_waiting(bool do_allocations_wait) {
  Admission& admission = parts_.admission;
  if (admission.spares_primaries() == do_allocations_wait) return;
  admission.spare_primaries(do_allocations_wait);
  if (do_allocations_wait || admission.waiting() == 0) return;
  admission.wake();
  timer_.wake();  // for the turn in which they try again
}

void PoolGiver::check_progress() {
  if (!link_.has_session()) return start_over();
  timer_.fire_by(now_ns() + Replication::kCheckEveryNs);
  if (now_ns() >= progress_ns_ + kStallNs + leaving_.bytes * kStallNsEachByte) rest();
}

void PoolGiver::rest() {
  if (is_resting()) return;
  rest_until_ns_ = now_ns() + kRestNs;
  counters_.stalls++;
  log::warn("pool_stalled", {{"note", "no node fetches the objects that this full node offers"},
                             {"mend", "look for pull_failed in the other nodes' logs"}});
}

void PoolGiver::note_lag(bool is_awaited) {
  if (awaited_since_ns_ && !is_lagging()) lag_ns_ += now_ns() - *awaited_since_ns_;
  awaited_since_ns_ = is_awaited ? std::optional(now_ns()) : std::nullopt;
}

bool PoolGiver::is_lagging() const {
  return !open_.empty() && lag_ns_ >= kCacheLagNs + (leaving_.bytes * kStallNsEachByte);
}

// The moves that are under way go on, and other objects still wait for theirs.
void PoolGiver::drop_cache(Space wanted) {
  Space gained = space_of(parts_.store.room().free_room(Footprint::kPageBytes));
  if (wanted.fits_into(gained) || parts_.admission.needs_turn()) return;
  std::vector<ObjectRef> victims;
  parts_.store.room().visit_coldest(Shelf::kEvictable, kColdLooksMax, [&](const ColdObject& cold) {
    const Placement& object = cold.placement;
    if (cold.is_pinned || !object.attributes.is_cache() || open_.contains(object.id)) return true;
    victims.push_back(object.ref);
    gained = gained + Space{memory_of(object), 1};
    return !wanted.fits_into(gained);
  });
  if (victims.empty()) return;
  parts_.store.room().evict(victims);
  parts_.admission.wake();
  timer_.wake();
}

// The spiller then chooses what leaves memory, and calls divert().
bool PoolGiver::is_spilling() const {
  return parts_.storage != nullptr && !parts_.store.room().is_storage_failing();
}

bool PoolGiver::has_file_room(uint64_t bytes) const {
  const Ledger& ledger = parts_.store.ledger();
  return ledger.fallback.bytes + bytes <= ledger.fallback_capacity_bytes;
}

// Offers the primaries among the objects that would leave memory next: cache objects until the
// headroom is free, and those that failing storage leaves here only for a put that would fail.
// False: waiting is of no use.
bool PoolGiver::give_droppable(const Admission::Demand& demand) {
  ObjectStore& store = parts_.store;
  const Admission& admission = parts_.admission;
  const bool is_awaited = demand.all.slots > 0;
  const Space headroom = part_of(parts_.admission.budget().capacity(), kPoolHeadroomShare);
  const Space free = space_of(store.room().free_room(Footprint::kPageBytes));
  Choice choice{.for_cache = demand.all + headroom, .gained = free + leaving_};
  if (is_awaited && !has_file_room(demand.first.bytes)) {
    choice.for_kept = demand.all + part_of(headroom, 2);
  }
  if (open_.size() > kOffersMax / 2) return true;
  const ColdVisitor visit = [&](const ColdObject& cold) { return choose(cold, choice); };
  if (is_awaited || !choice.for_cache.fits_into(choice.gained)) {
    store.room().visit_coldest(Shelf::kEvictable, kColdLooksMax, visit);
  }
  if (open_.empty() && !choice.last && choice.has_victim && lacks_hole(parts_)) {
    choice.gained.bytes = 0;
    store.room().visit_coldest(Shelf::kEvictable, kColdLooksMax, visit);
  }
  wants_headroom_ = wants_headroom_ && choice.last == OfferState::kLater;
  if (!open_.empty()) return true;
  if (choice.has_victim) look_ahead_ns_ = now_ns() + (choice.last ? kLookAheadNs : kGiverReplanNs);
  // Allocations have had their try, so what is free or could be evicted has not been enough.
  const bool is_stuck =
      is_awaited && !admission.needs_turn() && (choice.has_victim || demand.all.fits_into(free));
  return !choice.last && !is_stuck && link_.has_session();
}

// False: that is enough.
bool PoolGiver::choose(const ColdObject& cold, Choice& choice) {
  const Placement& object = cold.placement;
  if (cold.is_pinned || open_.contains(object.id)) return true;
  choice.has_victim = true;
  const bool is_kept = cold.is_only_copy && !object.attributes.is_cache();
  if ((is_kept ? choice.for_kept : choice.for_cache).fits_into(choice.gained)) return false;
  choice.gained = choice.gained + Space{memory_of(object), 1};
  if (!cold.is_only_copy) return true;
  choice.last = offer(object, guest_of(object));
  return choice.last == OfferState::kLeaving || refused_.contains(object.id);
}

// Only as many leave as the waiting puts need, or the first get that cannot be admitted.
void PoolGiver::give_kept(const Admission::Demand& demand, const std::optional<BlockedCall>& call) {
  ObjectStore& store = parts_.store;
  const Holding& kept = store.ledger().kept_in_place;
  const CreateSpec* const create = parts_.admission.first_create();
  const bool is_for_create = create != nullptr && !has_file_room(demand.first.bytes);
  const BlockedCall first =
      is_for_create ? BlockedCall{create->id, demand.first} : call.value_or(BlockedCall{});
  if (kept.objects == 0 || first.need == Space{}) return blocked_.reset();
  const Space padding{store.ledger().free_bytes - store.room().free_room(first.need.bytes).bytes,
                      0};
  Space gained = room_beside_kept(first.id) - padding;
  if (!first.need.fits_into(parts_.admission.budget().room() + space_of(kept))) return;
  if (first.need.fits_into(gained)) {
    const bool is_overdue = now_ns() >= blocked_since_ns_ + kKeptGraceNs;
    if (!is_overdue || !open_.empty() || !lacks_hole(parts_)) return;
    blocked_since_ns_ = now_ns();
    gained.bytes = 0;
  }
  const Space missing = first.need - gained;
  gained = gained + leaving_kept_;

  const Space need = first.need + (is_for_create ? demand.kept_behind : Space{});
  const uint64_t ahead_bytes =
      std::min(store.ledger().capacity_bytes / kKeptAheadShare, kKeptAheadBytesMax);
  store.room().visit_coldest(Shelf::kKept, kColdLooksMax, [&](const ColdObject& cold) {
    const Placement& object = cold.placement;
    const Space after = gained + Space{memory_of(object), 1};
    if (need.fits_into(gained) && after.bytes > need.bytes + ahead_bytes) return false;
    if (cold.is_pinned || open_.contains(object.id)) return true;
    const OfferState fate = offer(object, guest_of(object));
    if (fate != OfferState::kLeaving) return fate == OfferState::kUnwanted;
    gained = after;
    return true;
  });
  const bool is_helped = leaving_kept_.slots > 0 && !is_resting();
  if (!is_helped && missing.slots == 0) overflow_.make_room(missing.bytes, ahead_bytes);
}

// What the blocked put or get can have without a move of kept objects.
Space PoolGiver::room_beside_kept(const ObjectId& first) {
  const ObjectStore& store = parts_.store;
  MemoryBudget& budget = parts_.admission.budget();
  if (std::exchange(blocked_, first) != first) blocked_since_ns_ = now_ns();
  const bool is_overdue = now_ns() >= blocked_since_ns_ + kKeptGraceNs;
  if (is_overdue && now_ns() >= budget.counted_at_ns() + kGiverReplanNs) {
    budget.count_views(now_ns());
    viewed_until_ns_ = now_ns() + kStallNs;
  }
  if (is_overdue) return budget.room();
  const Space pinned = space_of(store.ledger().owner_pinned) - space_of(store.held());
  // Views that have outlasted one grace period are not waited for by each put.
  const Space viewed = now_ns() < viewed_until_ns_ ? budget.viewed() : Space{};
  return budget.capacity() - space_of(store.ledger().kept_in_place) - pinned - viewed;
}

// True: the spiller must leave the object to another node's free memory.
bool PoolGiver::divert(const Placement& object) {
  if (!object.attributes.is_cache() || is_resting() || is_lagging() ||
      parts_.admission.is_hurried(now_ns())) {
    return false;
  }
  replication::Guest guest = guest_of(object);
  guest.has_disk = true;
  is_due_ = true;
  return offer(object, guest) != OfferState::kUnwanted;
}

// ---- offers -------------------------------------------------------------------------------------

replication::Guest PoolGiver::guest_of(const Placement& object) const {
  const ScopeId scope = object.attributes->scope;
  return {.bytes = memory_of(object),
          .age_ns = parts_.store.uses().age_ns(object.ref).value_or(0),
          .is_cache = object.attributes.is_cache(),
          .scope = scope,
          .quota_bytes = scope != kNoScope ? parts_.lifetimes->quota_of(scope) : 0,
          .giver = parts_.self.node};
}

PoolGiver::OfferState PoolGiver::offer(const Placement& object, const replication::Guest& guest) {
  if (open_.contains(object.id)) return OfferState::kLeaving;
  const bool may_fit = !vacancy_ || fit_of(aged(*vacancy_, now_ns() - vacancy_ns_), guest) !=
                                        replication::Fit::kNone;
  const bool is_stored = object.attributes.is_durable() || parts_.find_record(object.id);
  needed_until_ns_ = now_ns() + kStallNs;
  if (!may_fit || is_stored || !link_.has_session() || refused_.contains(object.id) ||
      parts_.writes->is_open(object.id)) {
    return OfferState::kUnwanted;
  }
  if (!has_window(guest.bytes)) return OfferState::kLater;
  if (open_.empty()) progress_ns_ = now_ns();
  const uint32_t origin = shape_of(object, parts_.self).origin;
  open_.emplace(object.id, OpenOffer{origin, guest.bytes, guest.is_cache});
  leaving_ = leaving_ + Space{guest.bytes, 1};
  if (!guest.is_cache) leaving_kept_ = leaving_kept_ + Space{guest.bytes, 1};
  link_.send(replication::Offer{object.id, origin, guest});
  timer_.fire_by(now_ns() + Replication::kCheckEveryNs);
  return OfferState::kLeaving;
}

bool PoolGiver::has_window(uint64_t bytes) const {
  // Two large objects, so that one is read while the other is settled.
  return open_.size() < 2 ||
         (open_.size() < kOffersMax && leaving_.bytes + bytes <= kOfferedBytesMax);
}

}  // namespace obj
