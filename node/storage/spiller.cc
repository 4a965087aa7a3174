// SPDX-License-Identifier: Apache-2.0
#include "node/storage/spiller.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "base/log.hh"
#include "base/parse.hh"
#include "store/object_entry.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

// A write waits so long for a slow disk to free the room of evicted records.
constexpr uint64_t kEvictionNsMax = 10'000'000'000;

uint64_t share(uint64_t bytes, double part) {
  return static_cast<uint64_t>(static_cast<double>(bytes) * part);
}

std::string capacity_text(uint64_t capacity_bytes) {
  if (capacity_bytes == 0) return {};
  return " (spill_capacity is " + size_text(capacity_bytes) +
         ": raise it, unless the file system is what is full)";
}

}  // namespace

Spiller::Spiller(ObjectStore& store, Admission& admission, DaemonPins& pins,
                 std::span<const std::byte> arena, const FallbackFile* fallback, Workers& workers,
                 SpillTier& tier, SpilledObjects& spilled, const SpillerOptions& options,
                 Events events)
    : store_(store),
      admission_(admission),
      pins_(pins),
      arena_(arena),
      tier_(tier),
      spilled_(spilled),
      options_(options),
      events_(std::move(events)),
      copies_(fallback, workers) {}

// ---- when ---------------------------------------------------------------------------------------

void Spiller::step(const CreateSpec* waiting, uint64_t now_ns) {
  for (const Answer& answer : std::exchange(answers_, {})) {
    answer.done(answer.result, answer.result ? "" : last_error_);
  }
  next_deadline_ns_ = kForeverNs;
  if (may_write(now_ns)) {
    if (!owed_.empty()) write_owed();
    if (waiting != nullptr) relieve_create(*waiting, now_ns);
    relieve_watermark(now_ns);
    relieve_table(now_ns);
    if (store_.withheld().size() > 0) write_withheld(now_ns);
  } else if (failing_since_ns_ != kForeverNs) {
    next_deadline_ns_ = retry_at_ns_;
  }
  copy_from_file(now_ns);
  if (!answers_.empty()) next_deadline_ns_ = now_ns;
}

bool Spiller::may_write(uint64_t now_ns) const { return now_ns >= retry_at_ns_; }

// What would be lost, were memory lost, and what cannot leave it now or soon.
uint64_t Spiller::unsafe_bytes() const {
  const Ledger& ledger = store_.ledger();
  // Of what is delayed some may have been deleted, and is in none of the other sums then.
  const uint64_t delayed_bytes = std::min(delayed_.bytes, ledger.being_spilled.bytes);
  const uint64_t clean_bytes =
      ledger.secondary.bytes + ledger.spilled.bytes + ledger.being_spilled.bytes - delayed_bytes;
  return ledger.capacity_bytes - ledger.free_bytes - clean_bytes;
}

// The same, counted in slots of the object table. Objects in the reserve are clean.
uint64_t Spiller::unsafe_slots() const {
  const Ledger& ledger = store_.ledger();
  const uint64_t delayed = std::min(delayed_.objects, ledger.being_spilled.objects);
  const uint64_t clean =
      ledger.secondary.objects + ledger.spilled.objects + ledger.being_spilled.objects - delayed;
  return ledger.unsealed.objects + ledger.sealed.objects + ledger.withdrawn.objects +
         ledger.withheld.objects + ledger.fallback.objects - clean;
}

void Spiller::write_owed() {
  for (const ObjectId& id : std::exchange(owed_, {})) {
    request(id, [](const Result<void>&, const std::string&) {});
  }
}

// One stretch at a time: what is on its way may be enough.
void Spiller::relieve_create(const CreateSpec& waiting, uint64_t now_ns) {
  if (for_creates_in_flight_ > 0 || !may_look(now_ns, create_look_at_ns_)) return;
  const uint64_t wanted_bytes = transfer_bytes(waiting.data_bytes, waiting.metadata_bytes);
  chosen_.clear();
  if (!store_.choose_unsafe(std::max<uint64_t>(wanted_bytes, 1), UINT64_MAX,
                            options_.batch_objects_max, chosen_, Admission::kEvictionsMax)) {
    next_deadline_ns_ = now_ns;  // the search goes on
    return;
  }
  begin_chosen(true);
  waits_for_readers_ = chosen_.empty();
  note_look(now_ns, create_look_at_ns_);
  if (!chosen_.empty()) fill_batch();
}

// The watermarks do not help while calls hold the clean objects. Without this, each small load
// would wait for a sync of its own.
void Spiller::fill_batch() {
  constexpr uint64_t kAheadShare = 16;  // of a small arena
  const uint64_t ahead_bytes =
      std::min(options_.batch_bytes_min, store_.ledger().capacity_bytes / kAheadShare);
  const uint64_t batch_bytes =
      std::min(std::max(admission_.demand().all.bytes, ahead_bytes), options_.in_flight_bytes_max);
  if (bytes_in_flight_ >= batch_bytes || chosen_.size() >= options_.batch_objects_max) return;
  const size_t count_max = options_.batch_objects_max - chosen_.size();
  const uint64_t more_bytes = batch_bytes - bytes_in_flight_;
  chosen_.clear();
  store_.choose_unsafe(0, more_bytes, count_max, chosen_);
  if (chosen_.size() == 1 && extent_bytes(chosen_.front()) > more_bytes) return;
  begin_chosen(true);
}

void Spiller::note_look(uint64_t now_ns, uint64_t& look_at_ns) {
  constexpr uint64_t kMoveNs = 500'000;  // about what another node takes to fetch a batch
  const uint64_t next_ns = now_ns + (has_diverted_ ? kMoveNs : kLookEveryNs);
  if (chosen_.empty()) look_at_ns = next_ns;
  next_deadline_ns_ = std::min(next_deadline_ns_, next_ns);
}

// Choosing reads everybody's pins: after a look in vain the next one waits a little. Readers do not
// tell when they let go.
bool Spiller::may_look(uint64_t now_ns, uint64_t look_at_ns) {
  if (now_ns >= look_at_ns) return true;
  next_deadline_ns_ = std::min(next_deadline_ns_, look_at_ns);
  return false;
}

void Spiller::relieve_watermark(uint64_t now_ns) {
  const uint64_t capacity_bytes = store_.ledger().capacity_bytes;
  const uint64_t low_bytes = share(capacity_bytes, options_.low);
  const uint64_t unsafe = unsafe_bytes();
  if (unsafe > share(capacity_bytes, options_.high)) is_above_ = true;
  if (unsafe <= low_bytes) is_above_ = false;
  if (!is_above_ || bytes_in_flight_ >= options_.in_flight_bytes_max) return;
  if (!may_look(now_ns, look_at_ns_)) return;
  const uint64_t excess_bytes = unsafe - low_bytes;
  const bool is_worth_it =
      excess_bytes >= std::min(options_.batch_bytes_min, capacity_bytes - low_bytes);
  // A small batch grows while other writes are in flight; their completion looks again.
  if (!is_worth_it && (bytes_in_flight_ > 0 || unsafe <= share(capacity_bytes, options_.high))) {
    return;
  }
  chosen_.clear();
  store_.choose_unsafe(0, std::min(excess_bytes, options_.in_flight_bytes_max - bytes_in_flight_),
                       options_.batch_objects_max, chosen_);
  begin_chosen(false);
  note_look(now_ns, look_at_ns_);
}

// Tiny objects fill the table long before the arena. Without this, each put into a full table would
// wait for a write and a sync of its own.
void Spiller::relieve_table(uint64_t now_ns) {
  const uint64_t low_slots = share(store_.table().slot_count(), options_.low);
  const uint64_t unsafe = unsafe_slots();
  if (unsafe > share(store_.table().slot_count(), options_.high)) is_table_above_ = true;
  if (unsafe <= low_slots) is_table_above_ = false;
  if (!is_table_above_ || bytes_in_flight_ >= options_.in_flight_bytes_max) return;
  if (!may_look(now_ns, look_at_ns_)) return;
  chosen_.clear();
  store_.choose_unsafe(0, options_.in_flight_bytes_max - bytes_in_flight_,
                       std::min<uint64_t>(unsafe - low_slots, options_.batch_objects_max), chosen_);
  begin_chosen(false);
  note_look(now_ns, look_at_ns_);
}

// Nobody can read them, so they leave memory at once.
void Spiller::write_withheld(uint64_t now_ns) {
  if (!may_look(now_ns, withheld_look_at_ns_)) return;
  for (const Placement& placement : store_.withheld().list(options_.batch_objects_max)) {
    if (bytes_in_flight_ >= options_.in_flight_bytes_max) break;
    if (find_write(placement.ref) == nullptr) begin(placement, false);
  }
  withheld_look_at_ns_ = now_ns + kLookEveryNs;
  next_deadline_ns_ = std::min(next_deadline_ns_, withheld_look_at_ns_);
}

std::string Spiller::why_no_room() const { return waits_for_readers_ ? "" : why_stuck(); }

std::string Spiller::why_stuck() const {
  return writes_in_flight() == 0 && failing_since_ns_ != kForeverNs ? last_error_ : "";
}

// ---- what ---------------------------------------------------------------------------------------

void Spiller::begin_chosen(bool is_for_create) {
  has_diverted_ = diverts_ && std::erase_if(chosen_, std::cref(diverts_)) > 0;
  for (const Placement& placement : chosen_) begin(placement, is_for_create);
}

// Its memory is the tier's from here on: it is not evicted while it is being spilled, and
// on_removed() keeps it if it is deleted.
Spiller::Write& Spiller::begin(const Placement& placement, bool is_for_create) {
  const bool is_marked = store_.set_safety(placement.ref, Safety::kBeingSpilled);
  OBJ_CHECK(is_marked || store_.staged().find(placement.ref, kStagedSession));
  if (free_writes_.empty()) {
    free_writes_.push_back(static_cast<uint32_t>(writes_.size()));
    writes_.emplace_back();
  }
  const uint32_t index = free_writes_.back();
  free_writes_.pop_back();
  const uint64_t payload_bytes = transfer_bytes(placement.data_bytes, placement.metadata_bytes);
  Write& write = writes_[index];
  write = {.copy = copy_of(placement),
           .ref = placement.ref,
           .number = ++last_number_,
           .bytes = extent_bytes(placement),
           .callbacks = {},
           .is_removed = false,
           .is_for_create = is_for_create,
           .is_delayed = false,
           .is_staged = !is_marked};
  if (placement.offset < arena_.size()) {
    orders_.push_back({index, write.copy, arena_.subspan(placement.offset, payload_bytes)});
  } else {
    copies_.begin(index, placement.offset - arena_.size(), payload_bytes);
  }
  if (placement.ref.slot >= write_of_slot_.size()) write_of_slot_.resize(placement.ref.slot + 1);
  write_of_slot_[placement.ref.slot] = index;
  bytes_in_flight_ += write.bytes;
  if (write.copy.attributes.is_cache()) cache_bytes_in_flight_ += write.bytes;
  if (is_for_create) for_creates_in_flight_++;
  return write;
}

SpillCopy Spiller::copy_of(const Placement& placement) const {
  return {.id = placement.id,
          .origin = events_.origin_of(placement),
          .data_bytes = placement.data_bytes,
          .metadata_bytes = placement.metadata_bytes,
          .version = placement.version,
          .attributes = placement.attributes};
}

Spiller::Write* Spiller::find_write(ObjectRef ref) {
  if (ref.slot >= write_of_slot_.size()) return nullptr;
  const uint32_t index = write_of_slot_[ref.slot];
  if (index >= writes_.size()) return nullptr;
  Write& write = writes_[index];
  return write.number != 0 && write.ref == ref && !write.is_removed ? &write : nullptr;
}

void Spiller::copy_from_file(uint64_t now_ns) {
  for (const auto& [cookie, payload] : copies_.step()) {
    if (payload) {
      orders_.push_back({cookie, writes_[cookie].copy, *payload});
      continue;
    }
    if (payload.error().code == ErrorCode::kNotFound) remove_lost(store_, writes_[cookie].ref);
    on_written(cookie, std::unexpected(payload.error()), now_ns);
  }
  if (copies_.is_busy()) next_deadline_ns_ = now_ns;
  repeat_writes(now_ns);
  post();
}

void Spiller::post() {
  for (const WriteOrder& order : orders_) writes_[order.cookie].payload = order.payload;
  if (!orders_.empty()) tier_.write(std::exchange(orders_, {}));
}

// False: no room is being made, so the write has failed.
bool Spiller::wait_for_room(SpillCookie cookie, uint64_t now_ns) {
  const Write& write = writes_[cookie];
  if (write.is_removed || write.payload.data() == nullptr) return false;
  const uint64_t bytes = write.payload.size();
  if (unclaimed_room_bytes_ <= bytes) {
    const uint64_t freed_bytes = events_.on_full(write.copy, bytes - unclaimed_room_bytes_);
    const bool is_evicting = evicting_bytes() > 0 && now_ns < evicted_ns_ + kEvictionNsMax;
    if (freed_bytes == 0 && waiting_for_room_.empty() && !is_evicting) return false;
    if (freed_bytes > 0) {
      evicted_bytes_ = evicting_bytes() + freed_bytes;
      evicted_ns_ = now_ns;
      tier_.sync_removals();
    }
    unclaimed_room_bytes_ += freed_bytes;
  }
  unclaimed_room_bytes_ -= std::min(unclaimed_room_bytes_, write.bytes);
  if (waiting_for_room_.empty()) repeat_at_ns_ = now_ns + options_.retry_ns;
  waiting_for_room_.push_back(cookie);
  next_deadline_ns_ = 0;
  return true;
}

void Spiller::repeat_writes(uint64_t now_ns) {
  if (waiting_for_room_.empty()) return;
  if (now_ns < repeat_at_ns_ && !tier_.are_removals_synced()) {
    next_deadline_ns_ = std::min(next_deadline_ns_, now_ns + kLookEveryNs);
    return;
  }
  unclaimed_room_bytes_ = 0;
  for (const SpillCookie cookie : std::exchange(waiting_for_room_, {})) {
    const Write& write = writes_[cookie];
    if (write.is_removed) {
      on_written(cookie, std::unexpected(Error{ErrorCode::kCancelled, 0, "deleted"}), now_ns);
    } else {
      orders_.push_back({cookie, write.copy, write.payload});
    }
  }
}

void Spiller::request(const ObjectId& id, const DoneCallback& done) {
  const auto answer = [&](Result<void> result) { answers_.push_back({done, std::move(result)}); };
  next_deadline_ns_ = 0;
  if (spilled_.find(id) != nullptr) return answer({});
  const auto sight = store_.look_up(id);
  if (!sight || !sight->sealed) {
    return answer(std::unexpected(Error{ErrorCode::kNotFound, 0, "spill"}));
  }
  // The node that has the primary cares for it.
  if (sight->placement.role == CopyRole::kSecondary) return answer({});
  Write* const under_way = find_write(sight->placement.ref);
  (under_way != nullptr ? *under_way : begin(sight->placement, false)).callbacks.push_back(done);
}

template <class Visit>
void Spiller::for_each_unsafe(Unsafe which, Visit visit) const {
  constexpr size_t kChunk = 256;
  std::vector<Placement> chunk(kChunk);
  uint32_t cursor = 0;
  while (const size_t found = store_.list_sealed(cursor, chunk)) {
    for (const Placement& placement : std::span(chunk).first(found)) {
      const bool is_safe =
          placement.role == CopyRole::kSecondary || spilled_.find(placement.id) != nullptr;
      if (!is_safe && (which == Unsafe::kAll || store_.look(placement.ref)->is_kept))
        visit(placement);
    }
  }
  for (const Placement& placement : store_.withheld().list(SIZE_MAX)) visit(placement);
}

size_t Spiller::request_all(Unsafe which) {
  size_t count = 0;
  for_each_unsafe(which, [&](const Placement& placement) {
    if (find_write(placement.ref) != nullptr) return;
    begin(placement, false);
    count++;
  });
  post();
  return count;
}

size_t Spiller::count_unsafe(Unsafe which) const {
  size_t count = 0;
  for_each_unsafe(which, [&](const Placement&) { count++; });
  return count;
}

// ---- ends ---------------------------------------------------------------------------------------

void Spiller::on_written(SpillCookie cookie, const Result<SpillPlace>& place, uint64_t now_ns) {
  // The tier promises one completion for each order.
  OBJ_CHECK(cookie < writes_.size() && writes_[cookie].number != 0);
  if (!place && place.error().code == ErrorCode::kLimit && wait_for_room(cookie, now_ns)) return;
  const Write write = std::exchange(writes_[cookie], {});
  free_writes_.push_back(static_cast<uint32_t>(cookie));
  copies_.end(cookie);
  if (write.is_delayed) {
    delayed_.objects--;
    delayed_.bytes -= write.bytes;
  } else {
    count_out(write);
  }
  look_again();
  if (write.is_removed) {
    counters_.removed_while_written++;
    removed_writes_.erase(write.number);
    pins_.remove(write.ref);
    if (place) tier_.remove(*place);
    return admission_.wake();  // its memory waited for this
  }
  if (!place) {
    store_.set_safety(write.ref, Safety::kOnlyCopy);
    note_error(place.error(), now_ns);
    if (write.copy.attributes.is_durable() && !write.is_staged) owe(write.copy.id);
    return answer_all(write.callbacks, std::unexpected(place.error()));
  }
  if (failing_since_ns_ != kForeverNs && write.number > failed_up_to_) {
    log::info("spill_works_again", {});
    failing_since_ns_ = kForeverNs;
  }
  counters_.written.objects++;
  counters_.written.bytes += write.bytes;
  if (write.is_staged) {
    events_.on_staged({write.copy, *place});
  } else if (store_.withheld().contains(write.ref)) {
    store_.withheld().remove(write.copy.id);
    events_.on_withheld_safe({write.copy, *place});
  } else {
    note_safe({write.copy, *place, write.ref, true});
  }
  answer_all(write.callbacks, {});
  admission_.wake();
}

// It is not on its way to free memory any more.
void Spiller::count_out(const Write& write) {
  bytes_in_flight_ -= write.bytes;
  if (write.copy.attributes.is_cache()) cache_bytes_in_flight_ -= write.bytes;
  if (write.is_for_create) for_creates_in_flight_--;
}

void Spiller::look_again() {
  next_deadline_ns_ = 0;
  create_look_at_ns_ = 0;
  look_at_ns_ = 0;
}

void Spiller::on_delayed(SpillCookie cookie) {
  Write& write = writes_[cookie];
  if (std::exchange(write.is_delayed, true)) return;
  count_out(write);
  delayed_.objects++;
  delayed_.bytes += write.bytes;
  copies_.on_delayed(cookie);
  look_again();
}

void Spiller::note_safe(const SpilledObject& object) {
  spilled_.add(object);
  const bool is_there = store_.set_safety(object.ref, Safety::kSpilled);
  OBJ_CHECK(is_there);  // or on_removed() would have been called
  events_.on_safe(object);
}

bool Spiller::adopt(const Placement& placement, const FoundRecord& record) {
  const bool is_same =
      placement.role == CopyRole::kPrimary && is_same_put(copy_of(placement), record.copy);
  if (!is_same || find_write(placement.ref) != nullptr) return false;
  note_safe({record.copy, record.place, placement.ref, true});
  return true;
}

// A burst of failures is one failure: it is logged once, and storage is left alone for a while.
void Spiller::note_error(const Error& error, uint64_t now_ns) {
  counters_.failed_writes++;
  failed_up_to_ = last_number_;
  retry_at_ns_ = now_ns + options_.retry_ns;
  is_full_ = error.code == ErrorCode::kLimit;
  last_error_ =
      error.code == ErrorCode::kLimit
          ? "the storage of spilled objects is full" + capacity_text(options_.capacity_bytes)
          : "the storage of spilled objects fails: " + log::Field("", error).value;
  if (failing_since_ns_ != kForeverNs) return;
  failing_since_ns_ = now_ns;
  log::warn("spill_fails",
            {{"why", last_error_}, {"note", "objects stay in memory, and are tried again"}});
}

void Spiller::answer_all(const std::vector<DoneCallback>& callbacks, const Result<void>& result) {
  for (const DoneCallback& done : callbacks) answers_.push_back({done, result});
}

// Told before its memory is given up, which the pin then prevents until the write has ended.
void Spiller::on_removed(ObjectRef ref) {
  Write* const write = find_write(ref);
  if (write == nullptr) return;
  write->is_removed = true;
  removed_writes_.insert(write->number);
  pins_.add(ref);
  answer_all(std::exchange(write->callbacks, {}),
             std::unexpected(Error{ErrorCode::kCancelled, 0, "deleted"}));
  next_deadline_ns_ = 0;
}

void remove_lost(ObjectStore& store, ObjectRef ref) {
  const auto sight = store.look(ref);
  if (!sight) return;
  log::error("object_lost", {{"id", to_hex(sight->placement.id)},
                             {"cause", "a client has cut the fallback file short"}});
  store.remove(sight->placement.id);
}

}  // namespace obj
