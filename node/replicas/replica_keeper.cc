// SPDX-License-Identifier: Apache-2.0
#include "node/replicas/replica_keeper.hh"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "node/base/location_reporter.hh"
#include "node/get/get_service.hh"
#include "node/replicas/replication.hh"
#include "store/object_entry.hh"

namespace obj {

using replication::Action;
using replication::Reply;

namespace {

// Well below the shortest stop_timeout_s. A copy that takes less time costs no message.
constexpr uint64_t kTellAdvancesNs = 250'000'000;

Reply reply_for(session::Outcome outcome) {
  using enum session::Outcome;
  if (outcome == kDamaged) return Reply::kDamaged;
  return outcome == kOutOfMemory || outcome == kTooLarge ? Reply::kNoRoom : Reply::kFailed;
}

bool lasts_as_long(const AttributesRef& own, const replication::Fingerprint& other) {
  return (own->scope == kNoScope || own->scope == other.scope) &&
         (own->ttl_ms == 0 || other.has_ttl) && (!own.is_cache() || other.is_cache);
}

// A start that finds two records of an id keeps the newer one, so the older one is no replica.
bool withholds_newer(const NodeParts& parts, const ObjectId& id, Version put) {
  const std::optional<LocalPut> withheld = parts.puts.withheld(id);
  return withheld && withheld->version > put;
}

}  // namespace

std::string note_copy_failure(const ObjectId& id, Reply reply, const std::string& why) {
  if (reply != Reply::kFailed) return {};
  log::warn("replica_failed", {{"id", to_hex(id)}, {"why", why}});
  return why.substr(0, replication::kWhyBytesMax);
}

ReplicaKeeper::ReplicaKeeper(NodeParts& parts, PullDriver& driver, Replication& link,
                             PutDigests& digests)
    : parts_(parts),
      driver_(driver),
      link_(link),
      digests_(digests),
      check_timer_(parts.timers, [this](uint64_t /*now_ns*/) { check_pulls(); }) {}

void ReplicaKeeper::on_order(const replication::Order& order) {
  stop_pull(order.id);
  if (order.action == Action::kRelease) {
    const auto info = parts_.store.look_up(order.id);
    const bool is_here = info && parts_.held_origin(order.id) == order.origin;
    const Reply outcome = release(order);
    if (outcome == Reply::kDone) {
      link_.giver().on_released(order.id, is_here ? extent_bytes(info->placement) : 0);
    }
    reply(order, outcome);
  } else if (order.action != Action::kCancel) {
    keep(order);
  }
}

void ReplicaKeeper::on_order(const replication::GuestOrder& order) {
  const Fetch fetch{order.order, now_ns(), now_ns(), true, order.guest, now_ns()};
  stop_pull(fetch.order.id);
  const replication::Fit fit =
      is_draining_ ? replication::Fit::kNone : link_.host().fit(order.guest);
  if (fit == replication::Fit::kNone) {
    return link_.send(replication::OrderEnded{fetch.order.id, fetch.order.number, Reply::kNoRoom});
  }
  if (parts_.held_origin(fetch.order.id)) return take_guest(fetch);
  driver_.set_displacing(fetch.order.id, fit == replication::Fit::kDisplacing);
  start_pull(fetch);
}

// A copy that was here before the order keeps its own age if that is lower.
void ReplicaKeeper::take_guest(const Fetch& fetch) {
  const replication::Order& order = fetch.order;
  const auto info = parts_.store.look_up(order.id);
  if (!info || !info->sealed || parts_.held_origin(order.id) != order.origin ||
      withholds_newer(parts_, order.id, info->placement.version)) {
    return reply(order, Reply::kOtherPut);
  }
  replication::Guest guest = fetch.guest;
  const uint64_t pulled_ns = now_ns() - fetch.ordered_ns;
  const uint64_t own_age_ns = parts_.store.uses().age_ns(info->placement.ref).value_or(0);
  guest.age_ns = fetch.is_pulled ? guest.age_ns + pulled_ns : std::min(guest.age_ns, own_age_ns);
  const std::optional<Placement> primary = link_.host().take(info->placement, guest);
  if (primary) report(*primary);
  reply(order, primary ? Reply::kDone : Reply::kNoRoom);
}

void ReplicaKeeper::keep(const replication::Order& order) {
  if (is_draining_) return reply(order, Reply::kNotNow);
  PoolHost& host = link_.host();
  if (order.terms.must_store && parts_.storage == nullptr)
    return reply(order, Reply::kFailed, "it has no storage");
  if (order.action == Action::kConfirm || parts_.held_origin(order.id)) {
    return check_put(order, false);
  }
  if (!parts_.admission.budget().takes_objects()) return reply(order, Reply::kNoRoom);
  if (order.terms.guest && order.terms.guest->is_cache) {
    // The leader has checked a vacancy already, so far from the limit an estimate is enough.
    const replication::Guest& guest = *order.terms.guest;
    const bool is_far =
        link_.has_vacancy() && host.has_free_memory(guest, pulls_.size() * guest.bytes);
    if (!is_far && !host.has_free_memory(guest, unplaced_bytes()))
      return reply(order, Reply::kNoRoom);
  }
  start_pull({order, now_ns(), now_ns()});
}

// Of the pulls that have no memory yet.
uint64_t ReplicaKeeper::unplaced_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [id, fetch] : pulls_) {
    if (!parts_.store.look_up(id)) bytes += fetch.order.bytes;
  }
  return bytes;
}

void ReplicaKeeper::start_pull(const Fetch& fetch) {
  const replication::Order& order = fetch.order;
  check_timer_.fire_by(now_ns() + Replication::kCheckEveryNs);
  watch_advances(order);
  Fetch& started = pulls_.emplace(order.id, fetch).first->second;
  started.is_pulled = true;
  started.told.arriving_ns = now_ns();
  const bool is_awaited = order.action == Action::kKeepForPut || order.is_urgent;
  parts_.gets->fetch_replica(order.id, is_awaited ? PullClass::kWait : PullClass::kPrefetch);
}

void ReplicaKeeper::on_fetched(const ObjectId& id, session::Outcome outcome,
                               const std::string& why) {
  const Fetch fetch = pulls_.extract(id).mapped();
  driver_.set_displacing(fetch.order.id, false);
  if (outcome != session::Outcome::kOk) return reply(fetch.order, reply_for(outcome), why);
  fetch.is_guest ? take_guest(fetch) : check_put(fetch.order, true);
}

// This node may have a put of its own, or the id was deleted and put again since the order.
void ReplicaKeeper::check_put(const replication::Order& order, bool is_fetched) {
  const auto put = parts_.held_put(order.id);
  if (!put) return reply(order, Reply::kFailed, "its copy was removed meanwhile");
  if (withholds_newer(parts_, order.id, put->version)) return reply(order, Reply::kOtherPut);
  const auto& fingerprint = order.terms.fingerprint;
  if (!fingerprint && put->origin == order.origin) return keep_here(order, is_fetched);
  if (!fingerprint || !lasts_as_long(put->attributes, *fingerprint))
    return reply(order, Reply::kOtherPut);
  replication::Order own = order;
  own.origin = put->origin;
  digests_.compute(own.id, own.origin,
                   [this, own, is_fetched, wanted = fingerprint->digest,
                    since = forgotten_](const std::optional<ObjectId>& digest) {
                     if (since != forgotten_) return;
                     if (digest == wanted) return keep_here(own, is_fetched);
                     reply(own, digest ? Reply::kOtherPut : Reply::kFailed,
                           "it cannot read its own put of this id");
                   });
}

// The copy has the retention of its put. The directory counts each primary as a replica, so it
// hears of a durable one only when that is stored. REQUIRES: this node has the order's put.
void ReplicaKeeper::keep_here(const replication::Order& order, bool is_fetched) {
  bool is_promoted = false;
  bool is_unreported = false;
  if (const auto info = parts_.store.look_up(order.id); info && info->sealed) {
    const Placement& copy = info->placement;
    const auto primary = parts_.store.promote(copy.ref);
    is_promoted = primary.has_value();
    is_unreported = is_promoted && order.terms.must_store && copy.attributes.is_durable();
    if (is_promoted && !is_unreported) report(*primary);
    if (is_promoted && !is_unreported && copy.attributes.is_durable() &&
        parts_.storage != nullptr) {
      parts_.storage->spiller().owe(order.id);  // a stop could not wait for the record
    }
    if (is_promoted && order.terms.guest && link_.host().takes_guests()) {
      link_.host().welcome(copy, *order.terms.guest);
    } else if (is_promoted && order.terms.guest) {
      parts_.store.uses().set_age(copy.ref, order.terms.guest->age_ns);
    }
  }
  if ((is_fetched || is_promoted) && !order.terms.guest) count_copy(order.action);
  order.terms.must_store ? store(order, is_unreported) : reply(order, Reply::kDone);
}

void ReplicaKeeper::store(const replication::Order& order, bool is_unreported) {
  if (order.action == Action::kKeepForDrain) storing_.emplace(order.number, order.id);
  watch_advances(order);
  parts_.storage->spiller().request(
      order.id, [this, order, is_unreported, since = forgotten_](const Result<void>& result,
                                                                 const std::string& why) {
        const SpilledObject* const record = parts_.storage->find(order.id);
        const bool is_stored = record != nullptr && record->copy.origin == order.origin;
        if (is_unreported) settle_promotion(order, is_stored);
        if (since != forgotten_) return;
        storing_.erase(order.number);
        if (is_stored) return reply(order, Reply::kDone);
        const bool is_full = !result && result.error().code == ErrorCode::kLimit;
        reply(order, is_full ? Reply::kNoRoom : Reply::kFailed,
              result ? "its record was removed meanwhile" : why);
      });
}

// A copy that has left memory meanwhile was reported then.
void ReplicaKeeper::settle_promotion(const replication::Order& order, bool is_stored) {
  const auto info = parts_.store.look_up(order.id);
  if (!info || !info->sealed || parts_.held_origin(order.id) != order.origin) return;
  const auto copy = is_stored ? info->placement : parts_.store.demote(info->placement.ref);
  if (copy) report(*copy);
}

// The other holders confirmed their copies after this node sent the order's stamp. An order that
// waited in the socket of a frozen node is void, since they may have died meanwhile.
Reply ReplicaKeeper::release(const replication::Order& order) {
  if (now_ns() - order.stamp_ns >= replication::kReleaseValidNs) return Reply::kNotNow;
  if (parts_.held_origin(order.id) != order.origin) return Reply::kDone;
  if (const auto info = parts_.store.look_up(order.id); info && info->sealed) {
    if (info->is_being_spilled) return Reply::kNotNow;  // its record must go with it
    if (info->placement.offset >= parts_.arena.size() &&
        parts_.store.file().must_stay(info->placement.ref.slot)) {
      return Reply::kNotNow;  // the file holds no secondary copies
    }
    if (info->owner_pinned || info->is_held) return demote(info->placement.ref);
    parts_.store.withdraw(order.id);
  }
  if (parts_.find_record(order.id) != nullptr) parts_.storage->drop_record(order.id);
  parts_.admission.wake();
  counters_.released++;
  return Reply::kDone;
}

// A pinned copy must stay in memory. One that has a record cannot be demoted, and waits for its
// unpin.
Reply ReplicaKeeper::demote(ObjectRef ref) {
  const auto secondary = parts_.store.demote(ref);
  if (!secondary) return Reply::kNotNow;
  report(*secondary);
  counters_.released++;
  return Reply::kDone;
}

// Tells the directory of a copy whose role has changed.
void ReplicaKeeper::report(const Placement& copy) { parts_.cluster->reporter.report_sealed(copy); }

void ReplicaKeeper::set_draining(bool is_draining) {
  is_draining_ = is_draining;
  if (!is_draining) return;
  for (const auto& [id, fetch] : pulls_) reply(fetch.order, Reply::kNotNow);
  forget_orders();
}

void ReplicaKeeper::forget_orders() {
  forgotten_++;
  storing_.clear();
  while (!pulls_.empty()) stop_pull(pulls_.begin()->first);
}

void ReplicaKeeper::watch_advances(const replication::Order& order) {
  if (order.action == Action::kKeepForDrain) advance_timer_.fire_by(now_ns() + kTellAdvancesNs);
}

// Storage works for an order that awaits its record, or the memory that a write will free.
void ReplicaKeeper::tell_advances() {
  const uint64_t progress = parts_.storage != nullptr ? parts_.storage->write_progress() : 0;
  const bool has_written = progress != std::exchange(write_progress_, progress);
  for (auto& [id, fetch] : pulls_) {
    if (fetch.order.action != Action::kKeepForDrain) continue;
    watch_advances(fetch.order);
    const bool has_arrived = fetch.told.raise_to(driver_.pulls().progress(id));
    if (has_arrived) advanced_ns_ = now_ns();
    if (has_arrived || (has_written && !has_memory(id)))
      link_.send(replication::OrderAdvanced{id, fetch.order.number});
  }
  if (storing_.empty()) return;
  advance_timer_.fire_by(now_ns() + kTellAdvancesNs);
  if (!has_written) return;
  for (const auto& [number, id] : storing_) link_.send(replication::OrderAdvanced{id, number});
}

bool ReplicaKeeper::has_memory(const ObjectId& id) const {
  const auto info = parts_.store.look_up(id);
  return info && info->creator > kClientSessionMax;
}

void ReplicaKeeper::check_pulls() {
  if (pulls_.empty()) return;
  check_timer_.fire_by(now_ns() + Replication::kCheckEveryNs);
  const uint64_t pulled_bytes = driver_.peers().received_bytes().total();
  const bool has_pulled = pulled_bytes != std::exchange(pulled_bytes_, pulled_bytes);
  std::vector<replication::Order> stalled;
  for (auto& [id, fetch] : pulls_) {
    if (has_stalled(fetch, has_pulled)) stalled.push_back(fetch.order);
  }
  for (const replication::Order& order : stalled) {
    const WantedObject* const object = driver_.manager().find_wanted(order.id);
    const bool lacks_source = object != nullptr && object->is_stalled;
    const uint32_t holder = lacks_source ? object->last_holder.node : 0;
    stop_pull(order.id);
    reply(order, lacks_source ? Reply::kFailed : Reply::kNoRoom,
          "no byte comes from node " + std::to_string(holder) + ": run `objctl doctor` on both");
  }
}

// A pull that has its memory ends by itself. One without it would wait for ever.
bool ReplicaKeeper::has_stalled(Fetch& fetch, bool has_pulled) const {
  constexpr uint64_t kIdleNs = 3'000'000'000;
  constexpr uint64_t kBusyNs = 120'000'000'000;
  const bool is_granted = has_memory(fetch.order.id);
  const bool is_behind_others = has_pulled && fetch.order.action != Action::kKeepForPut;
  const bool waits_for_spill = parts_.store.ledger().being_spilled.objects > 0;
  if (is_granted) fetch.granted_ns = now_ns();
  // On a slow link, the copies of a drain may wait for each other for any time.
  if (fetch.order.action == Action::kKeepForDrain)
    fetch.granted_ns = std::max(fetch.granted_ns, advanced_ns_);
  if (is_granted || is_behind_others || waits_for_spill) fetch.busy_ns = now_ns();
  return now_ns() >= fetch.busy_ns + kIdleNs || now_ns() >= fetch.granted_ns + kBusyNs;
}

void ReplicaKeeper::stop_pull(const ObjectId& id) {
  const auto stopped = pulls_.extract(id);
  if (stopped.empty()) return;
  driver_.set_displacing(stopped.key(), false);
  parts_.gets->cancel_replica(stopped.key());
}

void ReplicaKeeper::reply(const replication::Order& order, Reply reply, const std::string& why) {
  if (reply != Reply::kDone && reply != Reply::kNotNow) counters_.refused++;
  link_.send(replication::OrderEnded{order.id, order.number, reply,
                                     note_copy_failure(order.id, reply, why)});
}

void ReplicaKeeper::count_copy(Action action) {
  if (action == Action::kKeepForPut) {
    counters_.for_puts++;
  } else if (action == Action::kKeepForDrain) {
    counters_.for_drains++;
  } else {
    counters_.for_repairs++;
  }
}

}  // namespace obj
