// SPDX-License-Identifier: Apache-2.0
#include "node/storage/storage.hh"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <ranges>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "node/base/node_parts.hh"
#include "node/scope/lifetimes.hh"

namespace obj {
namespace {

bool is_damage(const Error& error) {
  return error.code == ErrorCode::kInvalid || error.code == ErrorCode::kNotFound;
}

}  // namespace

Storage::Storage(NodeParts& parts, SpillTier& tier, const StorageOptions& options)
    : store_(parts.store),
      admission_(parts.admission),
      tier_(tier),
      listener_(*parts.restore_listener),
      scopes_(parts.lifetimes),
      grace_ns_(options.grace_ns),
      lacks_a_store_(options.lacks_a_store),
      spiller_(parts.store, parts.admission, parts.spill_pins, parts.arena, parts.fallback,
               parts.workers, tier, spilled_, options.spiller,
               {.origin_of = std::bind_front(&LocalPuts::origin_of, &parts.puts),
                .on_safe =
                    [this](const SpilledObject& object) {
                      for (RecordListener* const watcher : watchers_) watcher->on_recorded(object);
                    },
                .on_full = std::bind_front(&Storage::evict_cache, this),
                .on_withheld_safe = std::bind_front(&Storage::add_withheld, this),
                .on_staged =
                    [this](const FoundRecord& record) {
                      if (!extras_.add(record, true)) tier_.remove(record.place);
                    }}),
      restorer_(
          parts.store, parts.admission, parts.arena, parts.fallback, parts.workers, tier, spilled_,
          options.restorer,
          {.on_restored = [this](const Placement& placement) { listener_.on_restored(placement); },
           .on_failed = [this](const ObjectId& id, const SpillPlace& place,
                               const Error& error) { tell_failure(id, place, error); }}),
      ranges_(tier, spilled_,
              [this](const SpillCopy& copy, const Result<void>& result) {
                if (!result) return on_range_failed(copy, result.error());
                if (!scrubber_.is_reading(copy.id)) restorer_.count_read(copy);
              }),
      scrubber_(spilled_, ranges_, options.scrub, std::bind_front(&Storage::on_damage_found, this)),
      removal_sync_(spiller_, tier, options.removal_timeout_ns),
      alarm_(parts.timers) {
  alarm_.wake();
  store_.keep_only_copies(spilled_);
  store_.listeners().add(*this);
}

Storage::~Storage() { store_.listeners().remove(*this); }

void Storage::found(const FoundRecord& record) { add_found(record, spilled_); }

void Storage::add_found(const FoundRecord& record, SpilledObjects& to) {
  store_.clock().observe(record.copy.version);
  const SpilledObject* const known = to.find(record.copy.id);
  if (known == nullptr) return to.add({record.copy, record.place, {}, false});
  const bool is_same = is_same_put(known->copy, record.copy);
  // The same bytes twice: they were being moved, or are to be there twice.
  if (is_same && tier_.pair(known->place, record.place)) return;
  const bool is_served = has_stepped_ && &to == &spilled_;
  if (record.copy.version < known->copy.version && !is_served && extras_.add(record, false)) return;
  if (!is_same) {
    log::warn("two_records_of_one_id",
              {{"id", to_hex(record.copy.id)}, {"kept", tier_.url(known->place)}});
  }
  tier_.remove(record.place);
}

void Storage::pair_with_memory(bool will_withhold) {
  for (const ObjectId& id : list_cold()) {
    const auto sight = store_.look_up(id);
    if (!sight || sight->placement.role == CopyRole::kSecondary) continue;
    const SpillCopy& copy = spilled_.find(id)->copy;
    const Placement& placement = sight->placement;
    if (sight->sealed && copy.version == placement.version && copy.origin == placement.origin) {
      spilled_.came_to_memory(id, placement.ref);
      store_.set_safety(placement.ref, Safety::kSpilled);
    } else if (!will_withhold) {
      forget(id);
    }
  }
}

void Storage::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (!std::exchange(has_stepped_, true)) {
    for (const ObjectId& id : extras_.ids()) {
      if (spilled_.find(id) != nullptr) remove_older(id);
    }
  }
  admission_.set_can_spill(!spiller_.is_failing());
  store_.room().set_storage_failing(spiller_.is_failing());
  store_.file().keep_room(spilled_.largest_bytes());
  restorer_.step(now_ns);
  scrubber_.step(now_ns);
  ranges_.step();
  const CreateSpec* const front = admission_.front();
  if (front == nullptr) {
    front_since_ns_ = kForeverNs;
  } else if (front_since_ns_ == kForeverNs || front->id != front_id_) {
    front_id_ = front->id;
    front_since_ns_ = now_ns;
  }
  const bool is_patient = front == nullptr || now_ns - front_since_ns_ < kSpillPatienceNs;
  store_.room().expect_spills(is_patient && !spiller_.is_failing());
  // A create for which memory is being cleared needs no help.
  spiller_.step(admission_.needs_turn() ? nullptr : front, now_ns);
  removal_sync_.step(now_ns);
}

// When the grace is over is for those to see who wait: they ask why_hopeless() every 10 ms.
void Storage::set_alarm() {
  if (ranges_.has_work()) return alarm_.wake();
  alarm_.fire_at(std::min({spiller_.next_deadline_ns(), restorer_.next_deadline_ns(),
                           scrubber_.next_deadline_ns(), removal_sync_.next_deadline_ns()}));
}

void Storage::restore(const ObjectId& id, uint64_t deadline_ns, uint64_t now_ns) {
  if (spilled_.find(id) != nullptr) restorer_.want(id, deadline_ns, now_ns);
}

void Storage::restore_shared(const SpillCopy& copy, const SharedPlace& place, uint64_t deadline_ns,
                             uint64_t now_ns) {
  const auto here = tier_.place(place);
  if (!here || spilled_.find(copy.id) != nullptr || store_.find_sealed(copy.id)) return;
  restorer_.want_foreign(copy, *here, deadline_ns, now_ns);
}

std::string Storage::url(const SharedPlace& place) const {
  const auto here = tier_.place(place);
  return here ? tier_.url(*here) : "";
}

std::string Storage::url(const ObjectId& id) const {
  const SpilledObject* const object = spilled_.find(id);
  return object != nullptr ? tier_.url(object->place) : "";
}

void Storage::remove(const ObjectId& id) {
  restorer_.on_removed(id);
  unreadable_.erase(id);
  if (spilled_.find(id) != nullptr) forget(id);
}

void Storage::forget(const ObjectId& id) {
  const SpilledObject object = *spilled_.find(id);
  for (RecordListener* const watcher : watchers_) watcher->on_forgotten(object);
  spilled_.erase(id);
  tier_.remove(object.place);
  if (!has_stepped_) uncover(id);
}

// Each round costs a sync, so it frees a share of the cache at least. The record of an object in
// memory does not yield to another cache object, since the two would evict each other for ever.
uint64_t Storage::evict_cache(const SpillCopy& waiting, uint64_t bytes) {
  constexpr uint64_t kShare = 32;
  constexpr uint64_t kShareBytesMax = uint64_t{64} << 20;
  const bool may_take_resident = !waiting.attributes.is_cache();
  const uint64_t cache_bytes =
      spilled_.cache_bytes(false) + (may_take_resident ? spilled_.cache_bytes(true) : 0);
  // Thousands of writes may fail in one step, and each would walk all the cache's records.
  constexpr uint64_t kBlockBytes = 4096;
  constexpr size_t kLongSearch = 4096;
  constexpr uint64_t kVainNs = 1'000'000'000;
  VainSearch& vain = vain_searches_.at(may_take_resident ? 1 : 0);
  const uint64_t blocks = bytes / kBlockBytes;
  if (cache_bytes == 0 || (now_ns_ < vain.until_ns && blocks >= vain.blocks)) return 0;
  const auto is_wanted = [this](const SpilledObject& each) {
    return restorer_.is_wanted(each.copy.id);
  };
  std::vector<ObjectId> shown;
  const auto victims = tier_.choose_victims(bytes, [&](const auto& wants_more) {
    const auto show = [&](const SpilledObject& each) {
      if (is_wanted(each)) return true;
      shown.push_back(each.copy.id);
      return wants_more(each.place);
    };
    const bool is_enough = spilled_.coldest_cache(false, show) != nullptr;
    if (!is_enough && may_take_resident) spilled_.coldest_cache(true, show);
  });
  if (victims.empty() && shown.size() > kLongSearch) vain = {blocks, now_ns_ + kVainNs};
  if (victims.empty()) return 0;
  uint64_t freed = 0;
  for (const size_t position : victims) {
    const SpilledObject* const record = spilled_.find(shown[position]);
    if (record == nullptr) continue;  // a listener has removed it
    freed += record->place.size;
    evict_record(*record);
  }
  const uint64_t goal = std::min(cache_bytes / kShare, kShareBytesMax);
  while (freed < goal) {
    const SpilledObject* record = coldest_cache(false);
    if (record == nullptr && may_take_resident) record = coldest_cache(true);
    if (record == nullptr) break;
    freed += record->place.size;
    evict_record(*record);
  }
  return freed;
}

uint64_t Storage::room_bytes() const {
  if (spiller_.is_broken()) return 0;
  const uint64_t cache_bytes =
      spilled_.cache_bytes(false) + spilled_.cache_bytes(true) + spiller_.passing_bytes();
  return std::min(tier_.room_bytes(), UINT64_MAX - cache_bytes) + cache_bytes;
}

const SpilledObject* Storage::coldest_cache(bool in_memory) const {
  return spilled_.coldest_cache(
      in_memory, [this](const SpilledObject& each) { return restorer_.is_wanted(each.copy.id); });
}

void Storage::note_left_memory(const Placement& placement) {
  const Inventory& inventory = store_.inventory();
  const uint64_t age_ns = inventory.recency().age_ns(inventory.entry(placement.ref.slot));
  spilled_.left_memory(placement.id, now_ns_ - std::min(now_ns_, age_ns));
}

std::optional<uint64_t> Storage::cold_cache_age_ns() const {
  const SpilledObject* const record = coldest_cache(false);
  return record != nullptr ? std::optional(record->age_ns(now_ns_)) : std::nullopt;
}

uint64_t Storage::evict_cold_cache(uint64_t count_max, uint64_t age_ns_min) {
  uint64_t count = 0;
  for (; count < count_max; count++) {
    const SpilledObject* const record = coldest_cache(false);
    if (record == nullptr || record->age_ns(now_ns_) < age_ns_min) break;
    evict_record(*record);
  }
  return count;
}

void Storage::evict_record(const SpilledObject& record) {
  const ObjectId id = record.copy.id;
  const auto resident = record.in_memory ? std::optional(record.ref) : std::nullopt;
  evicted_.objects++;
  evicted_.bytes += record.place.size;
  unreadable_.erase(id);
  forget(id);
  if (resident) {
    store_.set_safety(*resident, Safety::kOnlyCopy);
  } else {
    listener_.on_record_evicted(id);
  }
}

void Storage::withhold(const ObjectId& id) {
  const SpilledObject object = *spilled_.find(id);
  restorer_.on_removed(id);
  unreadable_.erase(id);
  for (RecordListener* const watcher : watchers_) watcher->on_forgotten(object);
  spilled_.erase(id);
  erase_withheld(id);  // an older put
  withheld_.add({object.copy, object.place, {}, false});
}

void Storage::add_withheld(const FoundRecord& record) {
  const SpilledObject* const known = withheld_.find(record.copy.id);
  if (known != nullptr && known->copy.version < record.copy.version) erase_withheld(record.copy.id);
  add_found(record, withheld_);
}

void Storage::withhold_all() {
  for (const ObjectId& id : list_cold()) withhold(id);
}

void Storage::release_withheld(const ObjectId& id) {
  const SpilledObject* const object = withheld_.find(id);
  if (object == nullptr) return;
  const FoundRecord record{object->copy, object->place};
  withheld_.erase(id);
  remove_older(id);
  serve_found(record);
}

void Storage::remove_withheld(const ObjectId& id) {
  if (withheld_.find(id) == nullptr) return;
  erase_withheld(id);
  uncover(id);
}

void Storage::erase_withheld(const ObjectId& id) {
  const SpilledObject* const object = withheld_.find(id);
  if (object == nullptr) return;
  const SpillPlace place = object->place;
  withheld_.erase(id);
  tier_.remove(place);
  listener_.on_withheld_gone(id);
}

// The record in front has gone, so the newest one behind it takes its place.
void Storage::uncover(const ObjectId& id) {
  for (const ExtraRecord& older : extras_.of(id) | std::views::reverse) {
    if (spilled_.find(id) != nullptr || withheld_.find(id) != nullptr) return;
    if (!older.is_staged) offer_extra({id, older.record.copy.version});
  }
}

void Storage::remove_older(const ObjectId& id) {
  for (const ExtraRecord& older : extras_.of(id)) {
    if (!older.is_staged) remove_extra({id, older.record.copy.version});
  }
}

bool Storage::outlives(const Placement& placement) {
  const SpilledObject* const object = spilled_.find(placement.id);
  if (object == nullptr || !object->in_memory || object->ref != placement.ref) return false;
  note_left_memory(placement);
  return true;
}

std::vector<ObjectId> Storage::list_cold() const {
  std::vector<ObjectId> ids;
  spilled_.for_each([&](const SpilledObject& object) {
    if (!object.in_memory) ids.push_back(object.copy.id);
  });
  return ids;
}

std::vector<ObjectId> Storage::list_shared() const {
  std::vector<ObjectId> ids;
  spilled_.for_each([&](const SpilledObject& object) {
    if (shared_place(object)) ids.push_back(object.copy.id);
  });
  return ids;
}

std::string Storage::why_hopeless(uint64_t now_ns) const {
  const bool has_waited = front_since_ns_ <= now_ns - std::min(now_ns, grace_ns_);
  return has_waited ? spiller_.why_no_room() : "";
}

void Storage::on_written(SpillCookie cookie, const Result<SpillPlace>& place) {
  spiller_.on_written(cookie, place, now_ns_);
}

void Storage::on_restored(SpillCookie cookie, const Result<void>& result) {
  if (RangeReader::owns(cookie)) return ranges_.on_read(cookie, result);
  restorer_.on_restored(cookie, result);
}

void Storage::on_damage_found(const SpillCopy& copy) {
  on_range_failed(copy, {ErrorCode::kInvalid, 0, "spilled bytes: checksum differs"});
}

// A record that is lost is dealt with as after a restore. Other errors concern only the reader.
void Storage::on_range_failed(const SpillCopy& copy, const Error& error) {
  const SpilledObject* const object = spilled_.find(copy.id);
  if (object == nullptr || !is_same_put(object->copy, copy) || unreadable_.contains(copy.id))
    return;
  restorer_.count_failure(error);
  if (!is_damage(error) && error.system_errno != EIO) return;
  if (!object->in_memory) return tell_failure(copy.id, object->place, error);
  log::warn("record_written_again", {{"record", tier_.url(object->place)}, {"error", error}});
  const ObjectRef ref = object->ref;
  forget(copy.id);
  store_.set_safety(ref, Safety::kOnlyCopy);
  spiller_.request(copy.id, [](const Result<void>&, const std::string&) {});
}

void Storage::on_moved(const ObjectId& id, const SpillPlace& from, const SpillPlace& to) {
  if (extras_.on_moved(id, from, to)) return;
  const SpilledObject* const withheld = withheld_.find(id);
  if (withheld != nullptr && withheld->place == from) return withheld_.moved(id, to);
  const SpilledObject* const object = spilled_.find(id);
  OBJ_CHECK(object != nullptr && object->place == from);  // or it would have been removed
  spilled_.moved(id, to);
}

// What memory has is written anew, elsewhere or there when that works again. The rest is lost.
void Storage::on_store_lost(uint16_t store) {
  const auto ids_there = [store](const SpilledObjects& records) {
    std::vector<ObjectId> ids;
    records.for_each([&](const SpilledObject& object) {
      if (object.place.store == store) ids.push_back(object.copy.id);
    });
    return ids;
  };
  extras_.on_store_lost(store);
  for (const ObjectId& id : ids_there(withheld_)) {
    withheld_.erase(id);
    listener_.on_withheld_gone(id);
    uncover(id);
  }
  std::vector<SpilledObject> gone;
  spilled_.for_each([&](const SpilledObject& object) {
    if (object.place.store == store) gone.push_back(object);
  });
  uint64_t lost = 0;
  for (const SpilledObject& object : gone) {
    for (RecordListener* const watcher : watchers_) watcher->on_forgotten(object);
    spilled_.erase(object.copy.id);
    if (!object.in_memory) lost++;
    if (object.in_memory) store_.set_safety(object.ref, Safety::kOnlyCopy);
    if (object.in_memory && object.copy.attributes.is_durable()) spiller_.owe(object.copy.id);
    if (!restorer_.is_wanted(object.copy.id)) continue;
    // Its bytes may be on their way to the fallback file, and without a record it must not arrive.
    restorer_.on_removed(object.copy.id);
    tell_failure(object.copy.id, object.place, {ErrorCode::kNotFound, 0, "lost storage"});
  }
  if (gone.empty()) return;
  log::error("spilled_objects_lost", {{"storage", tier_.url(gone.front().place)},
                                      {"lost", lost},
                                      {"still_in_memory", gone.size() - lost}});
}

// Removes the known record of that id, and its object in memory, if they are of an earlier put.
void Storage::remove_superseded(const FoundRecord& record) {
  const ObjectId& id = record.copy.id;
  const SpilledObject* const known = spilled_.find(id);
  if (known == nullptr || is_same_put(known->copy, record.copy)) return;
  if (!is_newer(record, {known->copy, known->place})) return;
  if (known->in_memory) store_.remove(id);
  remove(id);
}

void Storage::on_found(const FoundRecord& record) {
  if (before_found_) before_found_();
  store_.clock().observe(record.copy.version);
  const Screening verdict = screen_ ? screen_(record.copy) : Screening::kServe;
  if (verdict == Screening::kRemove) return tier_.remove(record.place);
  const ObjectId& id = record.copy.id;
  const SpilledObject* const withheld = withheld_.find(id);
  if (withheld != nullptr && withheld->copy.version < record.copy.version) {
    // The newer one may be a staged put's.
    if (verdict == Screening::kWithhold && extras_.add({withheld->copy, withheld->place}, false)) {
      withheld_.erase(id);
    } else {
      erase_withheld(id);
      remove_older(id);
    }
  }
  if (verdict == Screening::kServe && withheld_.find(id) == nullptr) return serve_found(record);
  const bool was_known = spilled_.find(id) != nullptr;
  remove_superseded(record);
  if (spilled_.find(id) != nullptr) return found(record);
  add_found(record, withheld_);
  if (was_known) listener_.on_record_dropped(id);
}

// What memory has counts. A record that nobody knows must not stay: the tier would move it and tell
// of that, and the next start would find it, though the object was deleted by then.
void Storage::serve_found(const FoundRecord& record) {
  remove_superseded(record);
  const bool is_new = spilled_.find(record.copy.id) == nullptr;
  const auto sight = is_new ? store_.look_up(record.copy.id) : std::nullopt;
  if (sight) {
    if (sight->sealed && spiller_.adopt(sight->placement, record)) return;
    return tier_.remove(record.place);
  }
  const SpillCopy& copy = record.copy;
  if (is_new && scopes_ != nullptr && scopes_->covers(copy, CopyArrival::kFromStorage)) {
    add_withheld(record);  // where only a delete finds it
    return scopes_->free_ended(copy.id, copy.version, copy.data_bytes + copy.metadata_bytes);
  }
  found(record);
  if (!is_new) return;
  for (RecordListener* const watcher : watchers_)
    watcher->on_recorded(*spilled_.find(record.copy.id));
  listener_.on_record_found(record.copy.id);
}

void Storage::on_gone(const Placement& placement, Departure why) {
  if (why == Departure::kAborted) return;
  if (why == Departure::kRemoved) spiller_.on_removed(placement.ref);
  const SpilledObject* const object = spilled_.find(placement.id);
  // Another copy of that id may have come and gone beside the record.
  if (object == nullptr || !object->in_memory || object->ref != placement.ref) return;
  if (why == Departure::kRemoved) {
    forget(placement.id);
  } else {
    note_left_memory(placement);
  }
}

void Storage::on_relocated(const Placement& from, const Placement& to) {
  const SpilledObject* const object = spilled_.find(from.id);
  if (object != nullptr && object->ref == from.ref) spilled_.moved_in_memory(from.id, to.ref);
}

void Storage::tell_failure(const ObjectId& id, const SpillPlace& place, const Error& error) {
  if (error.code == ErrorCode::kOutOfMemory) {
    return listener_.on_restore_failed(id, error, "there was no room for it in memory in time");
  }
  if (error.code == ErrorCode::kLimit) {
    log::error("restore_failed", {{"id", to_hex(id)}, {"error", error}});
    return listener_.on_restore_failed(id, error, "the fallback file could not be written");
  }
  const bool is_foreign = spilled_.find(id) == nullptr;
  if (is_foreign && recovery_ != nullptr && recovery_->on_unreadable(id)) return;
  const char* const what = error.code == ErrorCode::kInvalid    ? "is damaged"
                           : error.code == ErrorCode::kNotFound ? "is gone"
                                                                : "cannot be read";
  const std::string why = std::string("its record in storage ") + what + ": " + tier_.url(place);
  // Who asks again has the record read again: objctl does at once, since it first gives no time.
  log::remind(log::Level::kError, "restore_failed",
              {{"id", to_hex(id)}, {"why", why}, {"error", error}}, why);
  if (!is_foreign && ask_elsewhere(id, error, why)) return;
  listener_.on_restore_failed(id, error, why);
}

// A record that is of no use must not hide a good copy: its id is taken, and other nodes give up
// their copies first, since here seems to be a primary. What is only out of reach stays: a server
// that does not answer has its records still.
bool Storage::ask_elsewhere(const ObjectId& id, const Error& error, const std::string& why) {
  const bool is_lost = is_damage(error) || error.system_errno == EIO;
  if (!is_lost || recovery_ == nullptr) return false;
  const auto end = [this, id, error, why](bool is_elsewhere) {
    if (unreadable_.erase(id) == 0) return;  // deleted, or told already
    if (is_elsewhere) {
      leave_to_others(id);
    } else {
      listener_.on_restore_failed(id, error, why);
    }
  };
  // Another record may be as bad as this one, which the disk may be able to read some day.
  const bool only_in_memory = !is_damage(error);
  if (!recovery_->find_elsewhere(id, only_in_memory, end)) return false;
  unreadable_.insert(id);
  return true;
}

void Storage::leave_to_others(const ObjectId& id) {
  const auto sight = store_.look_up(id);
  if (sight && sight->sealed) return;  // it could be read after all
  log::warn("record_given_up", {{"id", to_hex(id)}, {"note", "another node has the object"}});
  drop_record(id);
}

void Storage::drop_record(const ObjectId& id) {
  remove(id);
  listener_.on_record_dropped(id);
}

}  // namespace obj
